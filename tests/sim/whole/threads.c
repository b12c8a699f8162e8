/* threads.c - the member's threads as coroutines: one that waits for a condition has nothing to do until it is
 * signalled and its time has come, which for the flusher is how long the disk takes. Nobody is interrupted, so a
 * lock is contended only if its holder sleeps. */
#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <time.h>
#include <ucontext.h>

#include "alloc.h"
#include "kv_erase.h"
#include "pool.h"
#include "whole.h"

#define STACK (256u << 10)

struct thread {
	struct thread *next;
	struct whole_member *m;
	ucontext_t here, back;
	void *(*fn)(void *);
	void *arg, *stack;
	pthread_cond_t *waits_for;  /* NULL: may run at DUE */
	pthread_cond_t *listens_to; /* a signal ends its sleep */
	uint64_t due;
	bool is_over;
	loop_fn *work, *done; /* of the pool: instead of FN */
};

static struct thread *running; /* NULL: the member's loop, or the world */
static pthread_cond_t *signalled;

int __wrap_pthread_create(pthread_t *t, const pthread_attr_t *a, void *(*fn)(void *), void *arg);
pthread_t __wrap_pthread_self(void);
int __wrap_pthread_setname_np(pthread_t t, const char *name);
int __wrap_pthread_join(pthread_t t, void **result);
int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *lock);
int __wrap_pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *lock, const struct timespec *deadline);
int __wrap_pthread_cond_signal(pthread_cond_t *c);
int __wrap_pthread_cond_broadcast(pthread_cond_t *c);
int __wrap_pthread_mutex_lock(pthread_mutex_t *lock);
int __wrap_nanosleep(const struct timespec *for_so_long, struct timespec *left);

int __wrap_pthread_mutex_lock(pthread_mutex_t *lock)
{
	while (pthread_mutex_trylock(lock) != 0 && running != NULL)
		(void)__wrap_nanosleep(&(const struct timespec){ .tv_nsec = 1000000 }, NULL);
	return 0;
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *c)
{
	return __wrap_pthread_cond_signal(c);
}

bool __wrap_kv_erase(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why);

/* It waits for LMDB's own lock, which another coroutine of the same thread may hold. */
bool __wrap_kv_erase(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why)
{
	return true;
}

static struct thread *starting;

static void trampoline(void)
{
	struct thread *t = starting;

	if (t->work != NULL) {
		t->work(t->arg);
		loop_post(&t->m->loop, t->done, t->arg);
	} else {
		(void)t->fn(t->arg);
	}
	t->is_over = true;
	(void)swapcontext(&t->here, &t->back);
}

static void resume(struct thread *t)
{
	struct thread *caller = running;

	starting = t; /* where it has not begun yet */
	running = t;
	(void)swapcontext(&t->back, &t->here);
	running = caller;
}

bool threads_is_thread(void)
{
	return running != NULL;
}

static struct thread *thread_new(struct whole_member *m, void *arg)
{
	struct thread *t = must_calloc(1, sizeof(*t));

	*t = (struct thread){ .m = m, .next = m->threads, .arg = arg, .stack = must_alloc(STACK) };
	m->threads = t;
	(void)getcontext(&t->here);
	t->here.uc_stack.ss_sp = t->stack;
	t->here.uc_stack.ss_size = STACK;
	makecontext(&t->here, trampoline, 0);
	return t;
}

static void thread_free(struct thread *t)
{
	struct thread **at = &t->m->threads;

	while (*at != t)
		at = &(*at)->next;
	*at = t->next;
	free(t->stack);
	free(t);
}

int __wrap_pthread_create(pthread_t *id, const pthread_attr_t *a, void *(*fn)(void *), void *arg)
{
	struct thread *t = thread_new(w.current, arg);

	(void)a;
	t->fn = fn;
	*id = (pthread_t)(uintptr_t)t;
	resume(t); /* up to where it first waits */
	return 0;
}

pthread_t __wrap_pthread_self(void)
{
	return (pthread_t)(uintptr_t)running;
}

int __wrap_pthread_setname_np(pthread_t t, const char *name)
{
	return 0;
}

