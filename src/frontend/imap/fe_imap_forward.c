/* fe_imap_forward.c - commands to backends, and their answers back: byte for byte, but for what only proxies are told.
 */
#include <stdio.h>
#include <string.h>

#include "admin_audit.h"
#include "fe_imap.h"
#include "fe_imap_ahead.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "log.h"
#include "outcomes.h"

static void retry_now(void *arg)
{
	struct fe_imap *s = arg;

	timer_free(&s->cmd.retry);
	fe_moved_follow(s);
	if (!s->output.is_cut && fe_moved_is_split(s))
		fe_imap_reroute(s);
	else
		fe_imap_try(s);
}

void fe_imap_retry(struct fe_imap *s, loop_fn *again)
{
	timer_free(&s->cmd.retry);
	s->cmd.retry = timer_new(s->base.shard->loop, again, s);
	timer_start(s->cmd.retry, fe_wait_ms(&s->cmd.wait, s->cmd.deadline_ms, loop_now_ms(s->base.shard->loop)), 0);
}

/* A lost master may have carried out the command, so it waits for the next one, which knows. */
bool fe_imap_is_late(const struct fe_imap *s)
{
	const struct frontend *fe = fe_imap_frontend(s);

	if (loop_now_ms(s->base.shard->loop) >= s->cmd.deadline_ms)
		return true;
	return s->cmd.losses > 0 ? locations_is_down(fe->locations, s->cmd.server)
	                         : outcomes_is_hopeless(fe->outcomes, s->cmd.server, TRAFFIC_IMAP);
}

void fe_imap_try_later(struct fe_imap *s, const char *why)
{
	char text[200];

	s->cmd.is_sent = false;
	s->cmd.link = NULL;
	fe_moved_follow(s);
	if (!fe_imap_is_late(s)) {
		timed_request_retry(&s->request, why);
		fe_imap_retry(s, retry_now);
		return;
	}
	timed_request_end(&s->request, OUTCOME_FAILED, bytes_of(why));
	(void)snprintf(text, sizeof(text), "[UNAVAILABLE] the server %.60s cannot be reached now: %.80s", s->cmd.server,
	               why);
	log_event(LOG_WARNING, "frontend.imap.given_up", LOG_U64("conn", s->id), LOG_STR("server", s->cmd.server),
	          LOG_STR("why", why));
	if (fe_has_selected(s) && s->selected.link == NULL && strcmp(s->selected.server, s->cmd.server) == 0)
		fe_imap_selected_lost(s, why);
	else
		fe_imap_give_up(s, why, text);
}

static void send_command(struct fe_imap *s)
{
	imap_link_enable(s->cmd.link);
	if ((s->cmd.c.row->traits & IMAP_T_CHANGES) != 0 && !fe_once_tell(s, s->cmd.link, &s->cmd) &&
	    (s->cmd.c.row->traits & IMAP_T_REPEATABLE) == 0) {
		fe_imap_end(s, "NO", FE_OUTCOME_UNKNOWN);
		return;
	}
	s->cmd.is_sent = true;
	imap_link_command(s->cmd.link, buffer_bytes(&s->cmd.raw));
	fe_ahead_send(s);
}

void fe_imap_try(struct fe_imap *s)
{
	const char *why;
	struct imap_link *l = imap_link_get(s, s->cmd.server, &why);

	if (s->is_leaving)
		return;
	fe_imap_outcome_begin(s);
	if (l == NULL) {
		fe_imap_try_later(s, why);
		return;
	}
	s->cmd.link = l;
	if (fe_link_is_ready(&l->base))
		fe_imap_link_ready(s, l);
}

void fe_imap_link_ready(struct fe_imap *s, struct imap_link *l)
{
	if (s->cmd.link == l && s->cmd.is_sent)
		return;
	if (fe_resume_begin(s, l))
		return;
	if (s->cmd.link != l) {
		imap_link_enable(l); /* the client hears of something by it */
		return;
	}
	if (s->cmd.is_for_selected && fe_has_selected(s) && s->selected.link != l)
		fe_imap_try_later(s, "the selected mailbox has moved");
	else if (s->cmd.operation != NULL)
		fe_operation_link_ready(s, l);
	else
		send_command(s);
}

/* The tagged line came. */

static void pass_final(struct fe_imap *s)
{
	fe_imap_write(s, buffer_bytes(&s->cmd.final));
	fe_imap_done(s);
}

