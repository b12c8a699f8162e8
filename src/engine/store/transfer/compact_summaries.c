/* compact_summaries.c - writing the summaries and sort keys of new messages, mailbox by mailbox, and revising
 * older ones.
 *
 * A mailbox's extents end with the highest UID that was summarized, so nothing else has to be remembered. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "body_suspect.h"
#include "compact_private.h"
#include "cursor.h"
#include "extent_builder.h"
#include "index.h"
#include "order.h"
#include "store_message.h"

#define DUE_ENTRIES 1024
#define DUE_PAUSE_MS 1000 /* without a new entry */
#define DUE_AGE_MS 30000
#define EXTENT_MESSAGES_MIN 8 /* fewer are left in the journal for now */
/* A job costs three syncs and many pages of the catalog. So mailboxes that fill slowly wait for each other, for so long
 * or until one has so many messages. */
#define GATHER_MS 3600000
#define GATHER_MESSAGES 32
#define MERGED_PER_BODY 4 /* so many summaries take about as much space as a packed message */
#define STEP_MESSAGES 20000
#define STEP_MAILBOXES 20000
#define PLACEHOLDER_SIZE 10   /* bytes of an item without a body, at most */
#define SORT_KEYS_MIN_UID 128 /* the summaries of a smaller mailbox are read as quickly */

static void add_to_set(struct map *set, mailbox_id_t mailbox)
{
	(void)map_put_u64(set, mailbox, set);
}

static void move_set(struct map *to, struct map *from)
{
	if (to->n < from->n) {
		const struct map larger = *from;

		*from = *to;
		*to = larger;
	}
	MAP_EACH (entry, from)
		(void)map_put(to, entry.key, entry.value);
	map_fini(from);
}

void summaries_fini(struct summarizing *m)
{
	map_fini(&m->changed);
	map_fini(&m->deferred);
	map_fini(&m->gathered);
}

static bool has_gathered_enough(const struct summarizing *m, uint64_t now_ms)
{
	return m->gathered.n > 0 && now_ms >= m->gathered_ms + GATHER_MS;
}

bool summaries_are_due(struct store *s, struct summarizing *m, uint64_t now_ms)
{
	const lsn_t applied = store_applied_lsn(s);

	if (applied != m->seen) {
		m->seen = applied;
		m->seen_ms = now_ms;
	}
	if (!m->is_scanned || m->changed.n > 0 || has_gathered_enough(m, now_ms) ||
	    packs_have_damaged_summary(s->packs))
		return true;
	return s->changed.n > 0 && (applied - m->taken_at >= DUE_ENTRIES || now_ms >= m->seen_ms + DUE_PAUSE_MS ||
	                            now_ms >= m->taken_ms + DUE_AGE_MS);
}

void summaries_begin(struct store *s, struct summarizing *m, bool flushes, uint64_t now_ms)
{
	/* A flush would never end if it kept getting new work. */
	if (m->is_flushing)
		return;
	move_set(&m->changed, &s->changed);
	m->taken_at = store_applied_lsn(s);
	m->taken_ms = now_ms;
	m->is_flushing = flushes;
}

/* ---- making summaries ---- */

/* Changes to the summaries or the sort keys of one mailbox, from one snapshot of the index. */
struct summary_batch {
	struct pack_job *job;
	mailbox_id_t mailbox;
	uint64_t owner; /* of the extents that are changed */
	struct journal_pin pin;
	struct message_lookup lookup;
	uint64_t renewal;
	struct buffer changes;   /* struct pack_change each */
	struct buffer structure; /* for summary_extend() */
	struct summary_sources sources;

	/* New summaries cannot be read before their job is committed, so their sort keys are made along with them. */
	bool prepares_keys;
	struct buffer prepared; /* u32 UID and bytes32 item each, in ascending order */
	size_t prepared_at;     /* bytes that were used */
};

