/* move_purge.c - partition by partition, a few hundred messages in a turn. */
#include "move_purge.h"

#define PURGED_AT_ONCE 200 /* messages */

static void purge_stale_copies(struct move_purge *p);

static void find_stale_copies(struct move_purge *p)
{
	struct fault why;
	struct store_view *v = store_view_open(p->backend->stores->stores[p->partition], &why);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	p->intent = (struct intent){ .op = INTENT_PURGE, .purge = { p->ids, 0, PURGED_AT_ONCE } };
	if (v == NULL)
		return;
	store_view_names(v, BYTES_LIT("DELETED."), &it);
	while (p->intent.purge.count < MOVE_PURGE_MAILBOXES && view_names_next(&it, &name, &id)) {
		if (names_is_stale(name, NULL))
			p->ids[p->intent.purge.count++] = id;
	}
	view_names_end(&it);
	store_view_close(&v);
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
		find_stale_copies(p);
	purge_stale_copies(p);
}

static void purge_stale_copies(struct move_purge *p)
{
	while (p->intent.purge.count == 0 && ++p->partition < p->backend->stores->count)
		find_stale_copies(p);
	if (p->intent.purge.count == 0) {
		p->is_running = false;
		move_purge_if_wanted(p, p->backend);
		return;
	}
	p->request = (struct member_request){
		.intent = &p->intent, .arena = &p->arena, .done = stale_copies_purged, .arg = p
	};
	backend_submit_moved(p->backend, p->partition, &p->request);
}

void move_purge_if_wanted(struct move_purge *p, struct backend *b)
{
	if (!p->is_wanted || p->is_running || b->stores->count == 1 || !backend_may_serve(b))
		return;
	*p = (struct move_purge){ .is_running = true, .backend = b };
	find_stale_copies(p);
	purge_stale_copies(p);
}
