/* store_pack_repair.c - writes fetched messages to a pack, and drops the damaged copies. */
#include "store_pack_repair.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "index.h"
#include "pack_check.h"
#include "pack_reclaim.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_follow.h"
#include "store_pack.h"
#include "store_pack_scan.h"
#include "store_repair.h"

#define BATCH_BODIES 4096        /* beyond these, a batch takes no further extent */
#define STEP_SCANNED (32u << 20) /* bytes */
#define STEP_BODIES 100000
#define SPOOL_MAX (256u << 20) /* bytes after which the batch is written, even if it is incomplete */

struct spooled_entry {
	uint64_t offset, size;
};

struct store_pack_repair {
	struct store *store;
	uint64_t pack;
	int level;
	struct pack_repair_progress progress;

	struct pack_scan scan; /* its bodies are the batch */
	bool is_begun, is_scanned;
	lsn_t next_body;              /* of the search for lost bodies */
	struct pack_key next_message; /* by mailbox and UID, while homes are assigned */
	size_t first_extent;          /* of the batch, in the scan */
	size_t answered;              /* bodies of the batch */

	char *spool_path;
	int spool;
	uint64_t spool_size;
	struct map spooled; /* struct spooled_entry by LSN */
	struct arena arena;
};

struct store_pack_repair *store_pack_repair_begin(struct store *s, uint64_t pack, int level)
{
	struct store_pack_repair *r = must_alloc(sizeof(*r));

	*r = (struct store_pack_repair){ .store = s,
		                         .pack = pack,
		                         .level = level,
		                         .scan = { .store = s },
		                         .next_body = 1,
		                         .spool_path = must_printf("%s/repair.new", s->journal.dir),
		                         .spool = -1 };
	return r;
}

static void clear_spool(struct store_pack_repair *r)
{
	file_close(&r->spool);
	r->spool_size = 0;
	map_fini(&r->spooled);
	arena_fini(&r->arena);
}

void store_pack_repair_end(struct store_pack_repair **rp)
{
	struct store_pack_repair *r = *rp;

	if (r == NULL)
		return;
	*rp = NULL;
	clear_spool(r);
	pack_scan_fini(&r->scan);
	free(r->spool_path);
	free(r);
}

const struct pack_repair_progress *store_pack_repair_progress(const struct store_pack_repair *r)
{
	return &r->progress;
}

/* ---- collecting entries ---- */

static bool spool_entry(struct store_pack_repair *r, lsn_t lsn, struct bytes raw, struct fault *why)
{
	struct spooled_entry *e = arena_alloc(&r->arena, sizeof(*e));
	struct iovec v = { (void *)(uintptr_t)raw.p, raw.n };
	size_t written;

	if (r->spool < 0) {
		r->spool = file_open(r->spool_path, O_RDWR | O_CREAT | O_TRUNC, 0600, why);
		(void)unlink(r->spool_path);
	}
	if (r->spool < 0 || !file_pwritev(r->spool, &v, 1, (off_t)r->spool_size, r->spool_path, &written, why))
		return false;
	*e = (struct spooled_entry){ r->spool_size, raw.n };
	r->spool_size += raw.n;
	(void)map_put_u64(&r->spooled, lsn, e);
	return true;
}

/* An entry that was not wanted, or that is not the message of the index, is ignored. */
static bool spool_entries(struct store_pack_repair *r, struct bytes entries, struct fault *why)
{
	uint64_t size;
	epoch_t epoch;
	lsn_t lsn;

	for (; store_entry_peek(entries, &lsn, &epoch, &size) && size <= entries.n;
	     entries = bytes_from(entries, size)) {
		const struct bytes raw = bytes_sub(entries, 0, size);

		if (number_set_has(&r->scan.bodies, lsn) && map_get_u64(&r->spooled, lsn) == NULL &&
		    store_entry_is(r->store, lsn, raw, &epoch, NULL) && !spool_entry(r, lsn, raw, why))
			return false;
	}
	return true;
}

/* Recent mail is still in the journal. It is used if it has all of the batch; otherwise the other members are asked. */
static bool spool_own_entries(struct store_pack_repair *r, struct fault *why)
{
	const struct number_set *batch = &r->scan.bodies;
	struct buffer raw = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < batch->count; i++) {
		buffer_clear(&raw);
		if (store_next_entry(r->store, batch->at[i]) == batch->at[i] &&
		    store_entry_read(r->store, batch->at[i], &raw, NULL) == STORE_OK)
			ok = spool_entry(r, batch->at[i], buffer_bytes(&raw), why);
	}
	if (r->spooled.n == batch->count)
		r->answered = batch->count;
	else
		clear_spool(r);
	buffer_fini(&raw);
	return ok;
}

