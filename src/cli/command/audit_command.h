/* audit_command.h - records a command that was run from a shell in the audit log. */
#ifndef ROOST_CLI_AUDIT_COMMAND_H
#define ROOST_CLI_AUDIT_COMMAND_H

#include "args.h"

/* Call it after the command, with its exit status and its last error. IS_UNCONFIRMED: it has failed although its change
 * is stored. If a success cannot be recorded, a warning is printed. */
void audit_command(const struct args *a, int status, bool is_unconfirmed, const struct fault *why);

#endif
