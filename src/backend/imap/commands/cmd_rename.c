/* RENAME (RFC 3501 section 6.3.5). An administrator's RENAME of an INBOX renames its user, and the form with the old
 * name and a server moves the mailboxes there (user_command.h). */
#include "answer.h"
#include "cyrus_rules.h"
#include "dispatch.h"
#include "mail_mailbox.h"
#include "placement.h"
#include "user_command.h"

static void mailbox_renamed(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	session_resume(s, r->error.code == MAIL_OK ? answer_ok(s->cmd, "renamed") : answer_error(s, s->cmd, &r->error));
}

static enum cmd_step rename_mailboxes(struct session *s, struct command *cmd)
{
	struct bytes from, to;

	if (!session_two_names(s, cmd, &from, &to))
		return CMD_DONE;
	mail_rename(&s->user, from, to, mailbox_renamed);
	return CMD_WANT_COMMIT;
}

enum cmd_step cmd_rename(struct session *s, struct command *cmd)
{
	struct bytes from, to;
	struct mail_error e;
	size_t partition;

	if (s->client.is_repeated)
		return rename_mailboxes(s, cmd);
	if (!session_two_names(s, cmd, &from, &to))
		return CMD_DONE;
	if (bytes_equal(from, to) && cmd->c.partition.n > 0) /* as cyradm sends it */
		return user_command_move(s, cmd, from, cmd->c.partition);
	if (!placement_is_here(s->user.server, cmd->c.partition, &partition))
		return answer_no(cmd, "CANNOT", "a mailbox gets another name or another server, not both");
	if (!mail_rename_is_possible(&s->user, from, to, partition, &e))
		return answer_error(s, cmd, &e);
	if (!cyrus_rules_allow_rename(s, cmd, from, to))
		return CMD_DONE;
	return user_command(s, cmd, from, to, rename_mailboxes);
}