static bool batch_begin(struct store *s, struct compaction *c, uint64_t owner, struct summary_batch *b)
{
	struct kv_txn *t;

	*b = (struct summary_batch){ .mailbox = owner & ~SORT_KEYS_OWNER, .owner = owner };
	journal_pin(&s->journal, &b->pin);
	if ((t = compact_snapshot(s, c)) == NULL) {
		journal_unpin(&s->journal, &b->pin);
		return false;
	}
	message_lookup_init(&b->lookup, s, t);
	b->lookup.summaries.bypasses_cache = true;
	(void)index_meta(t, INDEX_RENEWAL, &b->renewal);
	return true;
}

static void batch_end(struct summary_batch *b)
{
	message_lookup_fini(&b->lookup);
	kv_end(&b->lookup.t);
	journal_unpin(&b->lookup.store->journal, &b->pin);
	buffer_fini(&b->changes);
	buffer_fini(&b->structure);
	summary_sources_fini(&b->sources);
	buffer_fini(&b->prepared);
}

static void batch_add(struct summary_batch *b, uint64_t uid, bool is_removal)
{
	const struct pack_change change = { uid, is_removal };

	buffer_add(&b->changes, bytes_make(&change, sizeof(change)));
}

static size_t batch_count(const struct summary_batch *b)
{
	return b->changes.n / sizeof(struct pack_change);
}

/* Sort keys need the decoder, so a message that is left out counts as unreadable. M is only set if S has a body. */
static void write_sort_keys_of(struct summary_batch *b, const struct message *m, const struct summary *s,
                               struct buffer *to)
{
	struct body_handle h = { .id = s->body, .hash = s->hash, .mailbox = b->mailbox, .store = b->lookup.store };
	const struct summary none = { 0 };
	struct body_scope scope;

	if (s->body != 0) {
		h.size = m->size;
		h.uid = m->uid;
	}
	summary_write_sort_keys(to, body_enter(&scope, &h, WAITS_NEVER) ? s : &none);
	body_leave(&scope);
}

static void prepare_sort_keys(struct summary_batch *b, uint32_t uid, const struct message *m,
                              const struct summary *summary)
{
	size_t start;

	buffer_add_u32le(&b->prepared, uid);
	buffer_add_u32le(&b->prepared, 0);
	start = b->prepared.n;
	write_sort_keys_of(b, m, summary, &b->prepared);
	buffer_set_u32le(&b->prepared, start - sizeof(uint32_t), (uint32_t)(b->prepared.n - start));
}

/* False: the message cannot be read. */
static bool find_new_summary(struct summary_batch *b, lsn_t body, struct summary *s_r)
{
	struct catalog_home home;
	const bool has_source = catalog_home(b->job->t, body, &home) && home.is_packed && home.owner != b->mailbox;

	if (has_source && summary_sources_find(&b->sources, &b->lookup, b->job->t, home.owner, body, s_r))
		return true;
	return lookup_summary(&b->lookup, b->mailbox, body, s_r, NULL) == STORE_OK;
}

/* pack_load_fn. A message that cannot be read gets a summary without a body, which readers ignore and a
 * sweep replaces. */
static bool load_summary(void *arg, uint64_t uid, struct pack_item *item)
{
	struct summary_batch *b = arg;
	struct catalog_home home;
	struct summary summary;
	struct message m;
	const bool exists = index_message(b->lookup.t, b->mailbox, (uint32_t)uid, &m) == KV_OK;

	if (!exists || !find_new_summary(b, m.body, &summary))
		summary = (struct summary){ .home = b->mailbox };
	else
		(void)summary_extend(&b->lookup, b->mailbox, &m, &summary, &b->structure);
	if (exists && (!catalog_home(b->job->t, m.body, &home) || (!home.is_packed && home.owner != b->mailbox)))
		catalog_put_home(b->job->t, m.body, &(struct catalog_home){ .owner = b->mailbox });
	summary_write(&item->bytes, b->mailbox, &summary);
	if (b->prepares_keys)
		prepare_sort_keys(b, (uint32_t)uid, &m, &summary);
	return true;
}

