/* script_rules.h - what ManageSieve and JMAP both do around a change of a script. Any thread. */
#ifndef ROOST_BACKEND_MANAGESIEVE_SCRIPT_RULES_H
#define ROOST_BACKEND_MANAGESIEVE_SCRIPT_RULES_H

#include "backend_private.h"

#define SCRIPT_IS_EMPTY "the script is empty"
#define SCRIPT_IS_TOO_LARGE "the script is too large (limit: sieve_maxscriptsize)"
#define SCRIPTS_ARE_TOO_MANY "too many scripts (limit: sieve_maxscripts)"

/* Whether a script may have SIZE bytes. A refusal is counted in the metrics. */
bool script_size_fits(struct backend *b, uint64_t size);
/* Whether TEXT compiles with the configured extensions. This can take long. */
bool script_compiles(const struct backend *b, struct bytes text, struct fault *why);
/* Count RESULT in the metrics if it is that of a limit or a quota. */
void script_count_result(struct backend *b, enum store_result result);
/* Log that USER has made the change IN. CONN is 0 for JMAP. */
void script_log_change(uint64_t conn, const char *user, const struct intent_script *in);

#endif
