/* prefetch_change.c - what a writer reads when it changes the index, as a master or for the entries of one. */
#include "prefetch_private.h"

#include "index_archive.h"
#include "index_mentions.h"
#include "index_usage.h"
#include "names.h"
#include "store_entry.h"
#include "store_follow.h"
#include "view_find.h"

#define MAX_KEPT 10000
#define TAIL_BYTES (64u << 10)

static struct index_probe own_probe(struct prefetch *p)
{
	return prefetch_probe(p, p->view);
}

void prefetch_changed_mailbox(struct prefetch *p, const struct mailbox *m)
{
	const struct index_probe probe = own_probe(p);

	(void)index_probe_messages(&probe, m->id, (struct uid_range){ m->uidnext, UINT32_MAX }, TAIL_BYTES);
	(void)index_probe_changes(&probe, m->id, m->highestmodseq + 1, UINT64_MAX, TAIL_BYTES);
}

void prefetch_new_body(struct prefetch *p)
{
	const struct index_probe probe = own_probe(p);

	index_probe_growth(&probe, GROWS_BODIES);
}

void prefetch_delivery(struct prefetch *p, mailbox_id_t mailbox, struct bytes op_id)
{
	const struct index_probe probe = own_probe(p);

	index_probe_delivery(&probe, mailbox, op_id);
}

void prefetch_changed_name(struct prefetch *p, struct bytes name)
{
	const struct index_probe probe = own_probe(p);

	(void)index_probe_name(&probe, name);
	index_probe_quotas(&probe, name);
	index_usage_probe(&probe, index_usage_owner(name), 0);
	index_probe_name_mentions(&probe, name);
	index_probe_growth(&probe, GROWS_MAILBOXES);
}

void prefetch_usage(struct prefetch *p, struct bytes user, const struct mailbox *m)
{
	const struct index_probe probe = own_probe(p);

	index_usage_probe(&probe, index_usage_user(user), 0);
	if (index_usage_user(user) != 0)
		(void)index_probe_mentions(&probe, MENTION_PRIVATE, user);
	if (m == NULL)
		return;
	index_usage_probe(&probe, index_usage_owner(m->name), m->id);
	index_probe_mailbox_mentions(&probe, m->id);
}

void prefetch_subscription(struct prefetch *p, struct bytes user)
{
	const struct index_probe probe = own_probe(p);

	(void)index_probe_subscriptions(&probe, user);
	prefetch_usage(p, user, NULL);
}

void prefetch_kept(struct prefetch *p, mailbox_id_t mailbox, struct uid_range uids)
{
	const struct index_probe probe = own_probe(p);
	struct index_scan scan;
	struct message m;
	int64_t time;

	if (!index_probe_kept(&probe, mailbox, uids))
		return;
	index_scan_kept(probe.txn, mailbox, uids.first, &scan);
	for (size_t i = 0; i < MAX_KEPT && index_next_kept(&scan, &m, &time) && m.uid <= uids.last; i++)
		(void)index_probe_body(&probe, m.body);
	index_scan_close(&scan);
}

void prefetch_oldest_kept(struct prefetch *p, size_t max)
{
	const struct index_probe probe = own_probe(p);
	struct index_scan scan;
	struct kept_message k;

	if (!index_probe_oldest_kept(&probe))
		return;
	index_scan_kept_by_time(probe.txn, 0, 0, &scan);
	for (size_t i = 0; i < max && index_next_kept_by_time(&scan, &k); i++)
		prefetch_kept(p, k.mailbox, (struct uid_range){ k.uid, k.uid });
	index_scan_close(&scan);
}

/* The UIDs of the first COUNT messages of M. While their records are not in memory, it returns all UIDs. */
static struct uid_range uids_of_first(struct prefetch *p, const struct mailbox *m, size_t count)
{
	struct uid_range uids = PREFETCH_ALL_UIDS;
	struct index_scan scan;
	struct message message;

	if (count >= m->exists || !prefetch_messages(p, m->id, uids, 0))
		return uids;
	index_scan_messages(p->view->txn, m->id, uids.first, &scan);
	for (size_t i = 0; i < count && index_next_message(&scan, &message); i++)
		uids.last = message.uid;
	index_scan_close(&scan);
	return uids;
}

void prefetch_contents(struct prefetch *p, const struct mailbox *m, size_t count)
{
	const struct index_probe probe = own_probe(p);

	prefetch_messages(p, m->id, uids_of_first(p, m, count), PREFETCH_EXPUNGE);
	prefetch_kept(p, m->id, PREFETCH_ALL_UIDS);
	index_probe_deliveries(&probe, m->id);
}

void prefetch_digest(struct prefetch *p)
{
	const struct store_digest *d = &p->view->store->digest;
	const struct index_probe probe = own_probe(p);

	index_probe_slice(&probe, d->next_mailbox, d->next_uid);
}

void prefetch_archived(struct prefetch *p, const struct archive_record *r, const struct archived_body *bodies,
                       size_t count)
{
	const struct index_probe probe = own_probe(p);

	index_probe_archive_change(&probe, r);
	for (size_t i = 0; i < count; i++)
		(void)index_probe_body(&probe, bodies[i].body);
}

void prefetch_commit(struct prefetch *p)
{
	const struct index_probe probe = own_probe(p);

	(void)kv_probe_commit(probe.txn, probe.misses);
}

/* ---- entries ---- */

static void probe_append(struct prefetch *p, const struct entry *e)
{
	struct mailbox m;

	prefetch_new_body(p);
	for (size_t i = 0; i < e->count; i++) {
		prefetch_delivery(p, e->append.deliveries[i].mailbox, e->append.op_id);
		if (prefetch_mailbox(p, e->append.deliveries[i].mailbox, &m))
			prefetch_changed_mailbox(p, &m);
	}
	for (size_t i = 0; i < e->append.decision_count; i++) {
		prefetch_delivery(p, e->append.decisions[i].mailbox, e->append.op_id);
		(void)prefetch_mailbox(p, e->append.decisions[i].inbox, &m);
	}
}

