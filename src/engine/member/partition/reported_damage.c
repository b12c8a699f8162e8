/* reported_damage.c - a pool thread reads some of the reported entries. Those that are damaged are repaired, and then
 * the next ones are read. The report is closed when the connected members have been asked for everything. */
#include "reported_damage.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "damage_report.h"
#include "entry_repair.h"
#include "pack_repair.h"
#include "scrub.h"
#include "store_copy.h"
#include "store_damage.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "ticker.h"
#include "writer.h"

#define REPORT_POLL_MS 200
#define CHECKED_ENTRIES 64 /* in one job */

struct reported_damage {
	uint64_t poll_ms;
	bool is_working;

	/* The job's while IS_WORKING. */
	bool has_file, opens_file;
	struct damage_report report;
	size_t next;               /* of its entries */
	struct number_set damaged; /* entries of the journal that the last job has found */
};

void reported_damage_open(struct member_partition *p)
{
	p->reported = must_calloc(1, sizeof(*p->reported));
	p->reported->opens_file = true;
}

void reported_damage_free(struct member_partition *p)
{
	if (p->reported->has_file)
		damage_report_close(p->dir);
	damage_report_fini(&p->reported->report);
	number_set_fini(&p->reported->damaged);
	free(p->reported);
	p->reported = NULL;
}

static void check_reported_entry(struct store *store, struct reported_damage *r, lsn_t lsn)
{
	struct buffer raw = { 0 };
	uint64_t pack;

	if (store_entry_read(store, lsn, &raw, NULL) != STORE_DAMAGED) {
		/* It has been repaired or removed since. */
	} else if (store_next_entry(store, lsn) == lsn) {
		number_set_add(&r->damaged, lsn);
	} else {
		pack = store_pack_of(store, lsn);
		number_set_add(&r->report.packs, pack != 0 ? pack : PACK_OF_LOST_BODIES);
	}
	buffer_fini(&raw);
}

/* On the pool. */
static void check_reported(void *arg)
{
	struct member_partition *p = arg;
	struct reported_damage *r = p->reported;
	struct number_set *entries = &r->report.entries;

	if (r->opens_file)
		damage_report_open(p->dir, &r->report);
	r->has_file = r->has_file || r->opens_file;
	r->opens_file = false;
	number_set_sort(entries);
	number_set_fini(&r->damaged);
	for (size_t n = 0; n < CHECKED_ENTRIES && r->next < entries->count; n++)
		check_reported_entry(p->store, r, entries->at[r->next++]);
	partition_reader_end(p);
}

static void reported_checked(void *arg)
{
	struct member_partition *p = arg;
	struct reported_damage *r = p->reported;

	r->is_working = false;
	if (p->writer->is_closed)
		return;
	for (size_t i = 0; i < r->damaged.count; i++)
		entry_repair_request(p, r->damaged.at[i]);
	for (size_t i = 0; i < r->report.packs.count; i++)
		pack_repair_request(p, r->report.packs.at[i]);
	number_set_fini(&r->report.packs);
	if (r->report.wants_check)
		scrub_request(p);
	r->report.wants_check = false;
}

static bool is_repairing_reported(struct member_partition *p)
{
	const struct reported_damage *r = p->reported;

	for (size_t i = 0; i < r->damaged.count; i++) {
		if (entry_repair_is_asking(p, r->damaged.at[i]))
			return true;
	}
	return false;
}

/* Returns whether there is a new report. */
static bool take_next_report(struct member_partition *p)
{
	struct reported_damage *r = p->reported;
	struct number_set unrepaired = { 0 };

	if (r->has_file && pack_repair_is_exhausted(p, &unrepaired)) {
		damage_report_close(p->dir);
		r->has_file = false;
	}
	number_set_fini(&unrepaired);
	number_set_fini(&r->report.entries);
	r->next = 0;
	store_take_suspects(p->store, &r->report.entries);
	if (clock_mono_ms() >= r->poll_ms) {
		r->poll_ms = clock_mono_ms() + REPORT_POLL_MS;
		r->opens_file = r->opens_file || damage_report_exists(p->dir);
	}
	return r->opens_file || r->report.entries.count > 0;
}

/* An incomplete snapshot lacks bodies that later entries expunge. */
void reported_damage_tick(struct member_partition *p)
{
	struct reported_damage *r = p->reported;

	if (r->is_working || r->has_file || r->next < r->report.entries.count)
		ticker_soon(p->writer);
	if (r->is_working || p->writer->is_stopping || store_first_complete_lsn(p->store) != 0 ||
	    is_repairing_reported(p) || (r->next == r->report.entries.count && !take_next_report(p)))
		return;
	r->is_working = true;
	partition_reader_begin(p);
	loop_work(p->writer->loop, check_reported, reported_checked, p);
}

bool reported_damage_is_busy(struct member_partition *p)
{
	reported_damage_tick(p);
	return p->reported->is_working || is_repairing_reported(p);
}
