/* lists.h - external lists (RFC 6134), from files, LDAP and address books. */
#ifndef ROOST_BACKEND_SIEVE_LISTS_H
#define ROOST_BACKEND_SIEVE_LISTS_H

#include "backend_private.h"

/* Whether the keys sieve_list-* are well formed. */
bool lists_check(const struct config *c, struct fault *why);
/* The same, and whether their searches in LDAP are. A mistake in those does not stop the start. */
bool lists_check_searches(const struct config *c, struct fault *why);
/* The backend's cache. lists_free() sets *L to NULL; NULL is allowed. */
struct lists *lists_new(const struct config *c);
void lists_free(struct lists **l);

/* As `list` of struct sieve_host, for a configured list and USER; *MEMBERS_R lives as long as A. It may block for a
 * bounded time: a pool thread. */
bool lists_members(struct backend *b, struct bytes user, struct bytes name, struct arena *a, struct bytes *members_r,
                   struct fault *why);
/* The same for the address books in the tree ROOT, which is empty if the script has no user. */
bool lists_book_members(struct backend *b, struct store_view *v, struct bytes root, struct bytes name, struct arena *a,
                        struct bytes *members_r, struct fault *why);

#endif
