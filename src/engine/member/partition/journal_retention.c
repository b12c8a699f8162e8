/* journal_retention.c - keeps as much of the journal as its readers need. A key that is set applies as it is, and the
 * default of one that is not set is the upper limit. */
#include "journal_retention.h"

#include <sys/param.h>

#include "clock.h"
#include "member_partition.h"
#include "store_compact.h"
#include "store_copy.h"
#include "store_turn.h"
#include "ticker.h"
#include "writer.h"

#define MIN_KEPT_BYTES (8u << 20)
#define MAIL_PER_KEPT_BYTE 16
#define JOURNAL_PER_CHECKPOINT_BYTE 4 /* so that frequent checkpoints add at most a quarter to the journal's writes */
#define BURST_BYTES_PER_S (1u << 20)
#define BURST_SAMPLE_MS 200
#define BURST_PAUSE_MS 2000 /* a shorter pause does not end a burst */
/* Outside a burst, less than MIN_KEPT_BYTES arrive in this time, so a new mark is seen before its entries are old. */
#define RETENTION_MEASURE_MS 5000

static void sample_journal_growth(struct journal_retention *r, struct member_partition *p, uint64_t now_ms)
{
	const uint64_t flushed = store_flushed_bytes(p->store);
	/* The count begins again when a snapshot replaces the journal. */
	const uint64_t grown = flushed - MIN(r->sampled_bytes, flushed);
	const bool was_in_burst = r->is_in_burst;

	if (grown * 1000 / (now_ms - r->sampled_ms) >= BURST_BYTES_PER_S)
		r->burst_end_ms = now_ms + BURST_PAUSE_MS;
	r->is_in_burst = now_ms < r->burst_end_ms;
	r->sampled_ms = now_ms;
	r->sampled_bytes = flushed;
	if (was_in_burst && !r->is_in_burst)
		r->measure_ms = 0;
}

static void measure_for_retention(struct journal_retention *r, struct member_partition *p)
{
	struct store_pack_stats stats;

	store_pack_stats(p->store, &stats);
	r->packed_bytes = stats.pack_bytes;
	r->mail_bytes = stats.pack_bytes + stats.unpacked_bytes;
	r->marks = backup_marks_read(p->dir, store_first_lsn(p->store));
}

void retention_tick(struct journal_retention *r, struct member_partition *p, bool is_disk_low)
{
	const uint64_t now_ms = clock_mono_ms();

	if (now_ms >= r->sampled_ms + BURST_SAMPLE_MS)
		sample_journal_growth(r, p, now_ms);
	if (r->is_in_burst)
		ticker_due(p->writer, r->sampled_ms + BURST_SAMPLE_MS);
	if (now_ms >= r->measure_ms) {
		r->measure_ms = now_ms + RETENTION_MEASURE_MS;
		measure_for_retention(r, p);
	}
	store_fit_segments(p->store, is_disk_low ? 0 : r->mail_bytes);
}

/* A member outside the in-sync set will need the entries that it misses. After a fork it needs an old checkpoint. */
static bool may_keep_less(const struct writer *w)
{
	const member_set_t all = ((member_set_t)1 << w->count) - 1;

	return !config_is_set(w->o->config, "journal_keep") && replica_in_sync(w->core) == all;
}

/* This is for readers that are not known, such as a member whose disk was set back. */
static uint64_t least_kept_bytes(const struct journal_retention *r)
{
	return MAX(r->mail_bytes / MAIL_PER_KEPT_BYTE, MIN_KEPT_BYTES);
}

/* The bytes that a backup needs to continue after entry LAST, or 0 if they exceed LIMIT. */
static uint64_t bytes_for_backup(const struct member_partition *p, lsn_t last, uint64_t limit)
{
	const uint64_t bytes = last != 0 ? store_journal_bytes_from(p->store, last) : 0;

	return bytes <= limit ? bytes : 0;
}

uint64_t retention_keep(const struct journal_retention *r, const struct member_partition *p)
{
	const uint64_t limit = config_number(p->writer->o->config, "journal_keep");
	uint64_t for_directory, for_repository;

	/* Packing during a burst would slow it down, and write small extents that have to be merged again. */
	if (!may_keep_less(p->writer) || r->is_in_burst)
		return limit;
	for_directory = bytes_for_backup(p, r->marks.directory, limit);
	/* A repository has no states between its runs, and beyond this size a full backup is the smaller upload. */
	for_repository = bytes_for_backup(p, r->marks.repository, MIN(r->packed_bytes, limit));
	return MAX(MIN(least_kept_bytes(r), limit), MAX(for_directory, for_repository));
}

/* Each checkpoint has the complete index. At a fixed distance, the writes for one new message would grow with the
 * partition. */
uint64_t retention_checkpoint_distance(const struct journal_retention *r, const struct member_partition *p)
{
	const struct config *config = p->writer->o->config;
	const uint64_t newest = store_checkpoint_bytes(p->store);
	uint64_t distance = config_number(config, "journal_checkpoint");

	if (config_is_set(config, "journal_checkpoint"))
		return distance;
	/* The journal stays from the older of two checkpoints on. */
	if (may_keep_less(p->writer))
		distance = MIN(distance, MAX(least_kept_bytes(r) / 2, JOURNAL_PER_CHECKPOINT_BYTE * newest));
	return MAX(distance, newest);
}
