/* cmd_user.h - what `roost user create` shares with `roost user add` and `roost import`. */
#ifndef ROOST_VERBS_VERB_USER_H
#define ROOST_VERBS_VERB_USER_H

#include "config.h"
#include "fault.h"

/* Ask for NAME's password on standard input, and put it into FILE. False with WHY also where IS_NEW is not so. */
bool account_set_password(const char *file, const char *name, bool is_new, struct fault *why);
/* Why a user called NAME may get no mail, as a static text; NULL if there is no such reason. */
const char *account_name_warning(const struct config *config, const char *name);

#endif
