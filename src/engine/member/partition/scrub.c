/* scrub.c - the journal is read through, entry by entry, at the rate that verify_rate allows: what nobody reads
 * is found damaged while another member still has it. Each finding is logged, counted, and given to be repaired.
 *
 * The tick gives the pool a piece at a time, of so much as the rate allows for a tenth of a second, and the next when
 * its time has come. A pass begins verify_interval_s after the one before it began, at its end if it takes longer; the
 * first with the member. */
#include "scrub.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "pace.h"
#include "store_repair.h"
#include "writer.h"

#define PIECES_PER_S 10
#define PIECE_MIN (64u << 10)
#define PIECE_ENTRIES 100000 /* most are gone where there are so many */
#define ENTRY_COST 512       /* beside its bytes */
#define KEEP_BUFFER (1u << 20)
#define NS_PER_MS 1000000u
#define FOUND_MAX 64

struct scrub {
	/* The pool's while is_running. */
	lsn_t next;
	struct buffer raw;
	uint64_t piece; /* bytes of the last piece */
	lsn_t found[FOUND_MAX];
	size_t found_count;
	bool is_over; /* the pass */

	bool is_running;
	struct pace pace;
	uint64_t due_ms, began_ms, pass_bytes, pass_found;
	struct scrub_counts counts;
};

/* On the pool. */
static void read_piece(void *arg)
{
	struct member_partition *p = arg;
	struct scrub *s = p->scrub;
	uint64_t budget = s->pace.rate / PIECES_PER_S > PIECE_MIN ? s->pace.rate / PIECES_PER_S : PIECE_MIN;
	lsn_t last = store_applied_lsn(p->store);
	struct fault why;

	s->piece = 0;
	s->found_count = 0;
	s->is_over = s->next > last;
	for (size_t i = 0; i < PIECE_ENTRIES && s->piece < budget && s->found_count < FOUND_MAX && !s->is_over; i++) {
		enum store_result result;

		buffer_clear(&s->raw);
		result = store_entry_read(p->store, s->next, &s->raw, &why);
		if (result == STORE_DAMAGED)
			s->found[s->found_count++] = s->next;
		if (result != STORE_GONE)
			s->piece += s->raw.n + ENTRY_COST;
		s->is_over = s->next++ >= last;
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

	s->counts.passes++;
	log_event(LOG_INFO, "driver.scrub.passed", LOG_U64("lsn", s->next - 1), LOG_U64("octets", s->pass_bytes),
	          LOG_U64("found", s->pass_found), LOG_NS("dur", (clock_mono_ms() - s->began_ms) * NS_PER_MS));
	s->next = 1;
	if (s->due_ms < s->began_ms + interval_ms)
		s->due_ms = s->began_ms + interval_ms;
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
	s->pass_bytes += s->piece;
	s->pass_found += s->found_count;
	s->counts.bytes += s->piece;
	s->counts.lsn = s->next - 1;
	s->due_ms = clock_mono_ms() + pace_rest_ns(&s->pace, s->piece, clock_mono_ns()) / NS_PER_MS;
	if (s->is_over)
		pass_over(p);
}

void scrub_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct scrub *s = p->scrub;
	uint64_t now = clock_mono_ms();

	if (s->is_running || w->is_stopping || s->pace.rate == 0 || now < s->due_ms)
		return;
	if (s->next == 1) {
		s->began_ms = now;
		s->pass_bytes = s->pass_found = 0;
	}
	s->is_running = true;
	partition_reader_begin(p);
	loop_work(w->loop, read_piece, piece_done, p);
}

void scrub_open(struct member_partition *p)
{
	p->scrub = must_calloc(1, sizeof(*p->scrub));
	p->scrub->next = 1;
	pace_init(&p->scrub->pace, config_number(p->writer->o->config, "verify_rate"));
}

void scrub_free(struct member_partition *p)
{
	buffer_fini(&p->scrub->raw);
	free(p->scrub);
	p->scrub = NULL;
}

struct scrub_counts scrub_counts(const struct member_partition *p)
{
	return p->scrub->counts;
}
