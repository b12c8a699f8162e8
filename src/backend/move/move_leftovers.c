/* move_leftovers.c - drops one arrived tree after the other. The next sweep finds those that cannot be dropped now. */
#include "move_leftovers.h"

#include <stdlib.h>

#include "alloc.h"
#include "log.h"
#include "parcel.h"
#include "task.h"

#define MAX_DROPPED_MESSAGES 1000

struct leftovers {
	move_is_wanted_fn *is_wanted;
	loop_fn *done;
	void *arg;
	struct buffer root;
};

static bool find_next_arrived_root(struct task *t, size_t partition, struct buffer *root)
{
	struct store_view *v = store_view_open(t->backend->stores->stores[partition], &t->why);
	struct buffer next = { 0 };
	const bool is_found = v != NULL && backend_may_serve(t->backend) &&
	                      parcel_next_root(v, buffer_bytes(root), &next);

	store_view_close(&v);
	buffer_fini(root);
	*root = next;
	return is_found;
}

static bool approve_drop(void *arg)
{
	const struct leftovers *w = arg;

	if (w->is_wanted(w->arg, buffer_bytes(&w->root)))
		return false;
	log_event(LOG_INFO, "backend.move.dropped", LOG_BYTES("mbox", buffer_bytes(&w->root)));
	return true;
}

static void drop_leftovers(struct task *t, void *arg)
{
	struct intent drop = { .op = INTENT_ARRIVE, .arrive = { .how = ARRIVE_DROP, .most = MAX_DROPPED_MESSAGES } };
	struct leftovers *w = arg;

	t->precondition = approve_drop;
	for (size_t i = 0; i < t->backend->stores->count; i++) {
		while (find_next_arrived_root(t, i, &w->root)) {
			drop.arrive.root = buffer_bytes(&w->root);
			(void)task_commit(t, i, drop);
		}
		buffer_fini(&w->root);
	}
}

static void end_leftovers(void *arg)
{
	struct leftovers *w = arg;

	w->done(w->arg);
	free(w);
}

void move_leftovers_remove(struct backend *b, uint64_t tenure, move_is_wanted_fn *is_wanted, loop_fn *done, void *arg)
{
	struct leftovers *w = must_alloc(sizeof(*w));

	*w = (struct leftovers){ .is_wanted = is_wanted, .done = done, .arg = arg };
	task_start(b, "move-leftovers", tenure, drop_leftovers, end_leftovers, w);
}
