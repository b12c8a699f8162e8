/* XFER mailbox server, as Cyrus has it: a user, or a shared tree, moves to another server or partition. */
#include "answer.h"
#include "dispatch.h"
#include "user_command.h"

enum cmd_step cmd_xfer(struct session *s, struct command *cmd)
{
	struct bytes root;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators move mailboxes to another server");
	if (!session_name(s, cmd, cmd->c.mailbox, &root))
		return CMD_DONE;
	return user_command_move(s, cmd, root, cmd->c.partition);
}
