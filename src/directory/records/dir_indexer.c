/* dir_indexer.c - each step is a transaction on a pool thread, so a change or a term waits for one step at most. */
#include "dir_indexer.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "server_index.h"

#define STEP_RECORDS 16384
/* The directory works without the index, so that must not use up the space for mailboxes. */
#define MIN_ROOM (16u << 20)
#define RETRY_MS 10000

struct dir_indexer {
	struct kv *kv;
	struct loop *loop;
	struct timer *timer; /* NULL: stopped during a step */
	uint64_t began_ms;
	bool is_stepping, has_logged_failure;

	/* The outcome of the last step. */
	bool is_complete, has_failed;
	struct fault why;
};

static bool has_room(struct kv *kv, struct kv_txn *t, struct fault *why)
{
	uint64_t used, room;

	kv_measure(kv, &used, &room);
	return record_count(t) == 0 || room >= (used < MIN_ROOM ? used : MIN_ROOM) ||
	       fault_set(why, FAULT_OPERATOR, "the directory's disk or index_map_size is nearly used up");
}

static void take_step(void *arg)
{
	struct dir_indexer *x = arg;
	struct kv_txn *t = kv_write(x->kv, &x->why);

	x->is_complete = t != NULL && server_index_is_complete(t);
	x->has_failed = t == NULL || (!x->is_complete && !has_room(x->kv, t, &x->why));
	if (!x->is_complete && !x->has_failed) {
		x->is_complete = server_index_build(t, STEP_RECORDS) == KV_OK && server_index_is_complete(t);
		x->has_failed = !kv_commit(&t, &x->why);
	}
	kv_end(&t);
}

static void end_step(void *arg)
{
	struct dir_indexer *x = arg;

	x->is_stepping = false;
	if (x->timer == NULL) {
		free(x);
		return;
	}
	if (x->has_failed && !x->has_logged_failure)
		log_event(LOG_WARNING, "directory.index.delayed", LOG_FAULT(&x->why));
	x->has_logged_failure = x->has_failed;
	if (x->has_failed || !x->is_complete)
		timer_start(x->timer, x->has_failed ? RETRY_MS : 1, 0);
	else
		log_event(LOG_INFO, "directory.index.built", LOG_U64("ms", clock_mono_ms() - x->began_ms));
}

static void begin_step(void *arg)
{
	struct dir_indexer *x = arg;

	x->is_stepping = true;
	loop_work(x->loop, take_step, end_step, x);
}

struct dir_indexer *dir_indexer_start(struct kv *kv, struct loop *l)
{
	struct dir_indexer *x = must_calloc(1, sizeof(*x));

	x->kv = kv;
	x->loop = l;
	x->timer = timer_new(l, begin_step, x);
	x->began_ms = clock_mono_ms();
	take_step(x);
	if (x->has_failed || !x->is_complete) {
		log_event(LOG_INFO, "directory.index.building");
		end_step(x);
	}
	return x;
}

void dir_indexer_stop(struct dir_indexer **xp)
{
	struct dir_indexer *x = *xp;

	if (x == NULL)
		return;
	*xp = NULL;
	timer_free(&x->timer);
	if (!x->is_stepping)
		free(x);
}
