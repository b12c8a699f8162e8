/* restore_replay.c - the entries are applied in batches. After a loss, each batch is first tried in a transaction that
 * is discarded, because a store that fails to apply an entry cannot continue. */
#include "restore_replay.h"

#include "apply.h"
#include "backup_packs.h"
#include "checkpoint_file.h"
#include "entry_placeholder.h"
#include "index_verify.h"
#include "store_copy.h"
#include "store_core.h"
#include "store_follow.h"
#include "store_index.h"
#include "store_turn.h"

#define REPLAY_BYTES (8u << 20)
#define TRIED_ENTRIES 256

void restore_replay_fini(struct restore_replay *r)
{
	backup_scan_close(&r->scan);
}

static bool refuse_lost_entry(const struct restore_replay *r, lsn_t lsn, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: entry %llu is damaged or missing (--force restores the rest)",
	                 r->dir, (unsigned long long)lsn);
}

/* Whether the scan has the entry LSN, and may use it. */
static bool find_replayed_entry(struct restore_replay *r, lsn_t lsn)
{
	backup_scan_seek(&r->scan, lsn);
	if (r->scan.lsn != lsn || (r->scan.is_damaged && r->warnings == NULL))
		return false;
	r->has_placeholders = r->has_placeholders || entry_is_placeholder(&r->scan.entry);
	return true;
}

/* ---- the messages of the checkpoint ---- */

struct body_replay {
	struct restore_replay *replay;
	struct store_incoming *in;
	struct number_set packed;
	size_t missing;
	struct fault why; /* of the first failure */
};

static void add_lost_body(struct body_replay *b, lsn_t lsn, const struct index_body *indexed)
{
	struct entry e = { .type = ENTRY_APPEND,
		           .lsn = lsn,
		           .append = { .body_hash = indexed->hash, .structure = indexed->structure } };
	struct buffer raw = { 0 };
	struct arena a = { 0 };

	if (entry_make_placeholder(&e, indexed->size, BYTES_NONE, &a)) {
		entry_write(&raw, &e);
		buffer_add(&raw, e.body);
		(void)store_incoming_entry(b->in, buffer_bytes(&raw), &b->why);
	}
	b->missing++;
	buffer_fini(&raw);
	arena_fini(&a);
}

/* checkpoint_body_fn. */
static void replay_body(void *arg, lsn_t lsn, const struct index_body *indexed)
{
	struct body_replay *b = arg;
	struct restore_replay *r = b->replay;

	if (b->why.kind != FAULT_NONE)
		return;
	if (find_replayed_entry(r, lsn))
		(void)store_incoming_entry(b->in, buffer_bytes(&r->scan.raw), &b->why);
	else if (!number_set_has(&b->packed, lsn) && r->warnings == NULL && r->scan.lsn == lsn)
		(void)refuse_lost_entry(r, lsn, &b->why);
	else if (!number_set_has(&b->packed, lsn) && r->warnings != NULL && indexed != NULL)
		add_lost_body(b, lsn, indexed);
}

bool restore_replay_bodies(struct restore_replay *r, struct store_incoming *in, struct fault *why)
{
	struct body_replay b = { .replay = r, .in = in };
	struct checkpoint_reader reader = { .body = replay_body, .arg = &b };
	bool ok;

	backup_packs_list_bodies(r->dir, &b.packed);
	ok = backup_scan_open(&r->scan, r->dir, why) && checkpoint_file_read(r->dir, r->base, &reader, why);
	checkpoint_reader_fini(&reader);
	number_set_fini(&b.packed);
	if (b.missing > 0)
		(void)fprintf(r->warnings, "warning: %s: %zu messages are missing\n", r->dir, b.missing);
	if (ok && b.why.kind != FAULT_NONE)
		*why = b.why;
	return ok && b.why.kind == FAULT_NONE;
}

/* ---- the entries after it ---- */

static bool flush_entries(struct store *s, struct fault *why)
{
	if (!store_flush_begin(s))
		return true;
	store_flush_run(s);
	return store_flush_done(s, why);
}

static bool append_entry(struct store *s, struct bytes raw, struct fault *why)
{
	enum store_follow r = store_follow_append(s, raw, why);

	if (r == STORE_FOLLOW_BUSY)
		r = flush_entries(s, why) ? store_follow_append(s, raw, why) : STORE_FOLLOW_FAILED;
	return r == STORE_FOLLOW_OK;
}

/* Remove the first entry from *BATCH, and return it. */
static struct bytes shift_entry(struct bytes *batch)
{
	struct entry_header h = { 0 };
	struct bytes raw;

	(void)entry_header_read(*batch, &h);
	raw = bytes_sub(*batch, 0, (size_t)h.head_size + h.body_size);
	*batch = bytes_from(*batch, raw.n);
	return raw;
}

static bool apply_batch(struct store *s, struct bytes batch, struct fault *why)
{
	bool ok = true;

	while (ok && batch.n > 0)
		ok = append_entry(s, shift_entry(&batch), why);
	ok = ok && flush_entries(s, why);
	while (ok && store_applied_lsn(s) < store_last_lsn(s))
		ok = store_apply_committed(s, store_last_lsn(s), NULL, why) == STORE_OK;
	return ok;
}