/* pack_load_fn. It treats unreadable messages as load_summary() does. */
static bool load_sort_keys(void *arg, uint64_t uid, struct pack_item *item)
{
	struct summary_batch *b = arg;
	struct cursor c = cursor_of(bytes_from(buffer_bytes(&b->prepared), b->prepared_at));
	struct summary summary;
	struct bytes prepared;
	struct message m;
	uint32_t next;

	if (cursor_u32le(&c, &next) && next == uid && cursor_bytes32(&c, UINT32_MAX, &prepared)) {
		buffer_add(&item->bytes, prepared);
		b->prepared_at = b->prepared.n - cursor_left(&c);
		return true;
	}
	if (index_message(b->lookup.t, b->mailbox, (uint32_t)uid, &m) != KV_OK ||
	    (lookup_stored_summary(&b->lookup, b->mailbox, &m, true, &summary) != PACK_OK &&
	     lookup_summary(&b->lookup, b->mailbox, m.body, &summary, NULL) != STORE_OK))
		summary = (struct summary){ 0 };
	write_sort_keys_of(b, &m, &summary, &item->bytes);
	return true;
}

/* False: the extent is damaged. */
static bool batch_apply(struct summary_batch *b, struct pack_job *j)
{
	pack_load_fn *const load = b->owner == b->mailbox ? load_summary : load_sort_keys;
	const struct pack_changes changes = { PACK_SUMMARIES, b->owner, (const void *)b->changes.p,
		                              batch_count(b), load,     b };
	struct fault why;

	b->job = j;
	b->sources.wanted = changes.count;
	j->o.tag = b->renewal;
	return pack_job_apply(j, &changes, &why) == changes.count;
}

/* ---- revising ---- */

/* List what differs between E and the messages in its range. */
static void compare_extent(struct summary_batch *b, const struct extent *e, bool replaces_all)
{
	struct index_scan scan;
	struct message m;
	size_t item = 0;

	buffer_clear(&b->changes);
	index_scan_messages(b->lookup.t, b->mailbox, (uint32_t)e->first, &scan);
	while (index_next_message(&scan, &m) && m.uid <= e->last) {
		for (; item < e->item_count && e->items[item].key < m.uid; item++)
			batch_add(b, e->items[item].key, true);
		if (replaces_all || item == e->item_count || e->items[item].key != m.uid ||
		    e->items[item].size <= PLACEHOLDER_SIZE)
			batch_add(b, m.uid, false);
		item += item < e->item_count && e->items[item].key == m.uid;
	}
	index_scan_close(&scan);
	for (; item < e->item_count; item++)
		batch_add(b, e->items[item].key, true);
}

size_t summaries_revise(struct store *s, struct compaction *c, struct pack_job *j, const struct extent *e,
                        bool is_damaged)
{
	struct summary_batch b;
	size_t changed;

	if (!batch_begin(s, c, e->owner, &b)) {
		j->is_failed = true;
		j->why = c->why;
		return 0;
	}
	compare_extent(&b, e, is_damaged || e->tag < b.renewal);
	if (!batch_apply(&b, j)) {
		compare_extent(&b, e, true);
		(void)batch_apply(&b, j);
	}
	changed = batch_count(&b);
	batch_end(&b);
	return changed;
}

/* ---- new messages ---- */

struct summary_step {
	struct store *store;
	struct compaction *c;
	struct kv_txn *catalog; /* as it was before the step; NULL: there is none */
	struct pack_job job;
	bool has_job, takes_gathered;
	size_t messages;
	struct map finished; /* mailboxes that have left CHANGED */
};

static bool need_job(struct summary_step *st)
{
	return st->has_job || (st->has_job = compact_job_begin(st->store, st->c, &st->job, true));
}

static uint64_t last_summarized(const struct summary_step *st, uint64_t owner)
{
	struct pack_key end;

	return st->catalog != NULL && catalog_end_before(st->catalog,
	                                                 (struct pack_key){ PACK_SUMMARIES, owner, UINT64_MAX }, &end)
	               ? end.key
	               : 0;
}