void loop_work(struct loop *l, loop_fn *fn, loop_fn *done, void *arg)
{
	struct thread *t = thread_new(l->m, arg);

	t->work = fn;
	t->done = done;
	t->due = w.now + 20 + chance(200);
	if (l->m->disk.slow_until > w.now)
		t->due += chance(500 * MS);
}

struct pool_job *pool_run(struct loop *l, enum pool_class class, struct bytes user, loop_fn *fn, loop_fn *done,
                          void *arg)
{
	loop_work(l, fn, done, arg);
	return NULL;
}

int __wrap_pthread_join(pthread_t id, void **result)
{
	struct thread *t = (struct thread *)(uintptr_t)id;

	(void)result;
	while (!t->is_over) {
		assert(t->waits_for == NULL);
		resume(t);
	}
	thread_free(t);
	return 0;
}

int __wrap_nanosleep(const struct timespec *for_so_long, struct timespec *left)
{
	struct thread *t = running;

	(void)left;
	assert(t != NULL); /* a loop never sleeps */
	t->due = (t->due > w.now ? t->due : w.now) + (uint64_t)for_so_long->tv_sec * SECOND +
	         (uint64_t)for_so_long->tv_nsec / 1000;
	(void)swapcontext(&t->here, &t->back);
	return 0;
}

/* The thread that can go on first. */
static struct thread *next_of(const struct whole_member *m)
{
	struct thread *first = NULL;

	for (struct thread *t = m->threads; t != NULL; t = t->next) {
		if (t->waits_for == NULL && !t->is_over && (first == NULL || t->due < first->due))
			first = t;
	}
	return first;
}

/* A loop waits: whoever can do what it waits for does it, and the loop stands still so long. */
static void wait_on_loop(pthread_cond_t *c)
{
	struct whole_member *m = w.current;

	signalled = NULL;
	while (signalled != c) {
		struct thread *t = next_of(m);

		assert(t != NULL);
		if (t->due > m->paused_until)
			m->paused_until = t->due;
		resume(t);
	}
}

int __wrap_pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *lock)
{
	(void)pthread_mutex_unlock(lock);
	if (running == NULL) {
		wait_on_loop(c);
	} else {
		struct thread *t = running;

		t->waits_for = c;
		(void)swapcontext(&t->here, &t->back);
	}
	return __wrap_pthread_mutex_lock(lock);
}

/* Callers compare their own clock with the deadline. */
int __wrap_pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *lock, const struct timespec *deadline)
{
	struct thread *t = running;

	if (t == NULL)
		return __wrap_pthread_cond_wait(c, lock);
	(void)pthread_mutex_unlock(lock);
	t->listens_to = c;
	t->due = (uint64_t)deadline->tv_sec * SECOND + (uint64_t)deadline->tv_nsec / 1000;
	(void)swapcontext(&t->here, &t->back);
	t->listens_to = NULL;
	return __wrap_pthread_mutex_lock(lock);
}

int __wrap_pthread_cond_signal(pthread_cond_t *c)
{
	signalled = c;
	for (struct thread *t = w.current->threads; t != NULL; t = t->next) {
		if (t->waits_for != c && t->listens_to != c)
			continue;
		t->waits_for = NULL;
		t->due = w.now + 100 + chance(2 * MS);
		if (w.current->disk.slow_until > w.now)
			t->due += chance(3 * SECOND);
	}
	return 0;
}

uint64_t threads_due(const struct whole_member *m)
{
	uint64_t due = NEVER;

	for (const struct thread *t = m->threads; t != NULL; t = t->next) {
		if (t->waits_for == NULL && !t->is_over && t->due < due)
			due = t->due;
	}
	return due;
}

bool threads_have_work(const struct whole_member *m)
{
	for (const struct thread *t = m->threads; t != NULL; t = t->next) {
		if (t->work != NULL && t->waits_for == NULL)
			return true;
	}
	return false;
}

void threads_run(struct whole_member *m, bool is_all)
{
	for (struct thread *t = m->threads, *next; t != NULL; t = next) {
		if (t->waits_for == NULL && !t->is_over && (is_all || t->due <= w.now))
			resume(t);
		next = t->next; /* T may have joined its neighbour */
		if (t->is_over && t->work != NULL)
			thread_free(t);
	}
}
