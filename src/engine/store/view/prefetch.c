/* prefetch.c - the misses of one prefetch, and the records of mailboxes and messages. */
#include "prefetch_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "index_quota.h"
#include "names.h"

#define MAX_RANGE_BYTES (128u << 20) /* of the messages or the changes of one mailbox */
#define MAX_LOOKUPS 100000
#define MAX_CHANGED 4096   /* messages that prefetch_changes() looks for one by one */
#define MANY_UIDS 256      /* the modseqs of more are probed as one range */
#define MODSEQ_BYTES 1024u /* of that range, for each UID */
#define MAX_GAP_IN_RUN 64u /* UIDs whose records are probed although nobody has asked for them */

/* Each level of a tree takes a round, and so does each record that leads to others. Summaries are loaded in one. */
#define MAX_ROUNDS 32
#define ROUNDS_OF_SUMMARIES 8
#define MAX_MISSING_SUMMARIES 4096
#define SUMMARIES_PER_VIEW 64 /* an open view keeps the index from reusing pages */

struct missing_summary {
	struct store *store;
	struct message message; /* without tags */
	bool is_for_sorting;    /* its sort keys suffice */
};

struct prefetch_misses {
	struct kv_misses pages;
	struct buffer summaries; /* struct missing_summary each */
};

struct index_probe prefetch_probe(struct prefetch *p, const struct store_view *part)
{
	if (p->misses == NULL)
		p->misses = must_calloc(1, sizeof(*p->misses));
	return (struct index_probe){ part->txn, &p->misses->pages };
}

bool prefetch_is_complete(const struct prefetch *p)
{
	return p->misses == NULL || (p->misses->pages.count == 0 && p->misses->summaries.n == 0);
}

struct prefetch_misses *prefetch_end(struct prefetch *p, unsigned *rounds)
{
	struct prefetch_misses *m = p->misses;

	if (prefetch_is_complete(p) || *rounds >= MAX_ROUNDS) {
		prefetch_free(&m);
		*rounds = 0;
	} else {
		*rounds += m->pages.count > 0 ? 1 : ROUNDS_OF_SUMMARIES;
	}
	*p = (struct prefetch){ .view = p->view };
	return m;
}

void prefetch_load(struct prefetch_misses *m)
{
	const struct missing_summary *summaries = (const void *)m->summaries.p;
	struct store_view *v = NULL;
	struct bytes loaded;
	struct fault why;

	kv_misses_load(&m->pages);
	for (size_t i = 0; i < m->summaries.n / sizeof(*summaries); i++) {
		if (v == NULL || v->store != summaries[i].store || i % SUMMARIES_PER_VIEW == 0) {
			store_view_close(&v);
			if ((v = store_view_open(summaries[i].store, &why)) == NULL)
				return;
		}
		if (!summaries[i].is_for_sorting || !store_view_sort_keys(v, &summaries[i].message, &loaded))
			(void)store_view_summary(v, &summaries[i].message, &loaded, &why);
	}
	store_view_close(&v);
}

void prefetch_free(struct prefetch_misses **m)
{
	if (*m == NULL)
		return;
	kv_misses_fini(&(*m)->pages);
	buffer_fini(&(*m)->summaries);
	free(*m);
	*m = NULL;
}

void prefetch_lock_roots(struct store *s)
{
	index_lock_pages(s->kv);
}

/* ---- mailboxes ---- */

bool prefetch_record(struct prefetch *p, mailbox_id_t id, struct mailbox *m_r)
{
	const struct store_view *part = view_part(p->view, &id);
	const struct index_probe probe = prefetch_probe(p, part);

	if (id == 0 || !index_probe_mailboxes(&probe, id, id) || index_mailbox(part->txn, id, m_r) != KV_OK)
		return false;
	m_r->id = tagged(part->number, id);
	return true;
}

/* The quota of an INBOX includes its scripts. */
static void probe_quota_of(struct prefetch *p, struct bytes name)
{
	struct bytes top = name;

	while (names_above(top).n > 0)
		top = names_above(top);
	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);
		mailbox_id_t inbox;

		if (!index_has_quotas(part->txn))
			continue;
		index_probe_quotas(&probe, name);
		if (index_probe_name(&probe, top) && index_name(part->txn, top, &inbox) == KV_OK && top.n < name.n)
			index_probe_mailbox_attributes(&probe, inbox, inbox);
	}
}

