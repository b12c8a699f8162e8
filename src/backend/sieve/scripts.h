/* scripts.h - stored scripts, compiled. Those of the same text share their memory, and those that are not in use take
 * a bounded amount. Any thread. */
#ifndef ROOST_BACKEND_SIEVE_SCRIPTS_H
#define ROOST_BACKEND_SIEVE_SCRIPTS_H

#include "backend_private.h"
#include "sieve.h"

/* The operator's first one, the user's own or the default, the operator's last one. */
#define SCRIPTS_AT_DELIVERY 3

/* Whether any script runs for the user with that INBOX. Costs one look at the index. */
bool scripts_apply(struct backend *b, struct store_view *v, mailbox_id_t inbox);
/* Those that do, in their order; they live as long as A. False with WHY: one cannot be read or compiled. */
bool scripts_for_delivery(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct arena *a,
                          const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY], size_t *count_r,
                          struct fault *why);
/* That user's script NAME; INBOX 0: a global one. NULL: there is none, or, if WHY has a kind, it cannot be had. */
const struct sieve_script *scripts_find(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct bytes name,
                                        struct arena *a, struct fault *why);
/* As the configuration has them. Lent until the backend ends. */
const struct sieve_options *scripts_options(const struct backend *b);

#endif
