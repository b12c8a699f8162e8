/* cmd_quarantine.h - what other commands need to know about the quarantine. */
#ifndef ROOST_CLI_USERS_CMD_QUARANTINE_H
#define ROOST_CLI_USERS_CMD_QUARANTINE_H

#include "config.h"
#include "fault.h"

/* Ask all masters for copies of a user's mailboxes. ACCOUNT is the user's id, or empty if it is not known; INBOX is an
 * internal name. Blocks. False with WHY: a FAULT_CLIENT has the commands that delete the copies, and any other fault
 * means that a server could not be asked. */
bool quarantine_check_no_copies(const struct config *config, struct bytes account, struct bytes inbox,
                                struct fault *why);

#endif