static void finish(struct fe_imap *s, struct imap_link *l, struct bytes segment, const struct imap_response *r)
{
	bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	if (bytes_starts(r->code, BYTES_LIT("XNOTMASTER"))) {
		fe_imap_link_deposed(s, l);
		return;
	}
	if (!fe_answer_is_whole(&s->cmd.answer)) {
		fe_imap_bye(s, "[UNAVAILABLE] a message went while it was sent: please connect again");
		return;
	}
	fe_trace_response(s, s->cmd.text, r);
	fe_selected_answered(s, l, r);
	admin_audit_answer(&s->cmd.arena, s->cmd.audit, is_ok, r->rest);
	buffer_add(&s->cmd.final, segment);
	s->cmd.link = NULL; /* the command is done, even if the connection is lost now */
	if (is_ok && (s->cmd.c.row->traits & IMAP_T_CHANGES_LIST) != 0) {
		fe_imap_sync_then(s, pass_final); /* so that the client's next LIST or SELECT finds what it just made */
		return;
	}
	fe_imap_write(s, buffer_bytes(&s->cmd.final));
	if (!fe_ahead_advance(s, l))
		fe_imap_done(s);
}

/* A segment of the answer to the command at hand, or of something that L has to say without being asked. */
static void pass_segment(struct fe_imap *s, struct imap_link *l, struct bytes segment, const struct imap_response *r,
                         bool is_first, bool has_more)
{
	const struct fe_segment seg = { segment, is_first, has_more, l->reader.is_in_line, l->reader.literal_left };
	bool is_answer = s->cmd.link == l && s->cmd.is_sent;
	enum fe_again again = FE_AGAIN_PASS;

	if (is_answer && is_first && r->is_continuation) {
		/* It was taken up here, so it is not what ends servers: a client may stay in IDLE for many of them. */
		if (s->cmd.c.verb == IMAP_IDLE) {
			s->cmd.losses = 0;
			s->cmd.deaths = (struct master_losses){ 0 };
		}
		if (s->cmd.has_continued)
			return;
		s->cmd.has_continued = true;
	} else if (is_answer && !(is_first && bytes_starts_nocase(r->code, BYTES_LIT("INPROGRESS ")))) {
		again = fe_answer_segment(&s->cmd.answer, &seg);
	}
	if (again == FE_AGAIN_FAIL) {
		fe_imap_bye(s, "[UNAVAILABLE] a message went while it was sent: please connect again");
	} else if (again == FE_AGAIN_PASS) {
		conn_write(s->conn, segment);
		fe_imap_passed(s, l, has_more);
	}
}

void fe_imap_link_segment(struct fe_imap *s, struct imap_link *l, struct bytes segment, bool is_first, bool has_literal)
{
	struct imap_response r = { 0 };
	bool is_parsed = is_first && imap_response_parse(segment, &r);

	if (is_parsed && r.is_untagged && bytes_equal_nocase_str(r.word, "BYE")) {
		fe_imap_link_bye(s, l, &r);
		return;
	}
	if (is_parsed && r.is_untagged && bytes_equal_nocase_str(r.code, "NOTIFICATIONOVERFLOW")) {
		fe_notify_overflow(s);
		return;
	}
	if (s->cmd.link == l && s->cmd.is_sent)
		fe_imap_outcome_note(s, is_parsed ? &r : NULL);
	if (fe_operation_uses(s, l) && !fe_operation_relays(s, l, segment, is_first)) {
		fe_operation_segment(s, l, segment, is_first, has_literal);
		return;
	}
	if (s->cmd.link == l && s->cmd.is_sent && is_parsed && !r.is_untagged && !r.is_continuation && !has_literal &&
	    bytes_equal(r.tag, s->cmd.c.tag)) {
		finish(s, l, segment, &r);
		return;
	}
	if (is_first && !has_literal && s->cmd.link == l && s->cmd.c.verb == IMAP_LSUB && fe_is_hidden_lsub(s, segment))
		return;
	pass_segment(s, l, segment, &r, is_first, has_literal);
}

void fe_imap_link_literal(struct fe_imap *s, struct imap_link *l, struct bytes piece)
{
	if (s->cmd.link == l)
		fe_imap_outcome_note(s, NULL);
	if (fe_operation_uses(s, l) && !l->is_relayed) {
		fe_operation_literal(l, piece);
		return;
	}
	if (s->cmd.link == l && s->cmd.is_sent)
		fe_answer_literal(&s->cmd.answer, &piece);
	if (piece.n == 0)
		return;
	fe_imap_passed(s, l, true);
	conn_write_through(s->conn, piece);
}
