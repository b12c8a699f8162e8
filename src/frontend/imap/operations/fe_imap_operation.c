/* fe_imap_operation.c - what all operations have in common: their life, sending a command, putting responses together.
 */
#include "fe_imap_operation.h"

#include <stdlib.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_replies.h"

#define SMALL_RESPONSE (64u << 10) /* is not counted against max_inflight */

void *fe_operation_begin(struct fe_imap *s, const struct fe_operation_kind *kind)
{
	struct fe_operation *op = must_calloc(1, kind->size);

	fe_operation_end(s);
	op->kind = kind;
	s->cmd.operation = op;
	return op;
}

void fe_operation_end(struct fe_imap *s)
{
	struct fe_operation *op = s->cmd.operation;

	if (op == NULL)
		return;
	s->cmd.operation = NULL;
	if (op->kind->fini != NULL)
		op->kind->fini(op);
	free(op);
}

/* The server of the next step has been chosen. */
static void begin_step(struct fe_imap *s)
{
	s->cmd.link = NULL;
	s->cmd.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
	s->cmd.operation->adds_messages = false;
	fe_moved_follow(s);
	fe_imap_try(s);
}

void fe_operation_ask(struct fe_imap *s, struct bytes place, const char *server)
{
	(void)fe_imap_choose(s, server);
	fe_moved_set_place(s, place);
	begin_step(s);
}

void fe_operation_ask_selected(struct fe_imap *s)
{
	if (!fe_has_selected(s)) { /* an orphan has lost it during another step */
		s->cmd.operation->adds_messages = false;
		s->cmd.operation->kind->lost(s, "the session has ended");
		return;
	}
	(void)fe_to_selected(s);
	begin_step(s);
}

bool fe_operation_uses(const struct fe_imap *s, const struct imap_link *l)
{
	return s->cmd.operation != NULL && s->cmd.link == l;
}

void fe_operation_link_ready(struct fe_imap *s, struct imap_link *l)
{
	struct fe_operation *op = s->cmd.operation;
	struct buffer out = { 0 };

	imap_link_enable(l);
	if (!fe_once_tell(s, l, &s->cmd) && op->adds_messages) {
		op->kind->lost(s, "its next master may do it twice");
		return;
	}
	op->no_room = NULL;
	op->cause = NULL;
	op->kind->write(s, &out);
	if (op->cause != NULL && l->takes_cause)
		conn_writef(l->base.conn, "FC XCAUSE \"%s\"\r\n", op->cause); /* it has no response */
	s->cmd.is_sent = true;
	imap_link_command(l, buffer_bytes(&out));
	buffer_fini(&out);
}

/* A whole response is there. */
static void take_response(struct fe_imap *s, struct imap_link *l, struct bytes response)
{
	const struct fe_operation_kind *kind = s->cmd.operation->kind;
	struct imap_response r;

	if (l->is_last_segment) {
		if (s->cmd.operation->no_room != NULL)
			response = bytes_of(
				arena_printf(&s->cmd.arena, FE_TAG " NO [LIMIT] %s\r\n", s->cmd.operation->no_room));
		s->cmd.operation->no_room = NULL;
		if (!imap_response_parse(response, &r))
			return;
		if (bytes_starts(r.code, BYTES_LIT("XNOTMASTER")))
			fe_imap_link_deposed(s, l);
		else if (s->output.is_cut)
			fe_imap_bye(s, "[UNAVAILABLE] a message went while it was sent: please connect again");
		else
			kind->tagged(s, &r);
		return;
	}
	/* News come apart from answers where the server can resume: then what is left is the frontend's own. */
	if ((kind->untagged == NULL || !kind->untagged(s, response)) && fe_imap_is_news(s, l) &&
	    !(l->can_resume && fe_is_fetch(response)))
		conn_write(s->conn, response);
}

bool fe_operation_relays(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first)
{
	const struct fe_operation_kind *kind = s->cmd.operation->kind;

	if (!is_first)
		return l->is_relayed;
	l->is_relayed = kind->relays != NULL && kind->relays(s, segment);
	if (l->is_relayed && !s->output.is_cut)
		s->cmd.answer = (struct fe_answer){ 0 };
	return l->is_relayed;
}

void fe_operation_segment(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first, bool has_literal)
{
	struct fe_operation *op = s->cmd.operation;
	struct bytes tag = op->tag;
	struct buffer response;
	struct imap_response r;
	bool is_parsed = is_first && imap_response_parse(segment, &r);

	/* How far a command of ours is says nothing of the client's. */
	if (is_parsed && r.is_untagged && tag.n == 0 && bytes_starts_nocase(r.code, BYTES_LIT("INPROGRESS ")))
		return;
	if (is_first) {
		buffer_clear(&l->collect);
		op->is_discarding = false;
		l->is_last_segment = is_parsed && bytes_equal(r.tag, tag.n > 0 ? tag : BYTES_LIT(FE_TAG));
	}
	if (op->is_discarding)
		return;
	buffer_add(&l->collect, segment);
	if (has_literal) {
		if (l->collect.n + l->reader.literal_left > SMALL_RESPONSE &&
		    !imap_input_hold(&s->input, s->cmd.raw.n + op->held + l->collect.n + l->reader.literal_left)) {
			op->no_room = s->input.share.refusal;
			op->is_discarding = true;
		}
		return;
	}
	/* An idle link keeps no buffer. */
	response = l->collect;
	l->collect = (struct buffer){ 0 };
	take_response(s, l, buffer_bytes(&response));
	buffer_fini(&response);
}

void fe_operation_literal(struct imap_link *l, struct bytes piece)
{
	if (!l->session->cmd.operation->is_discarding)
		buffer_add(&l->collect, piece);
}
