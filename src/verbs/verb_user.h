/* verb_user.h - what `roost user add` shares with `roost user create`. */
#ifndef ROOST_VERBS_VERB_USER_H
#define ROOST_VERBS_VERB_USER_H

#include "fault.h"

/* Ask for NAME's password on standard input, and put it into FILE. False with WHY also where IS_NEW is not so. */
bool verb_user_set_password(const char *file, const char *name, bool is_new, struct fault *why);

#endif
