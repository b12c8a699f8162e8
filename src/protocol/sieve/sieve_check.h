/* sieve_check.h - finds the errors in a script's includes without running it. Pure. */
#ifndef ROOST_SIEVE_SIEVE_CHECK_H
#define ROOST_SIEVE_SIEVE_CHECK_H

#include "sieve.h"

#define SIEVE_INCLUDE_DEPTH_MAX 10
#define SIEVE_INCLUDED_MAX 255

/* As `script` of struct sieve_host. The result must stay valid until the check ends. */
typedef const struct sieve_script *sieve_find_fn(void *arg, struct bytes name, bool is_global, struct fault *why);

/* Check the script NAME and every script that it may include, under whatever condition. FIND is called once
 * for each. False with WHY, which names script, line and cause: one is missing, does not compile, includes itself, or
 * exceeds a limit. */
bool sieve_check(struct bytes name, bool is_global, sieve_find_fn *find, void *arg, struct fault *why);
/* The same for a script that runs at IMAP events, where some extensions are errors. Those that follow a test of the
 * environment's "location" or "phase" are allowed, because the script may be meant for deliveries, too. */
bool sieve_check_for_events(struct bytes name, bool is_global, sieve_find_fn *find, void *arg, struct fault *why);
/* As sieve_check(), for a SCRIPT that has no name. */
bool sieve_check_compiled(const struct sieve_script *script, sieve_find_fn *find, void *arg, struct fault *why);

#endif
