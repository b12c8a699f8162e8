/* ticker.c - one timer serves the deadlines of the core and of the parts. A beacon does not run the parts. */
#include "ticker.h"

#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "core_events.h"
#include "file_watch.h"
#include "links.h"
#include "replica_rest.h"
#include "writer.h"

#define MIN_TICK_MS 2
#define MAX_TICK_MS 50
#define MAX_REST_MS 5000
#define UNWATCHED_REST_MS 250 /* while the files of commands have to be polled */
#define MIN_AWAKE_MS 3000
#define AWAKE_LEASES 3
#define AFTER_COMMITS_MS 1100 /* for work that waits for a pause of a second */

struct ticker {
	struct timer *timer;
	void (*tick)(struct writer *w);
	uint64_t interval_ms;
	uint64_t timer_ms; /* when the timer fires; 0: it is stopped */
	uint64_t last_ms, due_ms;
	uint64_t awake_until_ms;
	lsn_t committed; /* at the last tick */
	uint64_t committed_ms;
	struct file_watch *requests;
	bool is_watching;
};

static void set_ticker_timer(struct writer *w)
{
	struct ticker *t = w->ticker;
	const uint64_t now_ms = clock_mono_ms(), rest_ms = replica_rests_until(w->core);
	uint64_t at_ms;

	if (t->timer_ms != 0)
		writer_timings_note_timer(w, t->timer_ms);
	if (rest_ms == 0)
		t->due_ms = MIN(t->due_ms, now_ms + t->interval_ms);
	at_ms = rest_ms == 0 ? t->due_ms : MIN(t->due_ms, rest_ms);
	if (at_ms != t->timer_ms)
		timer_start(t->timer, at_ms > now_ms ? at_ms - now_ms : 1, 0);
	t->timer_ms = at_ms;
}

void ticker_follow_core(struct writer *w)
{
	if (w->ticker != NULL)
		set_ticker_timer(w);
}

void ticker_due(struct writer *w, uint64_t due_ms)
{
	struct ticker *t = w->ticker;
	uint64_t earliest_ms;

	if (t == NULL)
		return;
	earliest_ms = clock_mono_ms() + t->interval_ms;
	if (MAX(due_ms, earliest_ms) >= t->due_ms)
		return;
	t->due_ms = MAX(due_ms, earliest_ms);
	set_ticker_timer(w);
}

void ticker_soon(struct writer *w)
{
	ticker_due(w, 0);
}

void ticker_stay_awake(struct writer *w)
{
	const uint64_t ms = AWAKE_LEASES * config_number(w->o->config, "lease_ms");

	if (w->ticker != NULL)
		w->ticker->awake_until_ms = clock_mono_ms() + MAX(ms, MIN_AWAKE_MS);
	ticker_soon(w);
}

bool ticker_is_awake(const struct writer *w)
{
	return w->ticker != NULL && clock_mono_ms() < w->ticker->awake_until_ms;
}

/* These periods are usually long. A rest stays within a tenth of each. */
static uint64_t longest_rest_ms(const struct writer *w)
{
	static const char *const periods[] = { "erase_within", "expunge_delay", "digest_interval_s" };
	uint64_t ms = w->ticker->is_watching ? MAX_REST_MS : UNWATCHED_REST_MS;

	for (size_t i = 0; i < sizeof(periods) / sizeof(periods[0]); i++) {
		const uint64_t seconds = config_number(w->o->config, periods[i]);

		if (seconds != 0)
			ms = MIN(ms, seconds * 1000 / 10);
	}
	return ms;
}

static void run_writer_tick(struct writer *w)
{
	struct ticker *t = w->ticker;
	const uint64_t now_ms = t->last_ms = clock_mono_ms();
	const bool has_commits = t->committed != replica_committed(w->core);

	t->committed = replica_committed(w->core);
	if (has_commits)
		t->committed_ms = now_ms;
	if (ticker_is_awake(w) || w->is_stopping || w->partition->is_replacing)
		t->due_ms = now_ms + t->interval_ms;
	else
		t->due_ms = now_ms + longest_rest_ms(w);
	if (now_ms < t->committed_ms + AFTER_COMMITS_MS)
		t->due_ms = MIN(t->due_ms, t->committed_ms + AFTER_COMMITS_MS);
	set_ticker_timer(w);
	t->tick(w); /* which may stop the ticker */
}

void ticker_catch_up(struct writer *w)
{
	if (w->ticker != NULL && clock_mono_ms() >= w->ticker->last_ms + w->ticker->interval_ms &&
	    replica_rests_until(w->core) != 0)
		run_writer_tick(w);
}

static void on_ticker_timer(void *arg)
{
	struct writer *w = arg;
	const bool is_due = w->ticker->due_ms <= w->ticker->timer_ms;

	writer_timings_note_timer(w, w->ticker->timer_ms);
	w->ticker->timer_ms = 0;
	links_note_arriving(w);
	core_event_lsn(w, EVENT_TICK, 0, 0);
	writer_timings_advance(w);
	if (is_due && w->ticker != NULL)
		run_writer_tick(w);
}

/* `roost compact`, `verify` and `undelete` leave their requests in files. The last creates its directory on demand. */
static void watch_request_files(void *arg)
{
	struct writer *w = arg;
	char *undelete = must_printf("%s/undelete", w->partition->dir);

	w->ticker->is_watching = file_watch_add(w->ticker->requests, w->partition->dir, FILE_WATCH_ENTRIES);
	(void)file_watch_add(w->ticker->requests, undelete, FILE_WATCH_ENTRIES);
	free(undelete);
	ticker_stay_awake(w);
}

void ticker_start(struct writer *w, void (*tick)(struct writer *w))
{
	const uint64_t interval_ms = config_number(w->o->config, "lease_ms") / 20;

	w->ticker = must_alloc(sizeof(*w->ticker));
	*w->ticker = (struct ticker){ .timer = timer_new(w->loop, on_ticker_timer, w),
		                      .tick = tick,
		                      .interval_ms = MIN(MAX(interval_ms, MIN_TICK_MS), MAX_TICK_MS),
		                      .due_ms = clock_mono_ms() + 1,
		                      .requests = file_watch_new(w->loop, watch_request_files, w) };
	watch_request_files(w);
	set_ticker_timer(w);
}

void ticker_stop(struct writer *w)
{
	if (w->ticker == NULL)
		return;
	timer_free(&w->ticker->timer);
	file_watch_free(&w->ticker->requests);
	free(w->ticker);
	w->ticker = NULL;
}
