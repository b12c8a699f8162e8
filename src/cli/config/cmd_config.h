/* cmd_config.h - the check of a configuration that `roost config` shares with the start of a daemon. */
#ifndef ROOST_CLI_CMD_CONFIG_H
#define ROOST_CLI_CMD_CONFIG_H

#include "cli_daemon.h"

/* The row of ROLES for NAME, or NULL. */
const struct cli_daemon *config_find_role(const struct cli_daemon *roles, const char *name);
/* Print all problems of C, which config_examine() has read, on standard error, and return their number. If ROLE is
 * NULL, the checks for a specific daemon are skipped. */
size_t config_print_problems(const struct config *c, const struct cli_daemon *role);

#endif
