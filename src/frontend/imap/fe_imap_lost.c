/* fe_imap_lost.c - a session learns here, and nowhere else, that a connection to a server has ended, or that the server
 * has another master.
 *
 * The client goes on. A command is sent again to the next master if it has certainly done nothing, or does the same
 * when it is done twice, and the client gets what it does not have yet (fe_imap_again.h); else its outcome is unknown
 * and the answer is NO, as it is for a command that may crash masters (master_loss.h). The selected mailbox is put back
 * before the next command goes there (fe_imap_resume.c). Where one of these cannot be, the client is told BYE and comes
 * again. */
#include <stdlib.h>

#include "fe_imap.h"
#include "fe_imap_command.h"
#include "fe_imap_link.h"
#include "fe_imap_notify.h"
#include "fe_imap_operation.h"
#include "log.h"
#include "reply_outcome.h"

void fe_imap_selected_lost(struct fe_imap *s, const char *why)
{
	log_event(LOG_INFO, "frontend.imap.session_lost", LOG_U64("conn", s->id), LOG_STR("why", why));
	fe_imap_bye(s, "[UNAVAILABLE] the mailbox's server was lost: please connect again");
}

/* What stays of what L was for. False: the session ends. */
static bool survives(struct fe_imap *s, const struct imap_link *l)
{
	bool had_news = l->is_watching || s->selected.link == l;

	if (s->is_dead)
		return false;
	if (s->selected.link == l) {
		s->selected.link = NULL;
		if (!fe_resume_may(s)) {
			fe_imap_selected_lost(s, "it gave no ticket");
			return false;
		}
	}
	if (s->output.from == l) {
		s->output.from = NULL;
		s->output.is_cut = true;
		if (s->cmd.link != l || !fe_answer_lost(&s->cmd.answer)) {
			fe_imap_bye(
				s,
				"[UNAVAILABLE] a server was lost in the midst of what it said: please connect again");
			return false;
		}
	}
	if (had_news)
		fe_watch_lost(s, l->base.server);
	return true;
}

void fe_imap_link_dropped(struct fe_imap *s, struct imap_link *l)
{
	(void)survives(s, l);
	if (s->cmd.link == l)
		s->cmd.link = NULL;
}

bool fe_imap_may_repeat(const struct fe_imap *s)
{
	if (s->cmd.number == 0 || !s->cmd.is_sent)
		return true;
	if (s->cmd.operation != NULL)
		return !s->cmd.operation->adds_messages || s->cmd.change != 0;
	return (s->cmd.c.row->traits & IMAP_T_REPEATABLE) != 0 || s->cmd.change != 0;
}

void fe_imap_give_up(struct fe_imap *s, const char *why, const char *text)
{
	timed_request_end(&s->request, OUTCOME_FAILED, bytes_of(why));
	if (s->output.is_cut)
		fe_imap_selected_lost(s, why);
	else if (s->cmd.operation != NULL)
		s->cmd.operation->kind->lost(s, why);
	else
		fe_imap_end(s, "NO", text);
}

static void refuse_resend(struct fe_imap *s, const char *why)
{
	const bool is_change = (s->cmd.c.row->traits & IMAP_T_CHANGES) != 0;

	log_event(LOG_WARNING, "frontend.imap.not_resent", LOG_U64("conn", s->id), LOG_STR("user", s->user),
	          LOG_STR("command", imap_command_name(&s->cmd.c)), LOG_STR("server", s->cmd.server),
	          LOG_STR("why", why));
	fe_imap_give_up(s, why,
	                arena_printf(&s->cmd.arena, "[UNAVAILABLE] %s, so it was not tried again%s", why,
	                             is_change ? "; it may have taken effect" : ""));
}

/* The command at hand was sent to a server that is lost. */
static void send_again(struct fe_imap *s, const struct imap_link *l, const char *why)
{
	const char *refusal = master_losses_add(&s->cmd.deaths, l->base.end, l->epoch);

	if (s->cmd.c.verb == IMAP_IDLE && !s->cmd.is_idling) { /* only the answer to DONE is missing */
		fe_imap_end(s, "OK", "done");
	} else if (refusal != NULL) {
		refuse_resend(s, refusal);
	} else if (fe_imap_may_repeat(s) && s->cmd.losses++ < FRONTEND_LOSSES_MAX) {
		/* The client sees a mailbox's answer anew: it may be another one. */
		if (s->cmd.c.verb == IMAP_SELECT || s->cmd.c.verb == IMAP_EXAMINE)
			s->cmd.answer = (struct fe_answer){ 0 };
		(void)fe_answer_lost(&s->cmd.answer);
		s->cmd.deadline_ms = loop_now_ms(s->base.shard->loop) + FRONTEND_PATIENCE_MS;
		fe_imap_try_later(s, why);
	} else {
		fe_imap_give_up(s, why, FE_OUTCOME_UNKNOWN);
	}
}

void fe_imap_link_lost(struct fe_imap *s, struct imap_link *l, const char *why)
{
	if (s->selected.link == l)
		log_event(LOG_INFO, "frontend.imap.backend_lost", LOG_U64("conn", s->id),
		          LOG_STR("server", l->base.server), LOG_STR("why", why));
	if (!survives(s, l) || s->cmd.link != l)
		return;
	s->cmd.link = NULL;
	timed_request_refused(&s->request, outcome_of_scope(l->base.refusal));
	if (s->cmd.is_sent)
		send_again(s, l, why);
	else
		fe_imap_try_later(s, why);
}

/* The connection's end follows. Where the selected mailbox's server ends the session, not itself, the client is told
 * why: such as a right that was taken. A mailbox that is there no more may have moved to another server: then the
 * session goes on there. */
void fe_imap_link_bye(struct fe_imap *s, struct imap_link *l, const struct imap_response *r)
{
	char *text;

	l->base.end = master_end_of(r->rest);
	if (s->selected.link != l || bytes_equal_nocase_str(r->code, "UNAVAILABLE"))
		return;
	if (bytes_equal_nocase_str(r->code, "NONEXISTENT")) {
		fe_moved_ask(s);
		return;
	}
	text = bytes_to_str(r->rest);
	fe_imap_bye(s, text);
	free(text);
}

void fe_imap_link_deposed(struct fe_imap *s, struct imap_link *l)
{
	(void)master_losses_add(&s->cmd.deaths, MASTER_LEFT, l->epoch);
	imap_link_drop(l);
	if (!s->is_leaving)
		fe_imap_try_later(s, "it is not the master");
}
