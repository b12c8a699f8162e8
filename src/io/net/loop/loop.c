/* loop.c - a libuv loop with a mailbox. Order of a turn: messages and sockets, then (in uv_prepare, just before the
 * loop would sleep) steps of long work, connections that asked for their input again, timers, then one flush of each
 * connection with output.
 *
 * libuv reports a timer without looking at the sockets first, so after a stall a time-out would overtake the answer
 * that had arrived in time. An expired timer therefore waits for one more poll. */
#include "loop.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "cpu_time.h"
#include "deflater.h"
#include "liveness.h"
#include "loop_memory.h"
#include "loop_private.h"
#include "loop_step.h"
#include "thread.h"

#define POOL_THREAD_NAME "work-pool"
#define OTHER_WORK_PER_STEP_TIME 2 /* so steps get a third of a long turn */

struct post {
	loop_fn *fn;
	void *arg;
};

struct signal_watch {
	uv_signal_t uv;
	struct signal_watch *next;
	loop_fn *fn;
	void *arg;
};

struct loop {
	uv_loop_t uv;
	/* An eventfd that is written to when there are posts. Not a uv_async_t: with that a loop spins until the thread
	 * that woke it has returned from the call, which takes long if the loop has taken that thread's core. */
	int bell;
	uv_poll_t bell_watch;
	atomic_uint ringing; /* threads that are about to write to BELL */
	uv_prepare_t prepare;
	uv_idle_t idle; /* active while a list below is not empty, so that the loop does not sleep */
	pthread_t thread;
	bool has_thread;
	bool is_stopping; /* loop's thread only */
	char name[16];
	size_t holds;
	struct fair_queue steps;
	uint64_t steps_left_cpu_ns; /* the thread's processor time when the last turn left steps waiting; 0: it left
	                               none */
	struct list dirty;
	struct list kicked;
	struct list expired;   /* timers that wait for the next poll */
	struct list polled;    /* timers that fire after it */
	struct list looked_at; /* what LOOK is called with when the timer fires */
	uv_timer_t looker;
	void (*look)(struct list *m);
	void (*flush)(struct list *m);
	void (*kick)(struct list *m);
	struct signal_watch *signals;
	uint8_t *scratch;
	unsigned scratch_releases;
	struct deflater *deflater; /* NULL until a connection is compressed */

	pthread_mutex_t lock; /* guards the rest */
	struct post *posts;
	size_t post_count, post_cap;
	bool is_ended;
};

struct notice_post {
	struct timer *timer;
	loop_fn *fn;
	void *arg;
};

struct work {
	uv_work_t uv;
	loop_fn *fn, *done;
	void *arg;
};

static thread_local struct loop *current;
static atomic_uint wanted_scratch_releases;

uv_loop_t *loop_uv(struct loop *l)
{
	return &l->uv;
}

pthread_t loop_thread(const struct loop *l)
{
	return l->thread;
}

uint8_t *loop_scratch(struct loop *l)
{
	return l->scratch;
}

struct deflater *loop_deflater(struct loop *l)
{
	if (l->deflater == NULL)
		l->deflater = deflater_new();
	return l->deflater;
}

struct list *loop_dirty(struct loop *l)
{
	return &l->dirty;
}

struct list *loop_kicked(struct loop *l)
{
	return &l->kicked;
}

static void on_idle(uv_idle_t *idle)
{
	(void)idle;
}

void loop_wake(struct loop *l)
{
	if (!uv_is_active((uv_handle_t *)&l->idle) && !uv_is_closing((uv_handle_t *)&l->idle))
		(void)uv_idle_start(&l->idle, on_idle);
}

void loop_set_turn(struct loop *l, void (*flush)(struct list *m), void (*kick)(struct list *m))
{
	l->flush = flush;
	l->kick = kick;
}

static void on_look(uv_timer_t *timer)
{
	struct loop *l = timer->data;
	struct list now;
	struct list *m;

	list_init(&now);
	while ((m = list_shift(&l->looked_at)) != NULL)
		list_push(&now, m);
	while ((m = list_shift(&now)) != NULL)
		l->look(m);
}

