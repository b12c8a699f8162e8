/* move_purge.c - partition by partition, a few hundred messages in a turn. */
#include "move_purge.h"

#define PURGED_AT_ONCE 200 /* messages */

static void purge_stale_copies(void *arg);

/* loop_fn on a pool thread. It advances to the next partition that has copies. */
static void find_stale_copies(void *arg)
{
	struct move_purge *p = arg;

	p->intent = (struct intent){ .op = INTENT_PURGE, .purge = { p->ids, 0, PURGED_AT_ONCE } };
	for (; p->partition < p->backend->stores->count; p->partition++) {
		struct fault why;
		struct store_view *v = store_view_open(p->backend->stores->stores[p->partition], &why);

		if (v == NULL)
			p->has_failed = true;
		else
			p->intent.purge.count = store_view_stale_copies(v, p->ids, MOVE_PURGE_MAILBOXES);
		store_view_close(&v);
		if (p->intent.purge.count > 0)
			return;
	}
}

static void stale_copies_purged(void *arg)
{
	struct move_purge *p = arg;

	arena_fini(&p->arena);
	if (p->request.answer.result != STORE_OK) {
		p->is_running = false;
		p->is_wanted = true;
		return;
	}
	p->intent.purge.mailboxes += p->request.answer.at;
	p->intent.purge.count -= p->request.answer.at;
	if (p->intent.purge.count == 0)
		loop_work(loop_current(), find_stale_copies, purge_stale_copies, p);
	else
		purge_stale_copies(p);
}

static void purge_stale_copies(void *arg)
{
	struct move_purge *p = arg;

	if (p->intent.purge.count == 0) {
		p->is_running = false;
		p->is_wanted = p->is_wanted || p->has_failed;
		return;
	}
	p->request = (struct member_request){
		.intent = &p->intent, .arena = &p->arena, .done = stale_copies_purged, .arg = p
	};
	backend_submit_moved(p->backend, p->partition, &p->request);
}

bool move_purge_if_wanted(struct move_purge *p, struct backend *b)
{
	if (!p->is_wanted || p->is_running || !backend_may_serve(b))
		return p->is_running;
	*p = (struct move_purge){ .is_running = true, .backend = b };
	loop_work(loop_current(), find_stale_copies, purge_stale_copies, p);
	return true;
}
