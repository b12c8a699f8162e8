/* loop_watch.h - whether the threads of loops still turn: one may wait for a disk that does not answer, and everything
 * on its loop with it. */
#ifndef ROOST_NET_LOOP_WATCH_H
#define ROOST_NET_LOOP_WATCH_H

#include "loop.h"

struct loop_watch;

struct loop_watch_events {
	/* A loop has neither turned nor used the processor for the watch's patience. Repeated while that lasts. */
	loop_fn *hangs;
	/* A loop has used SPIN_MS of processor time without turning. True: abort the process on that loop's thread. */
	bool (*spins)(void *arg);
	uint64_t spin_ms;
	/* Optional. A loop has needed 200 ms or more to receive the watch's last message. */
	loop_fn *lags;
	/* Optional. The threads of the pool NAME do not run (pool_find_hung()). Repeated while that lasts. */
	void (*pool_hangs)(void *arg, const char *name);
	/* Optional. True: a report would only be logged, so it may come half the patience later. */
	bool (*may_be_late)(void *arg);
};

/* Watch LOOPS, and call EVENTS, which are borrowed, with ARG on HOME. The watch is stopped before the loops end, and
 * freed afterwards. On HOME's thread, or before it runs. */
struct loop_watch *loop_watch_new(struct loop *home, const struct loops *loops, uint64_t patience_ms,
                                  const struct loop_watch_events *events, void *arg);
/* Look no more; on HOME's thread. */
void loop_watch_stop(struct loop_watch *w);
/* Once all its loops have ended. Sets *W to NULL; NULL is allowed. */
void loop_watch_free(struct loop_watch **w);

#endif