/* Take the place of the next entry with one that repeats the format level. */
static bool skip_entry(struct store *s, struct fault *why)
{
	const lsn_t last = store_last_lsn(s);
	const struct entry e = { .type = ENTRY_LEVEL,
		                 .lsn = last + 1,
		                 .epoch = store_epoch_at(s, last),
		                 .committed = store_applied_lsn(s),
		                 .level = store_format_level(s) };
	struct buffer raw = { 0 };
	bool ok;

	entry_write(&raw, &e);
	ok = append_entry(s, buffer_bytes(&raw), why);
	buffer_fini(&raw);
	return ok;
}

/* A digest describes the state with the lost entries, so it would be taken for a difference between members. */
static bool try_entry(struct kv_txn *t, struct bytes raw, bool *is_digest_r)
{
	struct store_changes changes = { 0 };
	struct entry_header h = { 0 };
	struct arena a = { 0 };
	struct entry e;
	bool fits;

	(void)entry_header_read(raw, &h);
	*is_digest_r = h.type == ENTRY_DIGEST;
	fits = !*is_digest_r &&
	       entry_read(bytes_sub(raw, 0, h.head_size), bytes_from(raw, h.head_size), false, &a, &e, NULL) &&
	       apply_entry(t, &e, &changes, NULL);
	store_changes_fini(&changes);
	arena_fini(&a);
	return fits;
}

/* Apply the entries of BATCH that fit the index, and add the number of the others to *SKIPPED. */
static bool apply_fitting_entries(struct store *s, struct bytes batch, uint64_t *skipped, struct fault *why)
{
	while (batch.n > 0) {
		struct kv_txn *t = apply_batch(s, BYTES_NONE, why) ? kv_write(s->kv, why) : NULL;
		struct bytes fitting = bytes_sub(batch, 0, 0);
		bool fits = true, is_digest = false;

		if (t == NULL)
			return false;
		while (fits && batch.n > 0) {
			const struct bytes raw = shift_entry(&batch);

			fits = try_entry(t, raw, &is_digest);
			fitting.n += fits ? raw.n : 0;
		}
		kv_end(&t);
		*skipped += !fits && !is_digest;
		if (!apply_batch(s, fitting, why) || (!fits && !skip_entry(s, why)))
			return false;
	}
	return true;
}

/* Collect the entries from FROM on, up to a lost one. */
static void read_batch_from(struct restore_replay *r, lsn_t from, struct buffer *batch)
{
	const lsn_t last = r->first_lost != 0 && r->last - from > TRIED_ENTRIES ? from + TRIED_ENTRIES : r->last;

	buffer_clear(batch);
	for (lsn_t lsn = from; lsn <= last && batch->n < REPLAY_BYTES && find_replayed_entry(r, lsn); lsn++)
		buffer_add(batch, buffer_bytes(&r->scan.raw));
}

/* Pass over the lost entries from FROM on. The first format level has no entry that could take their place. */
static bool skip_lost_entries(struct restore_replay *r, struct store *s, lsn_t from, struct fault *why)
{
	const bool is_end = r->scan.lsn == 0 || r->scan.lsn > r->last || store_format_level(s) < STORE_LEVEL_OPERATIONS;
	const lsn_t to = is_end ? r->last : r->scan.lsn - 1;
	bool ok = true;

	if (r->warnings == NULL)
		return refuse_lost_entry(r, from, why);
	(void)fprintf(r->warnings,
	              "warning: %s: entries %llu to %llu are lost, with the mail and the changes in them\n", r->dir,
	              (unsigned long long)from, (unsigned long long)to);
	r->first_lost = r->first_lost != 0 ? r->first_lost : from;
	if (is_end)
		r->last = from - 1;
	while (ok && !is_end && store_last_lsn(s) < to)
		ok = skip_entry(s, why);
	return ok;
}

static bool keep_if_consistent(struct restore_replay *r, struct store *s, uint64_t skipped, struct fault *why)
{
	struct kv_txn *t = kv_read(s->kv, why);
	uint64_t problems;

	if (t == NULL)
		return false;
	problems = index_verify(t, r->warnings).problems;
	kv_end(&t);
	if (problems == 0 && skipped > 0)
		(void)fprintf(r->warnings,
		              "warning: %s: %llu later entries depend on the lost ones, and were skipped\n", r->dir,
		              (unsigned long long)skipped);
	if (problems == 0)
		return true;
	r->last = r->first_lost - 1;
	(void)fprintf(r->warnings, "warning: %s: the entries after %llu cannot be used without the lost ones\n", r->dir,
	              (unsigned long long)r->last);
	return store_rewind(s, r->last, why) == STORE_OK;
}

bool restore_replay_entries(struct restore_replay *r, struct store *s, struct fault *why)
{
	struct buffer batch = { 0 };
	uint64_t skipped = 0;
	bool ok = true;

	while (ok && store_last_lsn(s) < r->last) {
		const lsn_t next = store_last_lsn(s) + 1;

		read_batch_from(r, next, &batch);
		if (batch.n == 0)
			ok = skip_lost_entries(r, s, next, why);
		else if (r->first_lost != 0)
			ok = apply_fitting_entries(s, buffer_bytes(&batch), &skipped, why);
		else
			ok = apply_batch(s, buffer_bytes(&batch), why);
	}
	buffer_fini(&batch);
	return ok && apply_batch(s, BYTES_NONE, why) &&
	       (r->first_lost == 0 || r->first_lost > r->last || keep_if_consistent(r, s, skipped, why));
}
