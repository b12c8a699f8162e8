/* fe_imap_ahead.c - only APPENDs of one message to the mailbox of the command at hand are queued: they need no routing
 * of their own, also when that mailbox moves. Each has an id in a lane of its own (fe_imap_once.c), so the next master
 * does those that the lost one has not committed, and repeats the answers of the others.
 *
 * Nothing is written to the client while a command is read. Anything else stays in the input until the queue is empty:
 * other commands, malformed ones, synchronizing literals, large messages, and those for which max_inflight has no room.
 */
#include "fe_imap_ahead.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_link.h"

/* The command at hand may have come from the queue, and has a lane, too. */
#define QUEUE_COMMANDS_MAX (FE_LANES - 1)
#define QUEUE_BYTES_MAX (2u << 20)

struct queued_append {
	struct list in_queue;
	struct fe_command cmd;
};

/* It exists only while it has commands. */
struct fe_ahead {
	struct list queue; /* struct queued_append, the oldest first */
	size_t count;
	struct inflight_share share; /* their bytes */
};

static struct fe_command *queued_command(struct list *at)
{
	return &LIST_OBJECT(at, struct queued_append, in_queue)->cmd;
}

static struct fe_command *newest_append(struct fe_imap *s)
{
	return s->ahead == NULL ? &s->cmd : queued_command(s->ahead->queue.prev);
}

static bool may_queue(struct fe_imap *s)
{
	const struct fe_command *cmd = &s->cmd;

	if (!cmd->is_sent || cmd->link == NULL || cmd->operation != NULL || !imap_command_is_plain_append(&cmd->c))
		return false;
	/* Without ids none could be sent again. A server reads nothing ahead for a session with NOTIFY. */
	if (cmd->change == 0 || !cmd->link->has_literal_plus || s->notify != NULL || newest_append(s)->ends_queue)
		return false;
	return s->ahead == NULL ||
	       (s->ahead->count < QUEUE_COMMANDS_MAX && s->ahead->share.bytes <= QUEUE_BYTES_MAX - CONN_INPUT_MAX);
}

static void free_queued(struct queued_append *q)
{
	buffer_fini(&q->cmd.raw);
	arena_fini(&q->cmd.arena);
	free(q);
}

/* NULL: TEXT has to wait. */
static struct queued_append *parse_follower(struct fe_imap *s, struct bytes text)
{
	struct queued_append *q;
	struct fault why;

	if (text.n > CONN_INPUT_MAX || !imap_framer_has_messages(text))
		return NULL;
	q = must_calloc(1, sizeof(*q));
	if (fe_imap_parse(s, text, &q->cmd, &why) && imap_command_is_plain_append(&q->cmd.c) &&
	    bytes_equal(q->cmd.c.mailbox, s->cmd.c.mailbox))
		return q;
	free_queued(q);
	return NULL;
}

/* False: max_inflight has no room; nothing has changed. */
static bool push_queued(struct fe_imap *s, struct queued_append *q)
{
	struct inflight_share share = s->ahead != NULL ? s->ahead->share : (struct inflight_share){ 0 };

	if (!conn_charge(s->conn, &share, share.bytes + q->cmd.raw.n))
		return false;
	if (s->ahead == NULL) {
		s->ahead = must_calloc(1, sizeof(*s->ahead));
		list_init(&s->ahead->queue);
	}
	s->ahead->share = share;
	s->ahead->count++;
	list_push(&s->ahead->queue, &q->in_queue);
	return true;
}

/* The caller frees it. */
static struct queued_append *shift_queued(struct fe_imap *s)
{
	struct queued_append *q = LIST_OBJECT(list_shift(&s->ahead->queue), struct queued_append, in_queue);

	(void)conn_charge(s->conn, &s->ahead->share, s->ahead->share.bytes - q->cmd.raw.n); /* less fits */
	if (--s->ahead->count == 0) {
		free(s->ahead);
		s->ahead = NULL;
	}
	return q;
}

/* The link does commands once: it has taken the id of the command at hand. */
static void send_queued(struct fe_imap *s, struct fe_command *cmd)
{
	(void)fe_once_tell(s, s->cmd.link, cmd);
	imap_link_command(s->cmd.link, buffer_bytes(&cmd->raw));
}

bool fe_ahead_read(struct fe_imap *s)
{
	struct imap_framer framer = s->input.framer; /* a copy: a command that waits is framed again */
	const struct bytes in = conn_input(s->conn);
	struct queued_append *q = NULL;
	struct fault why = { 0 };
	enum imap_frame found;
	struct bytes tag;
	size_t n = 0;

	if (!may_queue(s))
		return false;
	found = imap_framer_next(&framer, in, &s->limits, &n, &tag, &why);
	if (found == FRAME_MORE && n <= CONN_INPUT_MAX) {
		s->input.framer = framer;
		return false;
	}
	if (found != FRAME_COMMAND || (q = parse_follower(s, bytes_sub(in, 0, n))) == NULL) {
		newest_append(s)->ends_queue = true;
		return false;
	}
	if (!push_queued(s, q)) {
		free_queued(q);
		return false;
	}
	(void)atomic_fetch_add(&fe_imap_frontend(s)->commands, 1);
	s->input.framer = framer;
	conn_consume(s->conn, n);
	q->cmd.place = arena_copy(&q->cmd.arena, s->cmd.place);
	q->cmd.is_with_parent = s->cmd.is_with_parent;
	fe_imap_begin_audit(s, &q->cmd);
	fe_once_open_lane(s, &q->cmd);
	send_queued(s, &q->cmd);
	return true;
}

void fe_ahead_send(struct fe_imap *s)
{
	if (s->ahead != NULL) {
		LIST_EACH(at, &s->ahead->queue)
		{
			/* Any of them may be what ends servers. */
			if (queued_command(at)->losses < s->cmd.losses)
				queued_command(at)->losses = s->cmd.losses;
			queued_command(at)->deaths = s->cmd.deaths;
			send_queued(s, queued_command(at));
		}
	}
	/* More may have come while the command at hand has waited for its server. */
	if (conn_input(s->conn).n > 0 && may_queue(s))
		conn_kick(s->conn);
}

bool fe_ahead_advance(struct fe_imap *s, struct imap_link *l)
{
	struct queued_append *q;

	if (s->ahead == NULL)
		return false;
	q = shift_queued(s);
	memcpy(q->cmd.server, s->cmd.server, sizeof(q->cmd.server));
	q->cmd.link = l;
	q->cmd.is_sent = true;
	fe_imap_forget(s);
	s->cmd = q->cmd;
	free(q);
	fe_imap_begin(s, FRONTEND_PATIENCE_MS);
	fe_imap_outcome_begin(s);
	conn_kick(s->conn);
	return true;
}

/* They cannot wait for a server in their turn: by then it might have forgotten their ids. */
void fe_ahead_give_up(struct fe_imap *s)
{
	while (s->ahead != NULL) {
		struct queued_append *q = shift_queued(s);

		fe_trace_answer(s, q->cmd.text, "NO", FE_OUTCOME_UNKNOWN);
		fe_imap_answer(s, q->cmd.c.tag, "NO", FE_OUTCOME_UNKNOWN);
		free_queued(q);
	}
}

void fe_ahead_free(struct fe_imap *s)
{
	while (s->ahead != NULL)
		free_queued(shift_queued(s));
}