/* store_entry_source_fn. */
static bool read_spooled(void *arg, lsn_t body, struct buffer *raw, struct fault *why)
{
	struct store_pack_repair *r = arg;
	const struct spooled_entry *e = map_get_u64(&r->spooled, body);

	if (!file_pread(r->spool, buffer_reserve(raw, e->size), e->size, (off_t)e->offset, r->spool_path, why))
		return false;
	raw->n += e->size;
	return true;
}

/* ---- writing ---- */

static bool begin_repair_job(struct store_pack_repair *r, struct pack_job *j, struct fault *why)
{
	return pack_job_begin(j, r->store->packs, &(struct pack_job_options){ .level = r->level }, why);
}

/* Whether the batch replaces all messages of E that are in use. */
static bool is_replaced(struct store_pack_repair *r, const struct extent *e)
{
	bool has_any = false;

	for (size_t i = 0; e->stream == PACK_MESSAGES && i < e->item_count; i++) {
		if (map_get_u64(&r->spooled, e->items[i].key) != NULL)
			has_any = true;
		else if (store_needs_copy(r->store, e->owner, e->items[i].key))
			return false;
	}
	return has_any;
}

/* Otherwise unreadable messages that are not in use would keep the others from returning to their mailbox's extents. */
static void remove_replaced(struct store_pack_repair *r, struct pack_job *j, const struct number_set *replaced)
{
	for (size_t i = 0; i < replaced->count; i++) {
		if (catalog_is_current(j->t, &r->scan.extents[replaced->at[i]]))
			catalog_remove_extent(j->t, &r->scan.extents[replaced->at[i]]);
	}
}

static bool write_spooled(struct store_pack_repair *r, struct fault *why)
{
	struct number_set bodies = { 0 }, replaced = { 0 };
	struct pack_job j;
	bool ok = begin_repair_job(r, &j, why);

	if (!ok)
		return false;
	for (size_t i = 0; i < r->scan.bodies.count; i++) {
		if (map_get_u64(&r->spooled, r->scan.bodies.at[i]) != NULL)
			number_set_add(&bodies, r->scan.bodies.at[i]);
	}
	for (size_t i = r->first_extent; i < r->scan.next; i++) {
		if (is_replaced(r, &r->scan.extents[i]))
			number_set_add(&replaced, i);
	}
	remove_replaced(r, &j, &replaced);
	ok = store_pack_bodies(r->store, &j, bodies.at, bodies.count, read_spooled, r, why) == 0;
	if (ok)
		ok = pack_job_commit(&j, why);
	else
		pack_job_cancel(&j);
	if (ok) {
		r->progress.repaired += bodies.count;
		(void)atomic_fetch_add(&r->store->repaired, bodies.count);
	}
	number_set_fini(&bodies);
	number_set_fini(&replaced);
	clear_spool(r);
	return ok;
}

/* ---- removing the damage ---- */

/* Remove the items of E that are in damaged blocks. False: one is still in use. */
static bool drop_damaged_items(struct store *s, struct pack_job *j, const struct extent *e, struct bytes stored)
{
	struct pack_change *removals = must_calloc(e->item_count, sizeof(*removals));
	struct pack_changes changes = { .stream = e->stream, .owner = e->owner, .at = removals };
	bool ok = true;

	for (const struct extent_item *item = e->items; ok && item < e->items + e->item_count; item++) {
		const size_t last = extent_block_at(e, item->start + item->size - 1);
		size_t block = extent_block_at(e, item->start);

		while (block <= last && extent_block_is_intact(e, block, stored))
			block++;
		if (block > last)
			continue;
		ok = !store_needs_copy(s, e->owner, item->key);
		removals[changes.count++] = (struct pack_change){ item->key, true };
	}
	ok = ok && pack_job_apply(j, &changes, NULL) == changes.count;
	free(removals);
	return ok;
}

/* Take E out of its pack if it is damaged, or with MOVES_INTACT in any case. False: some damage has to stay. */
static bool clear_extent(struct store *s, struct pack_job *j, struct extent *e, bool moves_intact)
{
	struct buffer stored = { 0 };
	const bool is_intact = pack_read_checked(s->packs->dir, e, &stored, NULL);
	bool ok = true;

	if (is_intact && moves_intact)
		pack_job_add(j, e, buffer_bytes(&stored));
	else if (!is_intact && e->stream == PACK_MESSAGES)
		ok = drop_damaged_items(s, j, e, buffer_bytes(&stored));
	else if (!is_intact && (ok = store_next_attachment_user(s, e, &(struct pack_key){ 0 }) == 0))
		catalog_remove_extent(j->t, e);
	buffer_fini(&stored);
	return ok;
}

