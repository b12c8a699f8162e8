/* colleagues.h - who is in a domain's address book (docs/calendars.md). The result depends only on the registry and on
 * the keys that name privileged accounts, so all daemons agree on it. Any thread. */
#ifndef ROOST_ACCOUNTS_COLLEAGUES_H
#define ROOST_ACCOUNTS_COLLEAGUES_H

#include "config.h"
#include "registry_txn.h"

/* A flag in a domain's record: its users have the book. */
#define COLLEAGUES_ENABLED "address_book"
/* A flag in the record of an account or an alias: it is left out. */
#define COLLEAGUES_HIDDEN "hidden"

#define COLLEAGUES_MAX 50000 /* users, and as many aliases */
#define COLLEAGUE_MAX_ADDRESSES 5

struct colleague {
	struct bytes key;                                /* an account's id, or an alias's address */
	struct bytes name;                               /* the display name; may be empty */
	struct bytes addresses[COLLEAGUE_MAX_ADDRESSES]; /* its own, and then those in alias domains */
	size_t address_count;
	bool is_room;
};

/* The normalized domain whose book USER has, which belongs to T. Empty: they have none. */
struct bytes colleagues_domain_of(struct registry_txn *t, const struct config *config, struct bytes user);

/* C is lent for the call. */
typedef void colleague_fn(void *arg, const struct colleague *c);
/* Call FN for the aliases of DOMAIN in the order of their addresses, and then for its users from the oldest to the
 * newest. It reads all of the domain's records, so do not call it on a loop. */
void colleagues_each(struct registry_txn *t, const struct config *config, struct bytes domain, colleague_fn *fn,
                     void *arg);
/* Append the settings of CONFIG on which that depends. */
void colleagues_add_settings(const struct config *config, struct buffer *to);

#endif
