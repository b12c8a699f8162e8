/* receive_hold.c - one sender at a time works on a user or a shared mailbox, from its first command to the end of its
 * push. */
#include "receiver_private.h"

#include <time.h>

#include "move_source.h"

#define HOLD_WAIT_S 2

static pthread_mutex_t holds_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t holds_released = PTHREAD_COND_INITIALIZER;
static struct map holders; /* root -> struct receiver; guarded by holds_lock */

bool hold_root(struct receiver *r, struct bytes root)
{
	struct timespec until;
	bool is_free;

	if (map_get(&r->held, root) != NULL)
		return true;
	store_view_close(&r->view);
	move_source_forget(r->backend->move_source, root);
	(void)timespec_get(&until, TIME_UTC);
	until.tv_sec += HOLD_WAIT_S;
	(void)pthread_mutex_lock(&holds_lock);
	do
		is_free = map_get(&holders, root) == NULL;
	while (!is_free && pthread_cond_timedwait(&holds_released, &holds_lock, &until) == 0);
	if (is_free) {
		(void)map_put(&holders, root, r);
		(void)map_put(&r->held, root, r);
	}
	(void)pthread_mutex_unlock(&holds_lock);
	return is_free || receiver_refuse(r, NO_LOCKED, "%.*s is being sent on another connection", BYTES_FMT(root));
}

bool hold_is_taken(struct bytes root)
{
	bool is_taken;

	(void)pthread_mutex_lock(&holds_lock);
	is_taken = map_get(&holders, root) != NULL;
	(void)pthread_mutex_unlock(&holds_lock);
	return is_taken;
}

void hold_release(struct receiver *r)
{
	(void)pthread_mutex_lock(&holds_lock);
	MAP_EACH (entry, &r->held)
		(void)map_take(&holders, entry.key);
	(void)pthread_cond_broadcast(&holds_released);
	(void)pthread_mutex_unlock(&holds_lock);
	map_fini(&r->held);
}
