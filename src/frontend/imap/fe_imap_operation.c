/* fe_imap_operation.c - what all operations have in common: their life, sending a command, putting responses together.
 */
#include "fe_imap_operation.h"

#include <stdlib.h>

#include "alloc.h"
#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_replies.h"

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

bool fe_operation_uses(const struct fe_imap *s, const struct imap_link *l)
{
	return s->cmd.operation != NULL && s->cmd.link == l;
}

void fe_operation_link_ready(struct fe_imap *s, struct imap_link *l)
{
	struct buffer out = { 0 };

	imap_link_enable(l);
	if (s->cmd.operation->kind->repeats && !fe_once_tell(s, l, &s->cmd)) {
		s->cmd.operation->kind->lost(s, "its next master may do it twice");
		return;
	}
	s->cmd.operation->kind->write(s, &out);
	s->cmd.is_sent = true;
	imap_link_command(l, buffer_bytes(&out));
	buffer_fini(&out);
}

/* A whole response is there. */
static void take_response(struct fe_imap *s, struct imap_link *l)
{
	const struct fe_operation_kind *kind = s->cmd.operation->kind;
	struct bytes response = buffer_bytes(&l->collect);
	struct imap_response r;

	if (l->is_last_segment) {
		if (!imap_response_parse(response, &r))
			return;
		if ((kind->repeats || s->output.is_cut) && bytes_starts(r.code, BYTES_LIT("XNOTMASTER")))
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
	struct bytes tag = s->cmd.operation->tag;
	struct imap_response r;
	bool is_parsed = is_first && imap_response_parse(segment, &r);

	/* How far a command of ours is says nothing of the client's. */
	if (is_parsed && r.is_untagged && tag.n == 0 && bytes_starts_nocase(r.code, BYTES_LIT("INPROGRESS ")))
		return;
	if (is_first) {
		buffer_clear(&l->collect);
		l->is_last_segment = is_parsed && bytes_equal(r.tag, tag.n > 0 ? tag : BYTES_LIT(FE_TAG));
	}
	buffer_add(&l->collect, segment);
	if (!has_literal)
		take_response(s, l);
}

void fe_operation_literal(struct imap_link *l, struct bytes piece)
{
	const struct fe_operation_kind *kind = l->session->cmd.operation->kind;

	if (kind->has_room == NULL || kind->has_room(l->session, l->collect.n + piece.n))
		buffer_add(&l->collect, piece);
}
