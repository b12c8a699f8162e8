/* postfix_names.h - the settings of Postfix that name the host, and its aliases for root and the postmaster. Debian or
 * the operator has chosen their values, so setup only corrects them. */
#ifndef ROOST_CLI_SETUP_POSTFIX_NAMES_H
#define ROOST_CLI_SETUP_POSTFIX_NAMES_H

#include "setup_private.h"

struct postfix_correction {
	const char *name, *present, *wanted;
};

struct postfix_corrections {
	struct postfix_correction at[4];
	size_t count;
};

/* Find the corrections for the host of the frontend with the configuration FRONTEND, which has `defaultdomain` and
 * `public_name`. Nothing is changed. */
bool postfix_names_examine(struct setup *s, const struct config *frontend, struct postfix_corrections *corrections_r,
                           struct fault *why);

#endif
