/* setup_logins.h - gives a site strict logins (docs/reference/logins.md#strict-logins). The rules of
 * setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_LOGINS_H
#define ROOST_CLI_SETUP_LOGINS_H

#include "setup_private.h"

/* Take the value of a plan's line "logins". */
bool setup_logins_set(struct setup *s, const char *value, struct fault *why);
/* Ask all daemons, and advance the plan as far as they allow. */
bool setup_logins_advance(struct setup *s, struct fault *why);
/* Append `admins` and the keys of strict logins to a daemon's file. */
void setup_logins_add_keys(const struct setup *s, struct buffer *text);
/* Print the operator's next step towards strict logins, if there is one. */
void setup_logins_print_advice(const struct setup *s);

#endif
