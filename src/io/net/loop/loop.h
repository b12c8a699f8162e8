/* loop.h - event loops: one thread each, on libuv; timers, messages between threads, blocking work on a pool.
 *
 * What belongs to a loop (connections, timers, sessions) is touched on its thread only. Threads talk by loop_post().
 * Across an asynchronous gap hand over an id or a counted object, never a pointer that the other side may free. */
#ifndef ROOST_NET_LOOP_H
#define ROOST_NET_LOOP_H

#include <stddef.h>
#include <stdint.h>

#include "fault.h"

struct loop;

typedef void loop_fn(void *arg);

/* Make a loop and start its thread, named NAME (at most 15 bytes). NULL with WHY set where the system refuses. */
struct loop *loop_start(const char *name, struct fault *why);
/* Make a loop that the calling thread runs itself by loop_run(); main threads use this. */
struct loop *loop_new(struct fault *why);
/* Run L on this thread until loop_stop(). */
void loop_run(struct loop *l);
/* Let L's thread end once all its handles are closed: whoever owns connections, listeners and timers on it closes them
 * first (on its thread). Any thread. */
void loop_stop(struct loop *l);
/* Join a started loop's thread, or after loop_run() has returned; frees L and sets it to NULL. Not on L's own thread.
 */
void loop_join(struct loop **l);
/* The loop whose thread this is, or NULL. */
struct loop *loop_current(void);
/* Monotonic milliseconds of this turn, cheap. On L's thread. */
uint64_t loop_now_ms(struct loop *l);

/* Have FN(ARG) called on L's thread, in the order of the posts of one thread, never from within this call. Any thread.
 * L does not end while a message waits, so one that L posts to itself always runs. After its end they are dropped. */
void loop_post(struct loop *l, loop_fn *fn, void *arg);
/* The same for a thread that can outlive L. False: L has ended, and the caller still owns ARG. */
bool loop_try_post(struct loop *l, loop_fn *fn, void *arg);
/* The same for a notice that must not overtake input: FN is called when L has delivered the input that had arrived
 * before this call. Such messages keep their order, but those of loop_post() can pass them. */
void loop_post_behind_input(struct loop *l, loop_fn *fn, void *arg);
/* Between these calls L does not end, so a message that is posted to it is certain to run. On L's thread. */
void loop_hold(struct loop *l);
void loop_release(struct loop *l);

/* Have FN(ARG) called on a pool thread, where it may block, then DONE(ARG) on L. On L's thread. */
void loop_work(struct loop *l, loop_fn *fn, loop_fn *done, void *arg);

/* From now on have L's thread run before others of a busy machine, where the system allows it (CAP_SYS_NICE, or
 * RLIMIT_NICE): others wait for what it says. It must not have much to do. On L's thread. */
void loop_prefer(struct loop *l);

/* A timer. NULL where there is none. */
struct timer;
/* Make a stopped timer on the current loop; FN(ARG) is called when it fires. On the loop's thread, as all below. */
struct timer *timer_new(struct loop *l, loop_fn *fn, void *arg);
/* (Re)start: fire once after MS, then every REPEAT_MS unless that is 0. Input and messages that have arrived by then
 * are delivered first, and can still stop the timer. A single wait of 0 ms only means the start of the next turn. */
void timer_start(struct timer *t, uint64_t ms, uint64_t repeat_ms);
void timer_stop(struct timer *t);
/* Stop and free; FN is not called again. Sets *T to NULL; NULL is allowed. */
void timer_free(struct timer **t);

/* Have FN(ARG) called on L whenever signal SIGNO comes. On L's thread, once per signal and loop. */
bool loop_on_signal(struct loop *l, int signo, loop_fn *fn, void *arg, struct fault *why);

/* A fixed set of started loops over which connections are spread; loop I of COUNT. */
struct loops {
	struct loop **at; /* owned */
	size_t count;
};
/* COUNT of 0: one per core. */
bool loops_start(struct loops *ls, size_t count, struct fault *why);
/* Have EACH(ARG, I) called on each loop I of LS, beside each other, then DONE(ARG) on the current one. LS has loops,
 * and stays. */
void loops_each(const struct loops *ls, void (*each)(void *arg, size_t i), loop_fn *done, void *arg);
/* loop_stop() and loop_join() on all. */
void loops_stop(struct loops *ls);

#endif
