/* DELETE (RFC 3501 section 6.3.4). What is below stays, and keeps the name alive as \NonExistent; but a user's INBOX
 * goes with all that is below it, and only administrators delete that. cyrus_rules.h can refuse more. */
#include "answer.h"
#include "cyrus_rules.h"
#include "mail_mailbox.h"
#include "selected.h"
#include "dispatch.h"
#include "user_command.h"

static void mailbox_deleted(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct store_view *v;
	struct mailbox m;

	if (r->error.code != MAIL_OK) {
		answer_change(c, r);
		return;
	}
	/* Who deletes the mailbox it has selected is left without one, not disconnected. */
	v = s->state == SESSION_SELECTED ? backend_view(s->backend, NULL) : NULL;
	if (v != NULL && selected_mailbox(s->selected, v, &m, NULL) == STORE_NO_MAILBOX)
		session_enter(s, SESSION_AUTHED);
	store_view_close(&v);
	session_resume(s, answer_ok(s->cmd, "deleted"));
}

static enum cmd_step delete_mailboxes(struct session *s, struct command *cmd)
{
	struct bytes internal;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	mail_delete(&s->user, internal, mailbox_deleted);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_delete(struct session *s, struct command *cmd)
{
	struct bytes internal;

	if (!session_name(s, cmd, cmd->c.mailbox, &internal))
		return CMD_DONE;
	if (s->client.is_repeated)
		return delete_mailboxes(s, cmd);
	if (!cyrus_rules_allow_delete(s, cmd, internal))
		return CMD_DONE;
	return user_command(s, cmd, internal, BYTES_NONE, delete_mailboxes);
}
