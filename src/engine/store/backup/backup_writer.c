/* backup_writer.c - copies the index and entries into a checkpoint and sparse segments. */
#include "backup_writer.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "clock.h"
#include "damage_report.h"
#include "entry.h"
#include "file.h"
#include "index.h"
#include "store_checkpoint.h"
#include "store_core.h"
#include "store_damage.h"
#include "store_fill.h"
#include "store_pack_scan.h"
#include "store_reader.h"
#include "store_repair.h"

bool backup_writer_open(struct backup_writer *w, const struct store_options *o, struct fault *why)
{
	char *journal = must_printf("%s/journal", o->dir);
	struct fault not_held;

	w->segment_size = o->segment_size == 0 ? SEGMENT_DEFAULT : o->segment_size;
	w->hold = packs_hold(journal, &not_held);
	w->time = clock_wall_s();
	free(journal);
	/* The store has the better message for a partition that does not exist. */
	if ((w->s = store_open_reader(o, &w->t, why)) == NULL)
		return false;
	if (!store_check_filled(o->dir, why))
		return false;
	if (w->hold < 0)
		return fault_set(why, not_held.kind, "%s", not_held.what);
	return store_applied_lsn(w->s) > 0 ||
	       fault_set(why, FAULT_OPERATOR, "%s: the partition is still empty", o->dir);
}

void backup_writer_close(struct backup_writer *w)
{
	kv_end(&w->t);
	number_set_fini(&w->damage.bodies);
	number_set_fini(&w->placeholders);
	store_close_reader(w->s);
	file_close(&w->hold);
	buffer_fini(&w->raw);
	free(w->base);
}

static bool end_backup_segment(struct backup_writer *w, lsn_t last, struct fault *why)
{
	const struct journal *j = &w->s->journal;
	char *path = segment_path(w->base, w->segment.first);
	const bool ok = sparse_end_in(&w->segment, w->base, last, j->epochs, j->epoch_count, why) &&
	                (w->on_file == NULL || w->on_file(w->arg, path, why));

	free(path);
	return ok;
}

/* Whether the entry that was read is the journal's. A copy from a pack is bare, and would deliver nothing when it is
 * replayed. */
static bool is_original(struct backup_writer *w, lsn_t lsn)
{
	struct bytes head, body;

	return journal_find(&w->s->journal, lsn, &head, &body, NULL) && bytes_starts(buffer_bytes(&w->raw), head);
}

/* Have the member try to repair ENTRIES, and wait for that. A member that is stopped is not waited for twice. */
static void request_repairs(struct backup_writer *w, const struct number_set *entries)
{
	const struct damage_report report = { .entries = *entries };
	struct fault ignored;

	if (damage_report_send(w->s->dir, &report, &ignored) && !w->is_unanswered)
		w->is_unanswered = !damage_report_await(w->s->dir);
}

static bool is_entry_damaged(struct backup_writer *w, lsn_t lsn)
{
	buffer_clear(&w->raw);
	return store_entry_read(w->s, lsn, &w->raw, NULL) == STORE_DAMAGED;
}

/* Entry FROM is damaged. It is reported together with the later ones of this run, so that there is only one wait. */
static void repair_journal_from(struct backup_writer *w, lsn_t from)
{
	struct number_set damaged = { 0 };

	for (lsn_t lsn = from; lsn != 0; lsn = store_next_entry(w->s, lsn + 1)) {
		if (is_entry_damaged(w, lsn))
			number_set_add(&damaged, lsn);
	}
	request_repairs(w, &damaged);
	w->has_requested_repairs = true;
	number_set_fini(&damaged);
}

/* A damaged pack costs the backup no recent mail, which it also has from the journal. The member is asked to repair the
 * pack for the next backup. */
static void discount_recent_mail(struct backup_writer *w)
{
	struct damage_report report = { 0 };
	struct number_set lost = { 0 };
	struct fault ignored;

	for (size_t i = 0; i < w->damage.bodies.count; i++) {
		const lsn_t body = w->damage.bodies.at[i];
		const uint64_t pack = store_journal_has(w->s, body) ? store_pack_of(w->s, body) : 0;

		if (pack != 0 && !number_set_has(&w->placeholders, body))
			number_set_add(&report.packs, pack);
		else
			number_set_add(&lost, body);
	}
	number_set_sort(&report.packs);
	if (report.packs.count > 0)
		(void)damage_report_send(w->s->dir, &report, &ignored);
	number_set_fini(&report.packs);
	number_set_fini(&w->damage.bodies);
	w->damage.bodies = lost;
}

bool backup_writer_settle_damage(struct backup_writer *w, struct fault *why)
{
	struct number_set *bodies = &w->damage.bodies;

	discount_recent_mail(w);
	if (bodies->count > 0)
		request_repairs(w, bodies);
	for (size_t i = 0; i < bodies->count; i++) {
		buffer_clear(&w->raw);
		if (store_entry_read(w->s, bodies->at[i], &w->raw, NULL) == STORE_OK) {
			w->is_stale = true;
			return fault_set(why, FAULT_TRANSIENT, "%s: damage was repaired during the backup", w->s->dir);
		}
	}
	return true;
}