bool prefetch_mailbox(struct prefetch *p, mailbox_id_t id, struct mailbox *m_r)
{
	mailbox_id_t own = id;
	const struct index_probe probe = prefetch_probe(p, view_part(p->view, &own));

	if (id == 0)
		return false;
	index_probe_mailbox_attributes(&probe, own, own);
	if (!prefetch_record(p, id, m_r))
		return false;
	probe_quota_of(p, m_r->name);
	return true;
}

mailbox_id_t prefetch_name(struct prefetch *p, struct bytes name, struct mailbox *m_r)
{
	for (const struct store_view *part = p->view; part != NULL && name.n > 0; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);
		mailbox_id_t id;

		if (index_probe_name(&probe, name) && index_name(part->txn, name, &id) == KV_OK)
			return prefetch_mailbox(p, tagged(part->number, id), m_r) ? m_r->id : 0;
	}
	return 0;
}

void prefetch_server_attributes(struct prefetch *p, struct bytes user)
{
	const struct index_probe probe = prefetch_probe(p, p->view);

	index_probe_server_attributes(&probe, user);
}

void prefetch_operation(struct prefetch *p, const struct operation_id *id)
{
	for (const struct store_view *part = p->view; part != NULL && id->number != 0; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		index_probe_operation(&probe, id);
	}
}

/* ---- messages ---- */

/* M is a message of PART, without tags. Summaries are loaded when no page of the index is missing any more. */
static void probe_summary(struct prefetch *p, struct store_view *part, const struct message *m, bool is_for_sorting)
{
	struct prefetch_misses *misses = p->misses;
	const enum pack_result keys = is_for_sorting ? lookup_sort_keys(&part->lookup, m->mailbox, m, false,
	                                                                &(struct bytes){ 0 })
	                                             : PACK_ABSENT;
	const bool is_loaded = keys == PACK_ABSENT ? store_view_has_summary(part, m, &misses->pages) : keys == PACK_OK;

	if (!is_loaded && misses->pages.count == 0 &&
	    misses->summaries.n < MAX_MISSING_SUMMARIES * sizeof(struct missing_summary)) {
		const struct missing_summary missing = { part->store, *m, is_for_sorting };

		buffer_add(&misses->summaries, bytes_make(&missing, sizeof(missing)));
	}
}

void prefetch_expunged(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids, unsigned parts)
{
	struct store_view *part = view_part(p->view, &mailbox);
	const struct index_probe probe = prefetch_probe(p, part);
	struct index_scan scan;
	struct message m;
	int64_t time;

	if (mailbox == 0 || !index_probe_kept(&probe, mailbox, uids) || (parts & PREFETCH_SUMMARIES) == 0)
		return;
	index_scan_kept(part->txn, mailbox, uids.first, &scan);
	for (; p->lookups < MAX_LOOKUPS && index_next_kept(&scan, &m, &time) && m.uid <= uids.last; p->lookups++) {
		m.mailbox = mailbox;
		probe_summary(p, part, &m, false);
	}
	index_scan_close(&scan);
}

/* The last UID that the probe of M has covered. A block of summaries is in memory completely or not at all. */
static uint64_t last_probed_with(const struct store_view *part, const struct message *m, unsigned parts)
{
	if (parts == PREFETCH_SUMMARIES)
		return pack_last_in_block(&part->lookup.summaries,
		                          (struct pack_key){ PACK_SUMMARIES, m->mailbox, m->uid });
	if (parts == PREFETCH_SORT_KEYS)
		return pack_last_in_block(&part->lookup.sort_keys,
		                          (struct pack_key){ PACK_SUMMARIES, m->mailbox | SORT_KEYS_OWNER, m->uid });
	return m->uid;
}

