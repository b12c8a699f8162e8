/* managesieve_global.h - an administrator's commands on the global scripts in the registry. */
#ifndef ROOST_BACKEND_MANAGESIEVE_MANAGESIEVE_GLOBAL_H
#define ROOST_BACKEND_MANAGESIEVE_MANAGESIEVE_GLOBAL_H

#include "managesieve_session.h"

#define GLOBAL_SCRIPTS_MAX 1000 /* also in the text of its refusal */

/* Whether changes go to the registry, and no longer to this server's store. */
bool global_scripts_are_the_sites(void);
/* Make the change IN, which is copied. DONE's result has an intent and an answer as for INTENT_SCRIPT, unless its
 * error is set. */
void global_scripts_change(struct managesieve_session *s, const struct intent_script *in, mail_done_fn *done);

/* Call FN for each script. False, without a call: this server's store still has them. */
typedef void global_script_fn(void *arg, struct bytes name, bool is_active);
bool global_scripts_each(const struct backend *b, global_script_fn *fn, void *arg);

#endif