/* Whether the COUNT new messages of MAILBOX are left for a later job. */
static bool defer_mailbox(struct summary_step *st, mailbox_id_t mailbox, size_t count)
{
	struct summarizing *m = &st->c->summarizing;

	if (!m->may_defer || m->is_flushing)
		return false;
	if (count < EXTENT_MESSAGES_MIN) {
		add_to_set(&m->deferred, mailbox);
		return true;
	}
	if (st->has_job || st->takes_gathered || count >= GATHER_MESSAGES || map_get_u64(&m->deferred, mailbox) == NULL)
		return false;
	if (m->gathered.n == 0)
		m->gathered_ms = st->c->o.now_ms;
	add_to_set(&m->gathered, mailbox);
	return true;
}

/* List the messages above the UID AFTER, up to LAST. False: a step has no room for all. */
static bool batch_add_new(struct summary_batch *b, uint64_t after, uint64_t last)
{
	struct index_scan scan;
	struct message m;
	bool fits = true;

	buffer_clear(&b->changes);
	if (after >= last)
		return true;
	index_scan_messages(b->lookup.t, b->mailbox, (uint32_t)after + 1, &scan);
	while (index_next_message(&scan, &m) && m.uid <= last && (fits = batch_count(b) < STEP_MESSAGES))
		batch_add(b, m.uid, false);
	index_scan_close(&scan);
	return fits;
}

/* Sort keys follow the summaries, which end at the UID LAST. WRITTEN of those are new, and are counted already. */
static bool add_sort_keys(struct summary_step *st, struct summary_batch *b, uint64_t last, size_t written,
                          bool *is_complete_r)
{
	b->owner = b->mailbox | SORT_KEYS_OWNER;
	if (!batch_add_new(b, last_summarized(st, b->owner), last))
		*is_complete_r = false;
	if (batch_count(b) == 0)
		return true;
	if (!need_job(st))
		return false;
	st->messages += batch_count(b) > written ? batch_count(b) - written : 0;
	(void)batch_apply(b, &st->job);
	return true;
}

/* *IS_COMPLETE_R is false if the step has no room for all its new messages. */
static bool summarize_mailbox(struct summary_step *st, mailbox_id_t mailbox, bool *is_complete_r)
{
	struct summarizing *m = &st->c->summarizing;
	uint64_t last = last_summarized(st, mailbox);
	struct summary_batch b;
	size_t written = 0;
	bool ok = true;

	if (!batch_begin(st->store, st->c, mailbox, &b))
		return false;
	*is_complete_r = batch_add_new(&b, last, UINT32_MAX);
	if (batch_count(&b) > 0 && !defer_mailbox(st, mailbox, batch_count(&b))) {
		(void)map_take_u64(&m->gathered, mailbox);
		(void)map_take_u64(&m->deferred, mailbox);
		written = batch_count(&b);
		st->messages += written;
		last = ((const struct pack_change *)(const void *)b.changes.p)[written - 1].key;
		b.prepares_keys = last >= SORT_KEYS_MIN_UID;
		if ((ok = need_job(st)))
			(void)batch_apply(&b, &st->job);
	}
	ok = ok && (last < SORT_KEYS_MIN_UID || add_sort_keys(st, &b, last, written, is_complete_r));
	batch_end(&b);
	return ok;
}

static bool scan_mailboxes(struct store *s, struct compaction *c)
{
	struct summarizing *m = &c->summarizing;
	struct kv_txn *t = kv_read(s->kv, &c->why);

	if (t == NULL)
		return false;
	while (!m->is_scanned && m->changed.n < STEP_MAILBOXES) {
		m->scanned = index_next_mailbox(t, m->scanned);
		m->is_scanned = m->scanned == 0;
		if (!m->is_scanned)
			add_to_set(&m->changed, m->scanned);
	}
	kv_end(&t);
	return true;
}

static bool summarize_changed(struct summary_step *st)
{
	struct map *changed = &st->c->summarizing.changed;
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	for (size_t n = 0; n < STEP_MAILBOXES && st->messages < STEP_MESSAGES && map_next(changed, &it, &key, &value);
	     n++) {
		mailbox_id_t mailbox;
		bool is_complete;

		memcpy(&mailbox, key.p, sizeof(mailbox));
		if (!summarize_mailbox(st, mailbox, &is_complete))
			return false;
		if (is_complete) {
			(void)map_take_u64(changed, mailbox);
			add_to_set(&st->finished, mailbox);
		}
	}
	return true;
}

