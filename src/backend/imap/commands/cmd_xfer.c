/* XFER mailbox server, as Cyrus has it: a user, or a shared tree, moves to another server or partition. */
#include "answer.h"
#include "dispatch.h"
#include "imap_refusal.h"
#include "user_command.h"

enum cmd_step cmd_xfer(struct session *s, struct command *cmd)
{
	struct bytes root;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators move mailboxes to another server");
	if (!session_name(s, cmd, cmd->c.mailbox, &root))
		return CMD_DONE;
	if (imap_is_like_cyrus(s->backend->cfg, s->features) && names_above(root).n > 0 &&
	    names_is_user_root(names_top(root)))
		return answer_no(cmd, "CANNOT", IMAP_UNSUPPORTED ": move the user, with all folders");
	return user_command_move(s, cmd, root, cmd->c.partition);
}
