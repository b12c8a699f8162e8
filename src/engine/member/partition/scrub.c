/* scrub.c - the journal is read through, entry by entry, then the packs, extent by extent, and the index, at the rate
 * that verify_rate allows: what nobody reads is found damaged while another member still has it. Each finding is
 * logged, counted, and given to be repaired.
 *
 * The tick gives the pool a piece at a time, of so much as the rate allows for a tenth of a second, and the next when
 * its time has come. A pass begins verify_interval_s after the one before it began, at its end if it takes longer; the
 * first with the member. */
#include "scrub.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "entry_repair.h"
#include "index_check.h"
#include "log.h"
#include "maintenance.h"
#include "pace.h"
#include "pack_repair.h"
#include "store_copy.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "ticker.h"
#include "writer.h"

#define PIECES_PER_S 10
#define PIECE_MIN (64u << 10)
#define BODY_COST 64   /* of comparing a record of the index with the catalog */
#define ENTRY_COST 512 /* beside its bytes */
#define KEEP_BUFFER (1u << 20)
#define NS_PER_MS 1000000u
#define REQUESTED_RATE (64u << 20) /* of a requested pass, if verify_rate is 0 */
#define FOUND_MAX 64
/* Beside two intervals. At the default rate, that allows for partitions of 5 TiB. */
#define OVERDUE_MS (30ull * 86400 * 1000)

enum scrub_phase { SCRUB_JOURNAL, SCRUB_PACKS, SCRUB_INDEX, SCRUB_CATALOG, SCRUB_OVER };

struct scrub {
	/* The pool's while is_running. */
	enum scrub_phase phase;
	lsn_t next, next_body;
	uint64_t pack;
	struct pack_scan scan;
	struct index_check *index; /* until its findings are dealt with */
	uint64_t damaged_pack;     /* of the last piece; 0: none */
	struct buffer raw;
	uint64_t piece; /* bytes of the last piece */
	lsn_t found[FOUND_MAX];
	size_t found_count;

	bool is_running, has_begun, is_requested;
	struct pace pace;
	uint64_t due_ms, began_ms, pass_bytes, pass_found;
	uint64_t not_repaired; /* when the pass began */
	struct scrub_counts counts;
};

static void scrub_entry(struct store *store, struct scrub *s)
{
	const lsn_t lsn = store_next_entry(store, s->next);
	struct fault why;

	if (lsn == 0) {
		s->phase = SCRUB_PACKS;
		s->pack = 0;
		return;
	}
	buffer_clear(&s->raw);
	if (store_entry_read(store, lsn, &s->raw, &why) == STORE_DAMAGED)
		s->found[s->found_count++] = lsn;
	s->piece += s->raw.n + ENTRY_COST;
	s->next = lsn + 1;
}

/* The repair examines the rest of a damaged pack. Summaries are rebuilt one extent at a time. */
static void scrub_extent(struct store *store, struct scrub *s)
{
	struct pack_scan *scan = &s->scan;

	scan->bytes = 0;
	scan->is_damaged = false;
	if (!pack_scan_step(scan)) {
		s->pack = store_next_pack(store, s->pack);
		if (s->pack != 0)
			pack_scan_begin(scan, s->pack);
		else
			s->phase = SCRUB_INDEX;
	}
	s->piece += scan->bytes + ENTRY_COST;
	s->damaged_pack = scan->is_damaged ? s->pack : 0;
	if (s->phase != SCRUB_PACKS || (scan->is_damaged && !store_pack_is_cache(s->pack)))
		pack_scan_fini(scan);
}

static void scrub_index(struct store *store, struct scrub *s, uint64_t budget)
{
	uint64_t bytes;

	if (s->index == NULL)
		s->index = index_check_new(store);
	bytes = index_check_step(s->index, budget);
	s->piece += bytes;
	if (bytes == 0)
		s->phase = SCRUB_CATALOG;
}

static void scrub_catalog(struct store *store, struct scrub *s, uint64_t budget)
{
	struct number_set lost = { 0 };
	struct fault why;
	const bool ok = store_format_level(store) < STORE_LEVEL_PACKS ||
	                ((s->next_body > 1 || store_check_catalog(store, &why)) &&
	                 store_find_lost_bodies(store, &s->next_body, budget / BODY_COST, &lost, &why));

	if (!ok)
		log_event(LOG_ERROR, "driver.pack.unchecked", LOG_FAULT(&why));
	if (lost.count > 0) {
		s->damaged_pack = PACK_OF_LOST_BODIES;
		(void)fault_set(&s->scan.damage, FAULT_OPERATOR, "%s: entry %llu is in no pack and not in the journal",
		                store_dir(store), (unsigned long long)lost.at[0]);
	}
	if (!ok || lost.count > 0 || s->next_body <= 1)
		s->phase = SCRUB_OVER;
	else
		s->piece += budget;
	number_set_fini(&lost);
}

/* On the pool. */
static void read_piece(void *arg)
{
	struct member_partition *p = arg;
	struct scrub *s = p->scrub;
	uint64_t budget = s->pace.rate / PIECES_PER_S > PIECE_MIN ? s->pace.rate / PIECES_PER_S : PIECE_MIN;

	s->piece = s->damaged_pack = 0;
	s->found_count = 0;
	while (s->phase != SCRUB_OVER && s->piece < budget && s->found_count < FOUND_MAX && s->damaged_pack == 0) {
		if (s->phase == SCRUB_JOURNAL)
			scrub_entry(p->store, s);
		else if (s->phase == SCRUB_PACKS)
			scrub_extent(p->store, s);
		else if (s->phase == SCRUB_INDEX)
			scrub_index(p->store, s, budget);
		else
			scrub_catalog(p->store, s, budget);
	}
	if (s->raw.cap > KEEP_BUFFER)
		buffer_fini(&s->raw);
	partition_reader_end(p);
}

