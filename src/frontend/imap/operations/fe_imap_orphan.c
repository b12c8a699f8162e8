/* fe_imap_orphan.c - a session whose client has left during an operation that must not stay half done.
 *
 * The session keeps its closed connection, which discards all output, and its links to the servers. The operation sees
 * s->orphan between two steps and completes or reverses its change. The session is freed when the command has ended. */
#include <stdlib.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"

#define CHECK_MS 20
#define MAX_RESTARTS 3

struct fe_orphan {
	struct timer *timer;
	unsigned restarts;
};

/* A BYE stops a session in any state. So the links are replaced, and the step is sent again as after a failover. A
 * second BYE means that the selected mailbox cannot be resumed. */
static void restart_step(struct fe_imap *s)
{
	const bool is_selected_lost = s->orphan->restarts++ > 0;

	s->is_dead = true; /* dropping a link has no further effect */
	LIST_EACH(m, &s->links)
	imap_link_drop(LIST_OBJECT(m, struct imap_link, in_session));
	s->is_dead = s->is_leaving = s->output.is_cut = false;
	s->cmd.link = s->selected.link = s->output.from = NULL;
	timer_free(&s->cmd.retry);
	if (is_selected_lost)
		fe_selected_forget(s);
	if (!fe_imap_may_repeat(s) || (is_selected_lost && s->cmd.is_for_selected)) {
		s->cmd.operation->kind->lost(s, "the session has ended");
		return;
	}
	if (s->cmd.is_sent) /* it may have taken effect, even if the next attempt is refused */
		s->cmd.losses++;
	s->cmd.is_sent = false;
	fe_moved_follow(s);
	fe_imap_try(s);
}

static void check_orphan(void *arg)
{
	struct fe_imap *s = arg;
	struct conn *conn = s->conn;

	if (s->cmd.operation != NULL && !s->is_leaving)
		return;
	if (s->cmd.operation != NULL && s->orphan->restarts < MAX_RESTARTS) {
		restart_step(s);
		return;
	}
	timer_free(&s->orphan->timer);
	free(s->orphan);
	s->orphan = NULL;
	fe_imap_free(s);
	conn_release(conn);
}

bool fe_orphan_begin(struct fe_imap *s)
{
	if (s->cmd.operation == NULL || !s->cmd.operation->kind->outlives_client)
		return false;
	conn_retain(s->conn);
	s->orphan = must_calloc(1, sizeof(*s->orphan));
	s->orphan->timer = timer_new(s->base.shard->loop, check_orphan, s);
	timer_start(s->orphan->timer, CHECK_MS, CHECK_MS);
	fe_watch_end(s);
	fe_notify_free(s);
	s->notify_version = 0;
	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		l->notify_version = 0;
		conn_pause(l->base.conn, false); /* it may have waited for the client to read */
	}
	return true;
}