/* What is found through the records of the messages, which are in memory. */
static void probe_each_message(struct prefetch *p, struct store_view *part, mailbox_id_t mailbox, struct uid_range uids,
                               unsigned parts)
{
	const struct index_probe probe = prefetch_probe(p, part);
	struct index_scan scan;
	struct message m;
	modseq_t modseq = 0;
	uint64_t done;

	index_scan_messages(part->txn, mailbox, uids.first, &scan);
	for (; p->lookups < MAX_LOOKUPS && index_next_message(&scan, &m) && m.uid <= uids.last; p->lookups++) {
		m.mailbox = mailbox;
		if ((parts & PREFETCH_SUMMARIES) != 0)
			probe_summary(p, part, &m, false);
		if ((parts & PREFETCH_SORT_KEYS) != 0)
			probe_summary(p, part, &m, true);
		if ((parts & PREFETCH_TO_SHARE) != 0)
			(void)index_probe_body(&probe, m.body);
		if ((parts & PREFETCH_TO_CHANGE) != 0 && m.modseq != modseq)
			(void)index_probe_changes(&probe, mailbox, m.modseq, m.modseq, 0);
		modseq = m.modseq;
		done = last_probed_with(part, &m, parts);
		if (done >= uids.last)
			break;
		if (done > m.uid) {
			index_scan_close(&scan);
			index_scan_messages(part->txn, mailbox, (uint32_t)done + 1, &scan);
		}
	}
	index_scan_close(&scan);
}

bool prefetch_messages(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids, unsigned parts)
{
	struct store_view *part = view_part(p->view, &mailbox);
	const struct index_probe probe = prefetch_probe(p, part);
	const uint64_t span = (uint64_t)uids.last - uids.first;

	if (mailbox == 0 || uids.first > uids.last)
		return false;
	if ((parts & PREFETCH_ATTRIBUTES) != 0)
		index_probe_message_attributes(&probe, mailbox, uids);
	if ((parts & PREFETCH_TO_REMOVE) != 0) {
		(void)index_probe_kept(&probe, mailbox, uids);
		index_probe_growth(&probe, GROWS_KEPT);
	}
	if ((parts & PREFETCH_TO_CHANGE) != 0 && span >= MANY_UIDS) {
		(void)index_probe_changes(&probe, mailbox, 0, UINT64_MAX,
		                          span < MAX_RANGE_BYTES / MODSEQ_BYTES ? span * MODSEQ_BYTES
		                                                                : MAX_RANGE_BYTES);
		parts &= ~(unsigned)PREFETCH_TO_CHANGE;
	}
	parts &= ~(unsigned)(PREFETCH_ATTRIBUTES | PREFETCH_TO_REMOVE);
	if (!index_probe_messages(&probe, mailbox, uids, MAX_RANGE_BYTES))
		return false;
	if (parts != 0)
		probe_each_message(p, part, mailbox, uids, parts);
	return true;
}

void prefetch_uids_end(struct prefetch_uids *u)
{
	if (u->run.first != 0)
		prefetch_messages(u->prefetch, u->mailbox, u->run, u->parts);
	u->run.first = 0;
}

void prefetch_uids_add(struct prefetch_uids *u, uint32_t uid)
{
	/* The other parts of a message can cost a request each. */
	const uint64_t gap = (u->parts & ~(unsigned)PREFETCH_ATTRIBUTES) == 0 ? MAX_GAP_IN_RUN : 1;

	if (u->run.first == 0 || uid + gap < u->run.first || uid > u->run.last + gap) {
		prefetch_uids_end(u);
		u->run = (struct uid_range){ uid, uid };
	}
	u->run.first = uid < u->run.first ? uid : u->run.first;
	u->run.last = uid > u->run.last ? uid : u->run.last;
}

size_t prefetch_changes(struct prefetch *p, const struct mailbox *m, modseq_t since, unsigned parts)
{
	mailbox_id_t id = m->id;
	const struct index_probe probe = prefetch_probe(p, view_part(p->view, &id));
	struct prefetch_uids changed = { .prefetch = p, .mailbox = m->id, .parts = parts };
	struct view_changes it;
	struct view_change c;
	size_t count = 0;

	if (since >= m->highestmodseq || !index_probe_changes(&probe, id, since + 1, UINT64_MAX, MAX_RANGE_BYTES))
		return 0;
	store_view_changes(p->view, m->id, since, &it);
	for (; count < MAX_CHANGED && view_changes_next(&it, &c); count++) {
		if (!c.is_gone)
			prefetch_uids_add(&changed, c.uid);
	}
	view_changes_end(&it);
	prefetch_uids_end(&changed);
	if (count == MAX_CHANGED)
		(void)prefetch_messages(p, m->id, PREFETCH_ALL_UIDS, 0);
	return count;
}
