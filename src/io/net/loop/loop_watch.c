/* loop_watch.c - each loop is sent a message, and the next one when it has been taken. Looks without an answer are
 * counted, not time, so that a process that was frozen as a whole finds its loops well. A thread that waits for a disk
 * uses no processor time, which tells it from a busy one. */
#include "loop_watch.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "loop_beat.h"
#include "loop_private.h"
#include "pool.h"

#define LOOKS 10
#define RELAXED_LOOKS (LOOKS / 2) /* that one look replaces */
#define BUSY_PERCENT 1            /* of the time between two looks; low, as the machine may be overloaded */
#define LAG_MS 200

struct watched {
	atomic_bool is_taken;
	uint64_t sent_ms, taken_ms; /* the loop sets the second before IS_TAKEN */
	unsigned looks;             /* since it was sent or the thread was last busy */
	uint64_t cpu_ns;            /* the thread's processor time at the last look */
	uint64_t spent_ns;          /* of it since the message was sent */
};

struct loop_watch {
	const struct loops *loops;
	struct watched *of;
	struct timer *timer;
	uint64_t look_ms;
	unsigned pool_looks; /* in a row that have found a hung pool */
	bool is_relaxed;
	const struct loop_watch_events *events;
	void *arg;
};

static void take(void *arg)
{
	struct watched *l = arg;

	l->taken_ms = clock_mono_ms();
	atomic_store(&l->is_taken, true);
}

/* The processor time that THREAD has used since the last look. */
static uint64_t take_cpu_ns(struct watched *l, pthread_t thread)
{
	const uint64_t before = l->cpu_ns;
	struct timespec now;
	clockid_t clock;

	if (pthread_getcpuclockid(thread, &clock) == 0 && clock_gettime(clock, &now) == 0)
		l->cpu_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
	return l->cpu_ns - before;
}

/* The first look does not count, because the process may have been frozen until now. */
static void look_at_pools(struct loop_watch *w)
{
	const char *name = pool_find_hung();

	if (name == NULL)
		w->pool_looks = 0;
	else if (w->pool_looks++ % LOOKS == 1)
		w->events->pool_hangs(w->arg, name);
}

static void look(void *arg)
{
	struct loop_watch *w = arg;
	bool hangs = false, lags = false, have_answered = true;

	for (size_t i = 0; i < w->loops->count; i++) {
		struct watched *l = &w->of[i];
		const pthread_t thread = loop_thread(w->loops->at[i]);
		const uint64_t used_ns = take_cpu_ns(l, thread);

		if (atomic_exchange(&l->is_taken, false)) {
			lags |= l->taken_ms >= l->sent_ms + LAG_MS;
			l->sent_ms = clock_mono_ms();
			l->looks = 0;
			l->spent_ns = 0;
			loop_post(w->loops->at[i], take, l);
			continue;
		}
		have_answered = false;
		if (used_ns * 100 >= w->look_ms * 1000000 * BUSY_PERCENT) {
			l->looks = 0;
			l->spent_ns += used_ns;
		} else if (w->is_relaxed) {
			l->looks = RELAXED_LOOKS;
		} else if (++l->looks % LOOKS == 0) {
			hangs = true;
		}
		if (l->spent_ns >= w->events->spin_ms * 1000000) {
			l->spent_ns = 0;
			if (w->events->spins(w->arg))
				(void)pthread_kill(thread, SIGABRT);
		}
	}
	w->is_relaxed = have_answered && w->events->may_be_late != NULL && w->events->may_be_late(w->arg);
	if (w->timer != NULL && w->is_relaxed)
		timer_start_on_beat(w->timer, loop_current(), RELAXED_LOOKS * w->look_ms);
	else if (w->timer != NULL)
		timer_start(w->timer, w->look_ms, 0);
	if (lags && w->events->lags != NULL)
		w->events->lags(w->arg);
	if (hangs)
		w->events->hangs(w->arg);
	if (w->events->pool_hangs != NULL)
		look_at_pools(w);
}

struct loop_watch *loop_watch_new(struct loop *home, const struct loops *loops, uint64_t patience_ms,
                                  const struct loop_watch_events *events, void *arg)
{
	struct loop_watch *w = must_calloc(1, sizeof(*w));

	w->loops = loops;
	w->of = must_calloc(loops->count, sizeof(*w->of));
	for (size_t i = 0; i < loops->count; i++)
		atomic_store(&w->of[i].is_taken, true);
	w->look_ms = patience_ms / LOOKS;
	w->events = events;
	w->arg = arg;
	w->timer = timer_new(home, look, w);
	timer_start(w->timer, w->look_ms, 0);
	return w;
}

void loop_watch_stop(struct loop_watch *w)
{
	timer_free(&w->timer);
}

void loop_watch_free(struct loop_watch **w)
{
	if (*w == NULL)
		return;
	free((*w)->of);
	free(*w);
	*w = NULL;
}
