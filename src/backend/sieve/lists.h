/* lists.h - external lists (RFC 6134), from files and LDAP. */
#ifndef ROOST_BACKEND_SIEVE_LISTS_H
#define ROOST_BACKEND_SIEVE_LISTS_H

#include "backend_private.h"

/* As `list` of struct sieve_host, for USER; *MEMBERS_R lives as long as A. It may block for a bounded time: a pool
 * thread. */
bool lists_members(struct backend *b, struct bytes user, struct bytes name, struct arena *a, struct bytes *members_r,
                   struct fault *why);

#endif