/* If its table of contents is damaged, a rebuilt catalog would lack the whole pack, so all extents have to leave. */
static bool clear_pack(struct store_pack_repair *r, bool *is_clear_r, struct fault *why)
{
	char *path = store_pack_path(r->store, r->pack);
	struct opened_pack file;
	const bool has_contents = opened_pack_open(&file, path, r->pack, NULL);
	struct extent *extents;
	struct pack_job j;
	size_t count;

	opened_pack_close(&file);
	free(path);
	if (!begin_repair_job(r, &j, why))
		return false;
	*is_clear_r = true;
	extents = packs_extents_of(r->store->packs, j.t, r->pack, &count);
	for (size_t i = 0; i < count; i++)
		*is_clear_r = clear_extent(r->store, &j, &extents[i], !has_contents) && *is_clear_r;
	extents_free(extents, count);
	return pack_job_commit(&j, why);
}

static bool finish_pack_repair(struct store_pack_repair *r, struct fault *why)
{
	bool is_clear = true;

	if (r->pack != 0 && r->scan.is_damaged && !clear_pack(r, &is_clear, why))
		return false;
	r->progress.is_done = true;
	r->progress.is_complete = is_clear && r->progress.repaired == r->progress.found;
	if (r->pack == 0 && r->progress.is_complete)
		store_note_no_lost_bodies(r->store);
	return true;
}

/* ---- finding the next batch ---- */

/* Returns whether the mailbox has ended. *BUDGET counts down the rows of this step. */
static bool assign_homes_in(struct kv_txn *t, struct pack_job *j, struct pack_key *at, size_t *budget)
{
	struct catalog_home home;
	struct index_scan scan;
	struct message m;

	index_scan_messages(t, at->owner, (uint32_t)at->key, &scan);
	for (; *budget > 0 && index_next_message(&scan, &m); --*budget) {
		if (!catalog_home(j->t, m.body, &home))
			catalog_put_home(j->t, m.body, &(struct catalog_home){ .owner = at->owner });
		at->key = m.uid;
	}
	index_scan_close(&scan);
	return *budget > 0;
}

/* The catalog does not know the mailboxes of lost bodies, and without them they would be packed in the order of their
 * arrival. This is one step of a pass over all messages. */
static bool assign_homes(struct store_pack_repair *r, struct fault *why)
{
	struct pack_key *at = &r->next_message;
	size_t budget = STEP_BODIES;
	struct pack_job j;
	struct kv_txn *t;

	if (!begin_repair_job(r, &j, why))
		return false;
	if ((t = kv_read(r->store->kv, why)) == NULL) {
		pack_job_cancel(&j);
		return false;
	}
	while (!r->is_begun && assign_homes_in(t, &j, at, &budget)) {
		*at = (struct pack_key){ .owner = index_next_mailbox(t, at->owner) };
		r->is_begun = at->owner == 0;
		budget--;
	}
	kv_end(&t);
	return pack_job_commit(&j, why);
}

static bool find_lost_batch(struct store_pack_repair *r, struct fault *why)
{
	bool ok = true;

	for (size_t n = 0; ok && n < STEP_BODIES && r->next_body != 0 && r->scan.bodies.count < BATCH_BODIES;
	     n += BATCH_BODIES)
		ok = store_find_lost_bodies(r->store, &r->next_body, BATCH_BODIES, &r->scan.bodies, why);
	if (r->scan.bodies.count > 0)
		(void)fault_set(&r->progress.damage, FAULT_OPERATOR, "no pack had these messages");
	r->is_scanned = r->next_body == 0;
	return ok;
}

static void find_damaged_batch(struct store_pack_repair *r)
{
	if (!r->is_begun)
		pack_scan_begin(&r->scan, r->pack);
	r->is_begun = true;
	r->first_extent = r->scan.next;
	for (r->scan.bytes = 0; !r->is_scanned && r->scan.bytes < STEP_SCANNED && r->scan.bodies.count < BATCH_BODIES;)
		r->is_scanned = !pack_scan_step(&r->scan);
	r->progress.damage = r->scan.damage;
}

static bool find_batch(struct store_pack_repair *r, struct fault *why)
{
	number_set_fini(&r->scan.bodies);
	r->answered = 0;
	if (r->is_scanned)
		return finish_pack_repair(r, why);
	if (r->pack != 0)
		find_damaged_batch(r);
	else if (!(r->is_begun ? find_lost_batch(r, why) : assign_homes(r, why)))
		return false;
	number_set_sort(&r->scan.bodies);
	r->progress.found += r->scan.bodies.count;
	return spool_own_entries(r, why);
}

bool store_pack_repair_step(struct store_pack_repair *r, struct bytes entries, size_t answered, struct fault *why)
{
	const struct number_set *batch = &r->scan.bodies;
	bool ok = spool_entries(r, entries, why);

	r->answered += answered < batch->count - r->answered ? answered : batch->count - r->answered;
	if (ok && r->spool_size > 0 && (r->answered == batch->count || r->spool_size >= SPOOL_MAX))
		ok = write_spooled(r, why);
	if (ok && r->answered == batch->count)
		ok = find_batch(r, why);
	r->progress.wanted_count = batch->count - r->answered;
	r->progress.wanted = r->progress.wanted_count > 0 ? batch->at + r->answered : NULL;
	return ok;
}
