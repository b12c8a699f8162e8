/* scripts.h - stored scripts, compiled. Those of the same text share their memory, and those that are not in use take
 * a bounded amount. Any thread. */
#ifndef ROOST_BACKEND_SIEVE_SCRIPTS_H
#define ROOST_BACKEND_SIEVE_SCRIPTS_H

#include "backend_private.h"
#include "sieve_config.h"

/* The operator's first one, the user's own or the default, the operator's last one. */
enum delivery_script { SCRIPT_BEFORE, SCRIPT_OWN, SCRIPT_AFTER, SCRIPTS_AT_DELIVERY };

/* Whether any script runs for the user with that INBOX. Costs one look at the index. */
bool scripts_apply(struct backend *b, struct store_view *v, mailbox_id_t inbox);
/* Those that do, NULL for the others; they live as long as A. False with WHY: the user's own cannot be read or
 * compiled, and only the operator's are set. DEFERRED is as for scripts_find_or_defer(). */
bool scripts_for_delivery(struct backend *b, struct store_view *v, mailbox_id_t inbox, bool *deferred, struct arena *a,
                          const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY], struct fault *why);
/* That user's script NAME; INBOX 0: a global one. NULL: there is none, or, if WHY has a kind, it cannot be had. */
const struct sieve_script *scripts_find(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct bytes name,
                                        struct arena *a, struct fault *why);
/* The same. Unless DEFERRED is NULL, a script that would have to be compiled sets *DEFERRED and cannot be had. */
const struct sieve_script *scripts_find_or_defer(struct backend *b, struct store_view *v, mailbox_id_t inbox,
                                                 struct bytes name, bool *deferred, struct arena *a, struct fault *why);
/* The operator's file for WHICH, lent until the backend ends, and its key. NULL: the key is not set. */
const struct sieve_script *scripts_of_operator(const struct backend *b, enum delivery_script which, const char **key_r);
/* As the configuration has them. Lent until the backend ends. */
const struct sieve_options *scripts_options(const struct backend *b);
const struct sieve_config *scripts_config(const struct backend *b);

/* The name of the active script; the record of one (sieve_records.h). Lent by V, or in A. NO_MAILBOX: there is none. */
enum store_result scripts_active(struct store_view *v, mailbox_id_t inbox, struct bytes *name_r, struct fault *why);
enum store_result scripts_record(const struct backend *b, struct store_view *v, mailbox_id_t inbox, struct bytes name,
                                 struct arena *a, struct bytes *record_r, struct fault *why);
void scripts_metrics(struct backend *b, struct buffer *to);

/* ---- on the main thread; these read the operator's files ---- */

bool scripts_check_config(const struct config *c, struct fault *why);
/* NULL with WHY. */
struct scripts *scripts_new(const struct config *c, struct fault *why);
/* A fault is logged, and changes nothing. */
void scripts_reload(struct backend *b);
/* When no script is in use. Sets *S to NULL; NULL is allowed. */
void scripts_free(struct scripts **s);

#endif