void loop_look_at(struct loop *l, struct list *m, void (*look)(struct list *m))
{
	l->look = look;
	list_push(&l->looked_at, m);
	if (!uv_is_active((uv_handle_t *)&l->looker))
		(void)uv_timer_start(&l->looker, on_look, LOOP_LOOK_MS, 0);
}

struct loop *loop_current(void)
{
	return current;
}

uint64_t loop_now_ms(struct loop *l)
{
	return uv_now(&l->uv);
}

static void run_posts(struct loop *l)
{
	struct post *posts;
	size_t count;

	(void)pthread_mutex_lock(&l->lock);
	posts = l->posts;
	count = l->post_count;
	l->posts = NULL;
	l->post_count = l->post_cap = 0;
	(void)pthread_mutex_unlock(&l->lock);
	for (size_t i = 0; i < count; i++)
		posts[i].fn(posts[i].arg);
	free(posts);
}

static void on_bell(uv_poll_t *watch, int status, int events)
{
	struct loop *l = watch->data;
	eventfd_t count;

	(void)status;
	(void)events;
	(void)eventfd_read(l->bell, &count);
	run_posts(l);
}

void loop_step_queue(struct loop *l, struct loop_step *step, const char *user, loop_fn *fn, void *arg)
{
	if (loop_step_is_queued(step))
		return;
	*step = (struct loop_step){ .loop = l, .fn = fn, .arg = arg };
	fair_queue_push(&l->steps, fair_key(bytes_of(user)), &step->item);
	loop_wake(l);
}

bool loop_step_is_queued(const struct loop_step *step)
{
	return step->item.owner != NULL;
}

void loop_step_cancel(struct loop_step *step)
{
	if (loop_step_is_queued(step))
		fair_queue_remove(&step->loop->steps, &step->item);
}

/* The thread's processor time up to which this turn owes the steps; 0: it owes them only a slice. It is not the time of
 * the clock, because short commands would then wait for long after a stall. */
static uint64_t end_of_steps_share(const struct loop *l)
{
	uint64_t now_ns;

	if (l->steps_left_cpu_ns == 0)
		return 0;
	now_ns = cpu_time_of_thread_ns();
	return now_ns + (now_ns - l->steps_left_cpu_ns) / OTHER_WORK_PER_STEP_TIME;
}

static void run_steps(struct loop *l)
{
	const uint64_t began = clock_mono_ns(), slice_end = began + loop_slice_ns();
	const uint64_t share_end = end_of_steps_share(l);
	struct fair_item *item;

	while ((item = fair_queue_take(&l->steps)) != NULL) {
		const struct loop_step *step = LIST_OBJECT(item, struct loop_step, item);

		fair_queue_remove(&l->steps, item);
		step->fn(step->arg);
		if (clock_mono_ns() < slice_end)
			continue;
		if (share_end == 0 || cpu_time_of_thread_ns() >= share_end)
			break;
	}
	loop_slice_spent(clock_mono_ns() - began);
	l->steps_left_cpu_ns = fair_queue_is_ready(&l->steps) ? cpu_time_of_thread_ns() : 0;
}

static void fire_timers(struct loop *l)
{
	struct list *m;

	while ((m = list_shift(&l->polled)) != NULL) {
		const struct timer *t = LIST_OBJECT(m, struct timer, expired);

		t->fn(t->uv.data);
	}
}

static bool has_queued_events(struct loop *l)
{
	return !list_is_empty(&l->kicked) || !list_is_empty(&l->dirty) || !list_is_empty(&l->expired) ||
	       !list_is_empty(&l->polled) || fair_queue_is_ready(&l->steps);
}

void loop_release_memory(void)
{
	wanted_scratch_releases++;
}

/* The first and the last page may be shared with other blocks. */
static void release_scratch(struct loop *l)
{
	const size_t page = (size_t)sysconf(_SC_PAGESIZE);

	l->scratch_releases = wanted_scratch_releases;
	(void)madvise(l->scratch + page - (uintptr_t)l->scratch % page, LOOP_SCRATCH_SIZE - page, MADV_DONTNEED);
}

