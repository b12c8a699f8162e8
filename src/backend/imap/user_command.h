/* user_command.h - RENAME and DELETE of a user's INBOX by an administrator: the user has another name, or is gone, on
 * all servers and with all that is kept under the name. */
#ifndef ROOST_BACKEND_USER_USER_COMMAND_H
#define ROOST_BACKEND_USER_USER_COMMAND_H

#include "imap_session.h"

/* Have FROM become TO (empty: be deleted), which both live in the command's arena, and wait for it. ONLY_MAILBOXES goes
 * on with the command where it is not about users, or a daemon of the murder does not know how: then only mailboxes are
 * renamed or deleted. Returns what the handler returns. */
enum cmd_step user_command(struct session *s, struct command *cmd, struct bytes from, struct bytes to,
                           cmd_fn *only_mailboxes);

/* Have ROOT, a user's INBOX or the top of a shared tree, and all below it move to the server that WHERE names ("server"
 * or "server!partition"), and wait for it. Both live in the command's arena, or in the command. Only administrators
 * may.
 */
enum cmd_step user_command_move(struct session *s, struct command *cmd, struct bytes root, struct bytes where);

#endif
