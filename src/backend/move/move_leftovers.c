/* move_leftovers.c - root by root, a thousand messages at a time. */
#include "move_leftovers.h"

#include <stdlib.h>

#include "alloc.h"
#include "log.h"
#include "parcel.h"

#define DROPPED_AT_ONCE 1000 /* messages */

struct leftovers {
	struct backend *backend;
	uint64_t tenure;
	move_is_wanted_fn *is_wanted;
	loop_fn *done;
	void *arg;
	size_t partition;
	struct buffer root, after;
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

static void remove_next(void *arg);

static void dropped(void *arg)
{
	struct leftovers *w = arg;

	arena_fini(&w->arena);
	/* What could not be dropped now is found the next time. */
	remove_next(w);
}

static void remove_next(void *arg)
{
	struct leftovers *w = arg;
	struct fault why;
	struct store_view *v = store_view_open(w->backend->stores->stores[w->partition], &why);
	bool has = v != NULL && backend_may_serve(w->backend);

	while (has) {
		buffer_clear(&w->root);
		has = parcel_next_root(v, buffer_bytes(&w->after), &w->root);
		buffer_clear(&w->after);
		buffer_add(&w->after, buffer_bytes(&w->root));
		if (has && !w->is_wanted(w->arg, buffer_bytes(&w->root)))
			break;
	}
	store_view_close(&v);
	if (!has && ++w->partition < w->backend->stores->count) {
		buffer_clear(&w->after);
		remove_next(w);
		return;
	}
	if (!has) {
		w->done(w->arg);
		buffer_fini(&w->root);
		buffer_fini(&w->after);
		free(w);
		return;
	}
	log_event(LOG_INFO, "backend.move.dropped", LOG_BYTES("mbox", buffer_bytes(&w->root)));
	w->intent = (struct intent){
		.op = INTENT_ARRIVE,
		.arrive = { .how = ARRIVE_DROP, .root = buffer_bytes(&w->root), .most = DROPPED_AT_ONCE }
	};
	w->request = (struct member_request){
		.tenure = w->tenure, .intent = &w->intent, .arena = &w->arena, .done = dropped, .arg = w
	};
	backend_submit_to(w->backend, w->partition, &w->request);
}

void move_leftovers_remove(struct backend *b, uint64_t tenure, move_is_wanted_fn *is_wanted, loop_fn *done, void *arg)
{
	struct leftovers *w = must_calloc(1, sizeof(*w));

	*w = (struct leftovers){ .backend = b, .tenure = tenure, .is_wanted = is_wanted, .done = done, .arg = arg };
	loop_post(loop_current(), remove_next, w);
}
