/* account_address.h - the mail addresses of an account, and the account of an address. Results are in A, or are
 * borrowed from the arguments. Any thread. */
#ifndef ROOST_ACCOUNTS_ACCOUNT_ADDRESS_H
#define ROOST_ACCOUNTS_ACCOUNT_ADDRESS_H

#include "address.h"

#define ACCOUNT_MAX_LISTED_ADDRESSES 100

enum alias_owner { NOT_AN_ALIAS, ALIAS_OF_USER, ALIAS_OF_OTHERS };

/* Add the targets of ADDRESS. False: it is neither an alias, nor a user's address in an alias domain. */
bool account_alias_targets(struct registry_txn *t, const struct config *config, struct bytes address,
                           struct address_targets *targets);
/* Whether ADDRESS is such an address, and whether it reaches USER. */
enum alias_owner account_alias_owner(struct registry_txn *t, const struct config *config, struct bytes user,
                                     struct bytes address, struct arena *a);
/* The address of USER. A user without a domain has the default one, else the first of the cluster, else the name of
 * their SERVER. */
struct bytes account_main_address(struct registry_txn *t, const struct config *config, struct bytes user,
                                  const char *server, struct arena *a);
/* Whether ACCOUNT can have an address in DOMAIN: it is one of the cluster's, or that of its main address. */
bool account_has_domain(struct registry_txn *t, const struct config *config, const struct account *account,
                        struct bytes domain, struct arena *a);
/* The main address, and then the other addresses that reach ACCOUNT: its aliases, also through other aliases, and the
 * names that are valid in every domain. Returns their number. */
size_t account_addresses(struct registry_txn *t, const struct config *config, const struct account *account,
                         struct arena *a, struct bytes **list_r);
/* The account whose own address in one of the cluster's domains is ADDRESS, or the only target of that alias. */
bool account_at_address(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                        struct account *account_r);

#endif