static void on_prepare(uv_prepare_t *prepare)
{
	struct loop *l = prepare->data;
	struct list now;
	struct list *m;

	if (fair_queue_is_ready(&l->steps))
		run_steps(l);
	else
		l->steps_left_cpu_ns = 0; /* they may have been cancelled */
	list_init(&now);
	while ((m = list_shift(&l->kicked)) != NULL)
		list_push(&now, m);
	while ((m = list_shift(&now)) != NULL)
		l->kick(m);
	fire_timers(l);
	do {
		while ((m = list_shift(&l->dirty)) != NULL)
			list_push(&now, m);
		while ((m = list_shift(&now)) != NULL)
			l->flush(m);
		/* What a flush has made dirty again waits for the next turn: a list that its reader takes as fast as it
		 * is written would keep all others waiting. A stopping loop may have no other turn. */
	} while (l->is_stopping && !list_is_empty(&l->dirty));
	while ((m = list_shift(&l->expired)) != NULL)
		list_push(&l->polled, m);
	if (!has_queued_events(l))
		(void)uv_idle_stop(&l->idle);
	if (l->scratch_releases != wanted_scratch_releases)
		release_scratch(l);
}

struct loop *loop_new(struct fault *why)
{
	struct loop *l = must_calloc(1, sizeof(*l));
	int rc;

	l->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	rc = l->bell < 0 ? uv_translate_sys_error(errno) : uv_loop_init(&l->uv);
	if (rc != 0) {
		(void)fault_set(why, FAULT_OPERATOR, "event loop: %s", uv_strerror(rc));
		if (l->bell >= 0)
			(void)close(l->bell);
		free(l);
		return NULL;
	}
	(void)signal(SIGPIPE, SIG_IGN);
	fair_queue_init(&l->steps, SIZE_MAX);
	list_init(&l->dirty);
	list_init(&l->kicked);
	list_init(&l->expired);
	list_init(&l->polled);
	list_init(&l->looked_at);
	(void)pthread_mutex_init(&l->lock, NULL);
	l->scratch = must_alloc(LOOP_SCRATCH_SIZE);
	rc = uv_poll_init(&l->uv, &l->bell_watch, l->bell);
	assert(rc == 0);
	(void)uv_prepare_init(&l->uv, &l->prepare);
	(void)uv_idle_init(&l->uv, &l->idle);
	(void)uv_timer_init(&l->uv, &l->looker);
	uv_unref((uv_handle_t *)&l->looker);
	l->bell_watch.data = l->prepare.data = l->looker.data = l;
	(void)uv_poll_start(&l->bell_watch, UV_READABLE, on_bell);
	(void)uv_prepare_start(&l->prepare, on_prepare);
	return l;
}

static bool end_unless_posted(struct loop *l)
{
	bool is_ended;

	(void)pthread_mutex_lock(&l->lock);
	is_ended = l->is_ended = l->post_count == 0;
	(void)pthread_mutex_unlock(&l->lock);
	return is_ended;
}

void loop_run(struct loop *l)
{
	struct loop *before = current;

	current = l;
	(void)uv_run(&l->uv, UV_RUN_DEFAULT);
	while (!end_unless_posted(l)) {
		run_posts(l);
		(void)uv_run(&l->uv, UV_RUN_DEFAULT);
	}
	current = before;
}

static void answer_nudge(void *arg)
{
	liveness_note();
}

static void nudge_loop(void *arg)
{
	loop_post(arg, answer_nudge, NULL);
}

static void *thread_main(void *arg)
{
	struct loop *l = arg;

	liveness_watch(l->name, nudge_loop, l);
	loop_run(l);
	liveness_unwatch();
	return NULL;
}

struct loop *loop_start(const char *name, struct fault *why)
{
	struct loop *l = loop_new(why);

	if (l == NULL)
		return NULL;
	for (size_t i = 0; name[i] != '\0' && i + 1 < sizeof(l->name); i++)
		l->name[i] = name[i];
	if (!thread_start(&l->thread, l->name, thread_main, l, why)) {
		loop_stop(l);
		loop_run(l);
		loop_join(&l);
		return NULL;
	}
	l->has_thread = true;
	return l;
}

