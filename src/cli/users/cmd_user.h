/* cmd_user.h - what `roost user create` shares with `roost user add` and `roost import`. */
#ifndef ROOST_VERBS_VERB_USER_H
#define ROOST_VERBS_VERB_USER_H

#include "args.h"
#include "installed.h"

/* Ask for NAME's password on standard input, and put it into users_file. False with WHY also where IS_NEW is not so. */
bool account_set_password(const struct config *config, const char *name, bool is_new, struct fault *why);
/* NAME as CONFIG's users_file spells it; the caller frees. NULL with WHY. */
char *account_file_name(const struct config *config, const char *name, struct fault *why);
/* As `choose_config`: the frontend's configuration, which lists the privileged accounts, or else the administrator's.
 */
enum installed_need account_choose_config(const struct args *a);
/* Why a user called NAME may get no mail, as a static text; NULL if there is no such reason. */
const char *account_name_warning(const struct config *config, const char *name);

#endif