/* Only a full backup can do without an entry. WHY describes the damage. */
static bool replace_damaged_entry(struct backup_writer *w, lsn_t lsn, const struct fault *why)
{
	enum store_result result;

	if (w->is_adding) {
		w->bare = lsn;
		w->is_stale = true;
		return false;
	}
	if (store_message_read(w->s, lsn, &w->raw, NULL) == STORE_OK)
		return true;
	result = store_copy_damaged(w->s, lsn, &w->raw);
	w->is_stale = result == STORE_GONE;
	if (result != STORE_DAMAGED)
		return result == STORE_OK;
	number_set_add(&w->damage.bodies, lsn);
	number_set_add(&w->placeholders, lsn);
	if (w->damage.first.kind == FAULT_NONE)
		w->damage.first = *why;
	return true;
}

/* Read entry LSN into W->raw. */
static bool read_backup_entry(struct backup_writer *w, lsn_t lsn, struct fault *why)
{
	enum store_result result;

	buffer_clear(&w->raw);
	result = store_entry_read(w->s, lsn, &w->raw, why);
	if (result == STORE_DAMAGED && w->accepts_damage && !w->has_requested_repairs) {
		repair_journal_from(w, lsn);
		buffer_clear(&w->raw);
		result = store_entry_read(w->s, lsn, &w->raw, why);
	}
	if (result == STORE_DAMAGED && w->accepts_damage)
		return replace_damaged_entry(w, lsn, why);
	if (result != STORE_OK) {
		w->is_stale = result == STORE_GONE;
		return false;
	}
	if (!w->is_adding || is_original(w, lsn))
		return true;
	w->bare = lsn;
	w->is_stale = true;
	return fault_set(why, FAULT_TRANSIENT, "%s: entry %llu is only in a pack", w->s->dir, (unsigned long long)lsn);
}

/* Add entry LSN, in a new segment if the present one is full. */
static bool add_entry(struct backup_writer *w, lsn_t lsn, struct fault *why)
{
	const lsn_t next = w->segment.newest + 1;
	struct entry_header h;
	struct bytes head, body;
	bool ok = true;

	if (!read_backup_entry(w, lsn, why))
		return false;
	(void)entry_header_read(buffer_bytes(&w->raw), &h);
	head = bytes_sub(buffer_bytes(&w->raw), 0, h.head_size);
	body = bytes_from(buffer_bytes(&w->raw), h.head_size);
	if (w->segment.entries > 0 && w->segment.used + head.n + body.n > w->segment_size)
		ok = end_backup_segment(w, w->segment.newest, why) && sparse_begin_in(&w->segment, w->base, next, why);
	w->bytes += ok ? head.n + body.n : 0;
	return ok && sparse_add(&w->segment, lsn, head, body, why);
}

static bool list_bodies(struct kv_txn *t, struct number_set *bodies)
{
	struct index_scan scan;
	lsn_t lsn;

	index_scan_bodies(t, 0, &scan);
	while (index_next_body(&scan, &lsn))
		number_set_add(bodies, lsn);
	return index_scan_end(&scan);
}

static void note_lost_body(struct backup_writer *w, lsn_t body)
{
	number_set_add(&w->damage.bodies, body);
	if (w->damage.first.kind == FAULT_NONE)
		(void)fault_set(&w->damage.first, FAULT_OPERATOR,
		                "%s: some messages are in no pack and not in the journal", w->s->dir);
}

/* The file gets the time of the snapshot, which is the earliest that can be restored. */
static bool write_dated_checkpoint(struct backup_writer *w, const struct checkpoint_head *head, struct fault *why)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, { .tv_sec = w->time } };
	char *path = checkpoint_path(w->base, head->lsn);
	atomic_bool never = false;
	bool ok = checkpoint_file_write(w->base, &w->t, head, &never, why);

	(void)utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW);
	ok = ok && (w->on_file == NULL || w->on_file(w->arg, path, why));
	free(path);
	return ok;
}

bool backup_writer_begin(struct backup_writer *w, struct number_set *bodies, struct fault *why)
{
	struct checkpoint_head head = { 0 };
	char *texts = NULL;
	size_t left = 0;
	bool ok = list_bodies(w->t, bodies) && store_checkpoint_head(w->s, w->t, &head, &texts);

	if (!ok)
		(void)fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", w->s->dir);
	ok = ok && write_dated_checkpoint(w, &head, why) && sparse_begin_in(&w->segment, w->base, 1, why);
	for (size_t i = 0; ok && i < bodies->count; i++) {
		const bool is_lost = store_is_body_lost(w->s, bodies->at[i]);

		if (is_lost && w->accepts_damage)
			note_lost_body(w, bodies->at[i]);
		else if (is_lost || store_journal_has(w->s, bodies->at[i]))
			ok = add_entry(w, bodies->at[i], why);
		else
			bodies->at[left++] = bodies->at[i];
	}
	bodies->count = left;
	ok = ok && end_backup_segment(w, head.lsn, why);
	sparse_drop(&w->segment);
	free(head.epochs);
	free(texts);
	return ok;
}

bool backup_writer_extend(struct backup_writer *w, lsn_t from, lsn_t last, struct fault *why)
{
	bool ok;

	kv_end(&w->t);
	file_close(&w->hold);
	w->is_adding = true;
	ok = sparse_begin_in(&w->segment, w->base, from, why);
	for (lsn_t lsn = from; ok && lsn <= last; lsn++)
		ok = add_entry(w, lsn, why);
	ok = ok && end_backup_segment(w, last, why);
	sparse_drop(&w->segment);
	return ok;
}
