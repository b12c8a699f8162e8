/* create_check.h - whether the user may make a mailbox of a name, and which ACL it gets: both come from the nearest
 * mailbox above, on whichever server that is. The directory is asked for those that are not here. */
#ifndef ROOST_BACKEND_IMAP_CREATE_CHECK_H
#define ROOST_BACKEND_IMAP_CREATE_CHECK_H

#include "imap_session.h"

/* The mailbox may be made, with ACL, which lives in the command's arena: go on with the command. */
typedef enum cmd_step create_allowed_fn(struct session *s, struct command *cmd, struct bytes acl);

/* Check INTERNAL, which lives in the command's arena, for CREATE or RENAME. ALLOWED is called now or later, or never:
 * then the tagged answer is set, such as where there is a mailbox of that name. Returns what the handler returns. */
enum cmd_step create_check(struct session *s, struct command *cmd, struct bytes internal, create_allowed_fn *allowed);

#endif