static void pass_over(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct scrub *s = p->scrub;
	uint64_t interval_ms = config_number(w->o->config, "verify_interval_s") * 1000;
	const uint64_t gone = entry_repair_counts(p).gone;

	if (s->pass_found == 0 && s->not_repaired > gone)
		entry_repair_count(p, (struct entry_repair_counts){ .gone = s->not_repaired - gone });
	s->counts.passes++;
	s->counts.pass_began_ms = s->began_ms;
	log_event(LOG_INFO, "driver.scrub.passed", LOG_U64("lsn", s->next - 1), LOG_U64("octets", s->pass_bytes),
	          LOG_U64("found", s->pass_found), LOG_NS("dur", (clock_mono_ms() - s->began_ms) * NS_PER_MS));
	s->has_begun = false;
	if (s->due_ms < s->began_ms + interval_ms)
		s->due_ms = s->began_ms + interval_ms;
}

static void report_pack(struct member_partition *p)
{
	struct scrub *s = p->scrub;

	if (s->damaged_pack != PACK_OF_LOST_BODIES && store_pack_is_cache(s->damaged_pack)) {
		log_event(LOG_WARNING, "store.summary.damaged", LOG_FAULT(&s->scan.damage));
		return;
	}
	log_event(LOG_ERROR, "store.pack.damaged", LOG_FAULT(&s->scan.damage));
	pack_repair_request(p, s->damaged_pack);
}

static void piece_done(void *arg)
{
	struct member_partition *p = arg;
	struct writer *w = p->writer;
	struct scrub *s = p->scrub;

	s->is_running = false;
	if (w->is_closed)
		return;
	for (size_t i = 0; i < s->found_count; i++) {
		struct member_repair *repair = must_calloc(1, sizeof(*repair));

		repair->lsn = s->found[i];
		member_repair(w->member, w->number, repair);
	}
	if (s->damaged_pack != 0)
		report_pack(p);
	s->pass_bytes += s->piece;
	s->pass_found += s->found_count + (s->damaged_pack != 0);
	s->counts.bytes += s->piece;
	s->counts.lsn = s->next - 1;
	s->due_ms = clock_mono_ms() + pace_rest_ns(&s->pace, s->piece, clock_mono_ns()) / NS_PER_MS;
	if (s->phase == SCRUB_OVER)
		pass_over(p);
}

/* False: it has to wait for the maintenance thread. */
static bool end_index_check(struct member_partition *p)
{
	struct scrub *s = p->scrub;

	if (index_check_has_damage(s->index)) {
		if (maintenance_is_busy(p))
			return false;
		index_check_set_aside(s->index);
		maintenance_want_checkpoint(p);
	}
	index_check_free(&s->index);
	return true;
}

void scrub_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct scrub *s = p->scrub;
	const uint64_t now = clock_mono_ms(), rate = config_number(w->o->config, "verify_rate");

	if (s->has_begun || s->is_requested || rate != 0)
		ticker_due(w, s->is_requested ? now : s->due_ms);
	if (s->is_running || w->is_stopping || (s->index != NULL && s->phase != SCRUB_INDEX && !end_index_check(p)))
		return;
	if (s->has_begun ? now < s->due_ms : !s->is_requested && (rate == 0 || now < s->due_ms))
		return;
	/* An incomplete snapshot lacks bodies that later entries expunge. */
	if (store_first_complete_lsn(p->store) != 0)
		return;
	if (!s->has_begun) {
		s->has_begun = true;
		s->is_requested = false;
		pace_init(&s->pace, rate != 0 ? rate : REQUESTED_RATE);
		s->phase = SCRUB_JOURNAL;
		s->next = s->next_body = 1;
		s->began_ms = now;
		s->not_repaired = entry_repair_counts(p).not_repaired;
		s->pass_bytes = s->pass_found = 0;
	}
	s->is_running = true;
	partition_reader_begin(p);
	loop_work(w->loop, read_piece, piece_done, p);
}

void scrub_request(struct member_partition *p)
{
	p->scrub->is_requested = true;
	ticker_soon(p->writer);
}

void scrub_recheck_damage(struct member_partition *p)
{
	const struct entry_repair_counts counts = entry_repair_counts(p);

	if (counts.not_repaired > counts.gone)
		scrub_request(p);
}

void scrub_open(struct member_partition *p)
{
	p->scrub = must_calloc(1, sizeof(*p->scrub));
	p->scrub->scan.store = p->store;
	p->scrub->counts.pass_began_ms = clock_mono_ms();
	store_report_damaged_checkpoint(p->store);
}

void scrub_restart(struct member_partition *p)
{
	p->scrub->has_begun = false;
	p->scrub->due_ms = 0;
	pack_scan_fini(&p->scrub->scan);
	index_check_free(&p->scrub->index);
}

void scrub_free(struct member_partition *p)
{
	buffer_fini(&p->scrub->raw);
	pack_scan_fini(&p->scrub->scan);
	index_check_free(&p->scrub->index);
	free(p->scrub);
	p->scrub = NULL;
}

struct scrub_counts scrub_counts(const struct member_partition *p)
{
	return p->scrub->counts;
}

bool scrub_is_overdue(const struct member_partition *p)
{
	const struct config *config = p->writer->o->config;
	const uint64_t age_ms = clock_mono_ms() - p->scrub->counts.pass_began_ms;

	return config_number(config, "verify_rate") > 0 &&
	       age_ms > OVERDUE_MS + 2 * config_number(config, "verify_interval_s") * 1000;
}
