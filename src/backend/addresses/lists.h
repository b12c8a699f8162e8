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

struct sieve_members;

struct book_list_request {
	struct store_view *view;
	struct bytes root;   /* of the user's tree; empty if the script has no user */
	struct arena *arena; /* the members live as long as it does */
	uint64_t until_ns;   /* of the monotonic clock; no card is read later */
	bool is_unfinished;  /* the result is false because the time is up, and the next request continues */
};
/* As `list` of struct sieve_host, for an address book. On a pool thread. */
bool lists_book_members(struct backend *b, struct book_list_request *q, struct bytes name,
                        struct sieve_members *members_r, struct fault *why);

#endif
