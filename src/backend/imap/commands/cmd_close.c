/* CLOSE (RFC 3501 section 6.4.2): expunge without a word, then leave. UNSELECT (RFC 3691): just leave. */
#include "answer.h"
#include "selected.h"
#include "dispatch.h"

static enum cmd_step leave(struct session *s, struct command *cmd)
{
	cmd->is_quiet = true;
	session_enter(s, SESSION_AUTHED);
	return answer_ok(cmd, "left");
}

static void expunged(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;

	cmd->is_quiet = true;
	if (r->error.code == MAIL_OK || r->error.code == MAIL_NO_MAILBOX) {
		if (s->state == SESSION_SELECTED)
			(void)leave(s, cmd);
		session_resume(s, CMD_DONE);
	} else {
		session_resume(s, answer_error(s, cmd, &r->error));
	}
}

enum cmd_step cmd_close(struct session *s, struct command *cmd)
{
	const struct mail_handle mailbox = selected_handle(s->selected);

	if (s->selected->is_readonly || !access_grants(MAY_EXPUNGE, s->selected->rights))
		return leave(s, cmd);
	mail_expunge_all(&s->user, &mailbox, s->selected->count + SELECTED_MORE, expunged);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_unselect(struct session *s, struct command *cmd)
{
	return leave(s, cmd);
}