static bool replace_damaged(struct summary_step *st, struct pack_key at)
{
	struct extent e;
	enum kv_result r;

	if (!need_job(st))
		return false;
	if ((r = catalog_extent(st->job.t, at, &e)) == KV_OK)
		(void)summaries_revise(st->store, st->c, &st->job, &e, true);
	else if (r == KV_FAILED)
		catalog_drop_description(st->job.t, at);
	extent_fini(&e);
	return true;
}

bool summaries_step(struct store *s, struct compaction *c)
{
	struct summarizing *m = &c->summarizing;
	struct summary_step st = { .store = s, .c = c, .takes_gathered = has_gathered_enough(m, c->o.now_ms) };
	bool is_failed, is_committed = true, ok;
	struct pack_key damaged;

	if (m->is_flushing)
		move_set(&m->changed, &m->deferred);
	if (st.takes_gathered)
		move_set(&m->changed, &m->gathered);
	st.catalog = packs_snapshot(s->packs, &is_failed, &c->why);
	ok = !is_failed &&
	     (packs_take_damaged_summary(s->packs, &damaged) ? replace_damaged(&st, damaged)
	                                                     : scan_mailboxes(s, c) && summarize_changed(&st));
	kv_end(&st.catalog);
	if (st.has_job && ok)
		ok = compact_job_commit(s, c, &st.job, &is_committed);
	else if (st.has_job)
		pack_job_cancel(&st.job);
	if (!ok || !is_committed)
		move_set(&m->changed, &st.finished);
	map_fini(&st.finished);
	m->may_defer = m->may_defer || (m->is_scanned && m->changed.n == 0);
	/* Urgent packing does not wait for summaries that cannot be written, because it may be what frees the disk. */
	if (m->is_flushing && ((!ok && c->o.is_urgent) || (m->is_scanned && m->changed.n == 0))) {
		m->flushed_to = m->taken_at;
		m->is_flushing = false;
	}
	return ok;
}

/* ---- merging ---- */

/* Merge as many of OWNER's newest extents as have MAX_ITEMS together, and fit into one. */
static bool merge_newest(struct summary_step *st, uint64_t owner, size_t max_items)
{
	struct pack_key at = { PACK_SUMMARIES, owner, UINT64_MAX };
	uint64_t extents = 0, items = 0, size = 0;
	struct extent e;

	while (catalog_extent_before(st->catalog, at, &e) == KV_OK && (items += e.item_count) <= max_items &&
	       (size += e.size) <= extent_full_size(PACK_SUMMARIES)) {
		at.key = e.first;
		extents++;
		extent_fini(&e);
	}
	extent_fini(&e);
	if (extents < 2)
		return true;
	if (!need_job(st))
		return false;
	(void)pack_job_merge_next(&st->job, &at);
	return true;
}

bool summaries_merge(struct store *s, struct compaction *c, const lsn_t *bodies, size_t count)
{
	bool is_failed, is_committed, ok = true;
	struct summary_step st = { .store = s, .c = c, .catalog = packs_snapshot(s->packs, &is_failed, &c->why) };
	struct catalog_home home;
	uint64_t *owners;

	if (st.catalog == NULL)
		return !is_failed;
	owners = must_calloc(count + 1, sizeof(*owners));
	for (size_t i = 0; i < count; i++)
		owners[i] = catalog_home(st.catalog, bodies[i], &home) ? home.owner : 0;
	order_sort(owners, count, sizeof(*owners), order_u64);
	for (size_t at = 0, n; ok && at < count && !atomic_load(&s->transfer->is_stopping); at += n) {
		for (n = 1; at + n < count && owners[at + n] == owners[at];)
			n++;
		ok = merge_newest(&st, owners[at], MERGED_PER_BODY * n) &&
		     merge_newest(&st, owners[at] | SORT_KEYS_OWNER, MERGED_PER_BODY * n);
	}
	free(owners);
	kv_end(&st.catalog);
	return st.has_job ? compact_job_commit(s, c, &st.job, &is_committed) : ok;
}
