/* keyword_sweep.c - a pool thread takes a census of one mailbox at a time, in steps. If that finds unused keywords, the
 * writer completes it and frees them.
 *
 * A daily round visits all mailboxes. One that is close to a limit is visited soon after its keywords have changed. */
#include "keyword_sweep.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "keyword_census.h"
#include "store_view.h"
#include "ticker.h"
#include "view_others.h"
#include "writer.h"

#define FIRST_ROUND_MS (10 * 60 * 1000) /* after the start */
#define ROUND_INTERVAL_MS (24 * 60 * 60 * 1000)
#define CROWDED_INTERVAL_MS 2000
#define SWEEP_STEP_MS 100
#define ROUND_STEP 2000   /* records */
#define MAILBOX_RECORDS 8 /* what a mailbox counts in a step */
#define MAX_SWEEP_FAILURES 5

struct keyword_walker {
	mailbox_id_t mailbox; /* whose census is being taken; 0: none */
	epoch_t epoch;
	struct keyword_census census;
	bool is_ready; /* for the writer */
	unsigned failures;
};

struct keyword_sweep {
	/* The pool's or the writer's while is_busy. */
	struct keyword_walker round, crowded;
	mailbox_id_t visited; /* the last one of this round */
	mailbox_id_t wanted;  /* a crowded one that has no census yet */
	bool is_in_round;
	struct intent intent;
	struct member_request request;
	struct arena arena;

	bool is_busy;
	uint64_t step_ms, round_ms, crowded_ms; /* not before */
};

/* ---- on a pool thread ---- */

static void end_walker(struct keyword_walker *k)
{
	keyword_census_end(&k->census);
	*k = (struct keyword_walker){ 0 };
}

static void begin_walker(struct keyword_walker *k, struct store_view *v, mailbox_id_t id)
{
	struct mailbox m;
	struct fault why;

	if (store_view_mailbox_by_id(v, id, &m, &why) != STORE_OK || !keyword_census_is_possible(&m))
		return;
	k->mailbox = id;
	k->epoch = store_view_epoch(v);
	keyword_census_begin(&m, &k->census);
}

static void advance_walker(struct keyword_walker *k, struct store_view *v, size_t *budget)
{
	struct mailbox m;
	struct fault why;

	if (store_view_mailbox_by_id(v, k->mailbox, &m, &why) != STORE_OK) {
		end_walker(k);
		return;
	}
	if (store_view_epoch(v) != k->epoch) {
		k->epoch = store_view_epoch(v);
		keyword_census_end(&k->census);
		keyword_census_begin(&m, &k->census);
	}
	k->is_ready = keyword_census_step(&k->census, store_view_txn(v), &m, budget);
	/* A census that stops early has met a damaged record. */
	if (keyword_census_has_all(&k->census, &m) || (!k->is_ready && *budget > 0))
		end_walker(k);
}

static void advance_round(struct keyword_sweep *s, struct store_view *v)
{
	size_t budget = ROUND_STEP;

	while (s->is_in_round && !s->round.is_ready && budget > MAILBOX_RECORDS) {
		budget -= MAILBOX_RECORDS;
		if (s->round.mailbox == 0) {
			s->visited = store_view_next_mailbox(v, s->visited);
			s->is_in_round = s->visited != 0;
			begin_walker(&s->round, v, s->visited);
		}
		if (s->round.mailbox != 0)
			advance_walker(&s->round, v, &budget);
	}
}

static void take_census_step(void *arg)
{
	struct member_partition *p = arg;
	struct keyword_sweep *s = p->keywords;
	size_t budget = KEYWORD_CENSUS_STEP;
	struct fault why;
	struct store_view *v = store_view_open(p->store, &why);

	if (v != NULL && s->wanted != 0)
		begin_walker(&s->crowded, v, s->wanted);
	s->wanted = 0;
	if (v != NULL && s->crowded.mailbox != 0)
		advance_walker(&s->crowded, v, &budget);
	if (v != NULL)
		advance_round(s, v);
	store_view_close(&v);
	partition_reader_end(p);
}

/* ---- on the writer loop ---- */

static void sweep_step_done(void *arg)
{
	struct keyword_sweep *s = ((struct member_partition *)arg)->keywords;

	s->is_busy = false;
	s->step_ms = clock_mono_ms() + SWEEP_STEP_MS;
}

static struct keyword_walker *ready_walker(struct keyword_sweep *s)
{
	return s->crowded.is_ready ? &s->crowded : &s->round;
}

static void keywords_freed(void *arg)
{
	struct keyword_sweep *s = ((struct member_partition *)arg)->keywords;
	struct keyword_walker *k = ready_walker(s);

	if (s->request.answer.result != STORE_OK && ++k->failures < MAX_SWEEP_FAILURES)
		k->is_ready = false;
	else
		end_walker(k);
	arena_fini(&s->arena);
	sweep_step_done(arg);
}

static void submit_free_keywords(struct member_partition *p, struct keyword_sweep *s)
{
	struct keyword_walker *k = ready_walker(s);

	s->intent = (struct intent){ .op = INTENT_FREE_KEYWORDS,
		                     .free_keywords = { k->mailbox, k->epoch, &k->census, 0 } };
	s->is_busy = true;
	s->request =
		(struct member_request){ .intent = &s->intent, .arena = &s->arena, .done = keywords_freed, .arg = p };
	writer_submit(p->writer, &s->request);
}

static void plan_sweep(struct member_partition *p, struct keyword_sweep *s, uint64_t now)
{
	if (s->crowded.mailbox == 0 && now >= s->crowded_ms)
		s->wanted = store_take_crowded_mailbox(p->store);
	if (s->crowded.mailbox != 0 || s->wanted != 0)
		s->crowded_ms = now + CROWDED_INTERVAL_MS;
	if (!s->is_in_round && now >= s->round_ms) {
		s->is_in_round = true;
		s->round_ms = now + ROUND_INTERVAL_MS;
	}
}

void keyword_sweep_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	struct keyword_sweep *s = p->keywords;
	const uint64_t now = clock_mono_ms();

	if (writer_may_serve(w) && (s->is_busy || s->is_in_round || now < s->crowded_ms))
		ticker_due(w, s->step_ms);
	/* A replica skips the rounds that fall due, so that none begins just because it takes over. */
	if (now >= s->round_ms && replica_role(w->core) == REPLICA_FOLLOWER)
		s->round_ms = now + ROUND_INTERVAL_MS;
	if (s->is_busy || now < s->step_ms || w->is_stopping || !writer_may_serve(w) ||
	    store_format_level(p->store) < STORE_LEVEL_KEYWORD_SETS)
		return;
	if (s->crowded.is_ready || s->round.is_ready) {
		submit_free_keywords(p, s);
		return;
	}
	plan_sweep(p, s, now);
	if (s->wanted == 0 && s->crowded.mailbox == 0 && !s->is_in_round)
		return;
	s->is_busy = true;
	partition_reader_begin(p);
	loop_work(w->loop, take_census_step, sweep_step_done, p);
}

void keyword_sweep_open(struct member_partition *p)
{
	p->keywords = must_calloc(1, sizeof(*p->keywords));
	p->keywords->round_ms = clock_mono_ms() + FIRST_ROUND_MS;
}

void keyword_sweep_free(struct member_partition *p)
{
	end_walker(&p->keywords->round);
	end_walker(&p->keywords->crowded);
	arena_fini(&p->keywords->arena);
	free(p->keywords);
	p->keywords = NULL;
}