static void free_signal(uv_handle_t *h)
{
	free(LIST_OBJECT(h, struct signal_watch, uv));
}

static void stop_here(void *arg)
{
	struct loop *l = arg;

	if (l->is_stopping)
		return;
	l->is_stopping = true;
	while (l->signals != NULL) {
		struct signal_watch *s = l->signals;

		l->signals = s->next;
		uv_close((uv_handle_t *)&s->uv, free_signal);
	}
	/* The mailbox and the flush at each turn's end serve what is still closing: they no longer keep the loop alive.
	 */
	if (l->holds == 0)
		uv_unref((uv_handle_t *)&l->bell_watch);
	uv_unref((uv_handle_t *)&l->prepare);
}

void loop_hold(struct loop *l)
{
	l->holds++;
	uv_ref((uv_handle_t *)&l->bell_watch);
}

void loop_release(struct loop *l)
{
	assert(l->holds > 0); /* else an operation has completed twice */
	if (--l->holds == 0 && l->is_stopping)
		uv_unref((uv_handle_t *)&l->bell_watch);
}

void loop_stop(struct loop *l)
{
	loop_post(l, stop_here, l);
}

void loop_join(struct loop **lp)
{
	struct loop *l = *lp;
	int rc;

	if (l == NULL)
		return;
	if (l->has_thread)
		(void)pthread_join(l->thread, NULL); /* until here the loop's own thread may read *LP */
	*lp = NULL;
	while (atomic_load(&l->ringing) > 0)
		(void)sched_yield();
	uv_close((uv_handle_t *)&l->bell_watch, NULL);
	uv_close((uv_handle_t *)&l->prepare, NULL);
	uv_close((uv_handle_t *)&l->idle, NULL);
	uv_close((uv_handle_t *)&l->looker, NULL);
	(void)uv_run(&l->uv, UV_RUN_DEFAULT);
	rc = uv_loop_close(&l->uv);
	assert(rc == 0);
	assert(l->holds == 0 && !has_queued_events(l)); /* else an operation has never completed */
	(void)close(l->bell);
	fair_queue_fini(&l->steps);
	free(l->posts);
	free(l->scratch);
	deflater_free(&l->deflater);
	(void)pthread_mutex_destroy(&l->lock);
	free(l);
}

bool loop_try_post(struct loop *l, loop_fn *fn, void *arg)
{
	bool is_first;

	(void)pthread_mutex_lock(&l->lock);
	if (l->is_ended) {
		(void)pthread_mutex_unlock(&l->lock);
		return false;
	}
	l->posts = must_grow(l->posts, l->post_count, &l->post_cap, sizeof(*l->posts));
	is_first = l->post_count == 0;
	l->posts[l->post_count++] = (struct post){ fn, arg };
	if (is_first)
		(void)atomic_fetch_add(&l->ringing, 1);
	(void)pthread_mutex_unlock(&l->lock);
	if (!is_first)
		return true;
	/* Without the lock, for which the loop would wait at once. */
	(void)eventfd_write(l->bell, 1);
	(void)atomic_fetch_sub(&l->ringing, 1);
	return true;
}

void loop_post(struct loop *l, loop_fn *fn, void *arg)
{
	(void)loop_try_post(l, fn, arg);
}

static void deliver_notice_post(void *arg)
{
	struct notice_post *n = arg;

	timer_free(&n->timer);
	n->fn(n->arg);
	free(n);
}

static void queue_notice_post(void *arg)
{
	struct notice_post *n = arg;

	n->timer = timer_new(current, deliver_notice_post, n);
	timer_expire(n->timer);
}

void loop_post_behind_input(struct loop *l, loop_fn *fn, void *arg)
{
	struct notice_post *n = must_alloc(sizeof(*n));

	*n = (struct notice_post){ .fn = fn, .arg = arg };
	loop_post(l, queue_notice_post, n);
}

