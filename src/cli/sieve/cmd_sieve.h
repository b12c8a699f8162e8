/* cmd_sieve.h - what the Sieve commands share with each other and with `roost user lock`. */
#ifndef ROOST_CLI_CMD_SIEVE_H
#define ROOST_CLI_CMD_SIEVE_H

#include "config.h"
#include "printer.h"

/* Print the list "scripts" of USER, with the text of the active one. False with WHY. */
bool sieve_print_for_review(const struct config *config, const char *user, struct printer *out, struct fault *why);
/* Whether USER has an active script. False with WHY: that is not known. */
bool sieve_find_active(const struct config *config, const char *user, bool *exists_r, struct fault *why);

/* clang-format off */
#define OPTION_SIEVE_CONFIG \
	{ .name = "-C", .value = "FILE", \
	  .help = "Apply the limits in this backend configuration instead of the defaults." }
/* clang-format on */

#endif
