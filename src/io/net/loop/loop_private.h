/* loop_private.h - what connections and listeners need of a loop; for net/ only. */
#ifndef ROOST_NET_LOOP_PRIVATE_H
#define ROOST_NET_LOOP_PRIVATE_H

#include <pthread.h>
#include <uv.h>

#include "list.h"
#include "loop.h"

#define LOOP_SCRATCH_SIZE (512 * 1024)
#define LOOP_PACKED_SIZE (64 * 1024) /* of it, for what has to be made clear before its owner sees it */

struct timer {
	uv_timer_t uv; /* its DATA is the argument of FN */
	loop_fn *fn;
	struct list expired; /* in one of the loop's lists while it waits behind input */
};

/* For a timer inside another object, which calls timer_stop() and then closes the handle. */
void timer_init(struct timer *t, struct loop *l, loop_fn *fn, void *arg);
/* Let T expire now. If it has expired already, it keeps its place. */
void timer_expire(struct timer *t);

uv_loop_t *loop_uv(struct loop *l);
/* The thread of a loop that loop_start() made. Any thread. */
pthread_t loop_thread(const struct loop *l);
/* Memory of LOOP_SCRATCH_SIZE bytes that a read may use until its callback returns. */
uint8_t *loop_scratch(struct loop *l);
/* The one deflater of the loop's connections, made when first asked for. */
struct deflater *loop_deflater(struct loop *l);
/* The heads to which a connection adds itself when it has output to flush, or wants on_input again. Call loop_wake()
 * after adding. */
struct list *loop_dirty(struct loop *l);
struct list *loop_kicked(struct loop *l);
void loop_wake(struct loop *l);
/* Have LOOK called with M once, after LOOP_LOOK_MS at most; it may ask again. Not while M is in a list. M may be
 * removed before. */
#define LOOP_LOOK_MS 500
void loop_look_at(struct loop *l, struct list *m, void (*look)(struct list *m));
/* Set by conn.c: what a turn does with the members of the two lists. */
void loop_set_turn(struct loop *l, void (*flush)(struct list *m), void (*kick)(struct list *m));

#endif