static void work_run(uv_work_t *uv)
{
	static thread_local bool is_named;
	struct work *w = LIST_OBJECT(uv, struct work, uv);

	/* libuv's threads inherit the name of the loop that has started them. */
	if (!is_named)
		thread_set_name(POOL_THREAD_NAME);
	is_named = true;
	w->fn(w->arg);
}

static void work_done(uv_work_t *uv, int status)
{
	struct work *w = LIST_OBJECT(uv, struct work, uv);

	(void)status; /* work is never cancelled */
	w->done(w->arg);
	free(w);
}

void loop_work(struct loop *l, loop_fn *fn, loop_fn *done, void *arg)
{
	struct work *w = must_calloc(1, sizeof(*w));
	int rc;

	w->fn = fn;
	w->done = done;
	w->arg = arg;
	rc = uv_queue_work(&l->uv, &w->uv, work_run, work_done);
	assert(rc == 0);
}

static void start_pool(void *arg)
{
	(void)arg;
}

static void raise_priority(void *arg)
{
	(void)arg;
	thread_set_priority(THREAD_URGENT);
}

void loop_prefer(struct loop *l)
{
	/* The pool's threads inherit the priority and the name of the thread that starts them. */
	thread_set_name(POOL_THREAD_NAME);
	loop_work(l, start_pool, raise_priority, NULL);
	thread_set_name(l->name);
}

void timer_init(struct timer *t, struct loop *l, loop_fn *fn, void *arg)
{
	(void)uv_timer_init(&l->uv, &t->uv);
	t->uv.data = arg;
	t->fn = fn;
	list_init(&t->expired);
}

struct timer *timer_new(struct loop *l, loop_fn *fn, void *arg)
{
	struct timer *t = must_calloc(1, sizeof(*t));

	timer_init(t, l, fn, arg);
	return t;
}

static void queue_expired(uv_timer_t *uv)
{
	struct timer *t = LIST_OBJECT(uv, struct timer, uv);
	struct loop *l = LIST_OBJECT(uv->loop, struct loop, uv);

	if (list_is_empty(&t->expired))
		list_push(&l->expired, &t->expired);
	loop_wake(l);
}

static void fire_immediately(uv_timer_t *uv)
{
	LIST_OBJECT(uv, struct timer, uv)->fn(uv->data);
}

void timer_expire(struct timer *t)
{
	(void)uv_timer_stop(&t->uv);
	queue_expired(&t->uv);
}

void timer_start(struct timer *t, uint64_t ms, uint64_t repeat_ms)
{
	list_remove(&t->expired);
	/* uv_now() is the turn's start: a long turn would make the timer fire early. */
	uv_update_time(t->uv.loop);
	(void)uv_timer_start(&t->uv, ms == 0 && repeat_ms == 0 ? fire_immediately : queue_expired, ms, repeat_ms);
}

void timer_stop(struct timer *t)
{
	list_remove(&t->expired);
	(void)uv_timer_stop(&t->uv);
}

static void free_timer(uv_handle_t *h)
{
	free(LIST_OBJECT(h, struct timer, uv));
}

void timer_free(struct timer **t)
{
	if (*t == NULL)
		return;
	timer_stop(*t);
	uv_close((uv_handle_t *)&(*t)->uv, free_timer);
	*t = NULL;
}

static void on_signal(uv_signal_t *uv, int signo)
{
	struct signal_watch *s = LIST_OBJECT(uv, struct signal_watch, uv);

	(void)signo;
	s->fn(s->arg);
}

bool loop_on_signal(struct loop *l, int signo, loop_fn *fn, void *arg, struct fault *why)
{
	struct signal_watch *s = must_calloc(1, sizeof(*s));
	int rc;

	s->fn = fn;
	s->arg = arg;
	(void)uv_signal_init(&l->uv, &s->uv);
	s->next = l->signals;
	l->signals = s;
	rc = uv_signal_start(&s->uv, on_signal, signo);
	return rc == 0 || fault_set(why, FAULT_OPERATOR, "signal %d: %s", signo, uv_strerror(rc));
}