static void probe_copies(struct prefetch *p, const struct entry *e)
{
	const struct index_probe probe = own_probe(p);
	struct prefetch_uids moved = { .prefetch = p, .mailbox = e->copy.source, .parts = PREFETCH_EXPUNGE };
	struct mailbox source;

	if (prefetch_mailbox(p, e->copy.source, &source))
		prefetch_changed_mailbox(p, &source);
	for (size_t i = 0; i < e->count; i++) {
		(void)index_probe_body(&probe, e->copy.copies[i].body);
		prefetch_uids_add(&moved, e->type == ENTRY_COPY ? e->copy.copies[i].source : e->copy.replaced);
	}
	prefetch_uids_end(&moved);
}

static void probe_attributes(struct prefetch *p, const struct entry *e, const struct mailbox *m)
{
	struct prefetch_uids annotated = { .prefetch = p,
		                           .mailbox = e->mailbox,
		                           .parts = PREFETCH_ATTRIBUTES | PREFETCH_TO_CHANGE };

	for (size_t i = 0; i < e->count; i++) {
		const struct attribute *of = &e->attributes[i].of;

		if (i == 0 || !bytes_equal(of->user, e->attributes[i - 1].of.user))
			prefetch_usage(p, of->user, m);
		if (e->mailbox == 0)
			prefetch_changed_attribute(p, of->user, of->name);
		else if (of->uid != 0)
			prefetch_uids_add(&annotated, of->uid);
	}
	prefetch_uids_end(&annotated);
}

static void probe_listed_messages(struct prefetch *p, const struct entry *e)
{
	const bool is_expunge = e->type == ENTRY_EXPUNGE || e->type == ENTRY_RETAIN;
	struct prefetch_uids listed = { .prefetch = p,
		                        .mailbox = e->mailbox,
		                        .parts = is_expunge ? PREFETCH_EXPUNGE : PREFETCH_TO_CHANGE };

	for (size_t i = 0; i < e->count; i++)
		prefetch_uids_add(&listed, is_expunge ? e->expunge.uids[i] : e->flags.changes[i].uid);
	prefetch_uids_end(&listed);
}

static void probe_old_name(struct prefetch *p, mailbox_id_t id)
{
	struct mailbox m;

	if (!prefetch_mailbox(p, id, &m))
		return;
	prefetch_changed_name(p, m.name);
	prefetch_usage(p, BYTES_NONE, &m);
}

static void probe_entry(struct prefetch *p, const struct entry *e)
{
	const struct index_probe probe = own_probe(p);
	struct mailbox record;
	const struct mailbox *m = e->type != ENTRY_APPEND && prefetch_mailbox(p, e->mailbox, &record) ? &record : NULL;

	prefetch_operation(p, &e->operation.id);
	if (m != NULL)
		prefetch_changed_mailbox(p, m);
	if (e->type == ENTRY_APPEND) {
		probe_append(p, e);
	} else if (e->type == ENTRY_FLAGS || e->type == ENTRY_SEEN || e->type == ENTRY_EXPUNGE ||
	           e->type == ENTRY_RETAIN) {
		probe_listed_messages(p, e);
	} else if (e->type == ENTRY_COPY || e->type == ENTRY_PLACE) {
		probe_copies(p, e);
	} else if (e->type == ENTRY_ATTRIBUTE) {
		probe_attributes(p, e, m);
	} else if (e->type == ENTRY_ARCHIVE) {
		prefetch_archived(p, e->archive.record, e->archive.bodies, e->count);
	} else if (e->type == ENTRY_SUBSCRIBE) {
		prefetch_subscription(p, e->subscribe.user);
	} else if (e->type == ENTRY_CREATE) {
		prefetch_changed_name(p, e->create.name);
	} else if (e->type == ENTRY_DELETE && m != NULL) {
		probe_old_name(p, e->mailbox);
		prefetch_contents(p, m, m->exists);
	} else if (e->type == ENTRY_QUOTA) {
		index_probe_quotas(&probe, e->quota.root);
		prefetch_tree(p, e->quota.root, PREFETCH_MAX_NAMES);
	} else if (e->type == ENTRY_DIGEST && e->count > 0) {
		index_probe_slice(&probe, e->digest.slice[0].mailbox, e->digest.slice[0].first);
	}
	for (size_t i = 0; e->type == ENTRY_RENAME && i < e->count; i++) {
		probe_old_name(p, e->rename.mailboxes[i]);
		prefetch_changed_name(p, e->rename.names[i]);
	}
	for (size_t i = 0; e->type == ENTRY_RECLAIM && i < e->count; i++)
		prefetch_kept(p, e->reclaim.mailboxes[i], (struct uid_range){ e->reclaim.uids[i], e->reclaim.uids[i] });
}

void prefetch_entries(struct prefetch *p, lsn_t lsn)
{
	struct store *s = p->view->store;
	const lsn_t applied = store_applied_lsn(s);
	bool ok = true;

	lsn = lsn < store_durable_lsn(s) ? lsn : store_durable_lsn(s);
	if (lsn > applied)
		prefetch_commit(p);
	for (lsn_t at = applied + 1; ok && at <= lsn && at <= applied + APPLY_ENTRIES; at++) {
		struct arena a = { 0 };
		struct entry e;
		struct fault why;

		ok = store_read_entry(s, at, false, &a, &e, &why);
		if (ok)
			probe_entry(p, &e);
		arena_fini(&a);
	}
}
