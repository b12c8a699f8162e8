/* own_address.h - the addresses from which a user may send. */
#ifndef ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H
#define ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H

#include "backend_private.h"

struct registry_txn;

enum alias_owner { NOT_AN_ALIAS, ALIAS_OF_USER, ALIAS_OF_OTHERS };

/* Whether ADDRESS is an alias, and whether that reaches USER. It allocates in A. Any thread. */
enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a);
/* Whether USER's external list ":senders" has ADDRESS. It may block, as lists_members() does. */
bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a);

/* The address of USER, in A or USER itself. A user without a domain has the default one, else the first of the cluster,
 * else the server's name. */
struct bytes own_address_main(const struct backend *b, struct registry_txn *t, struct bytes user, struct arena *a);
/* Whether A and B differ at most in their case and their details. */
bool own_address_is_same(struct bytes a, struct bytes b);
/* Whether ADDRESS is that of USER, whose account has the ID, or an alias that reaches them, or in their list. It may
 * block. False with WHY if the list cannot be read; otherwise its kind is FAULT_NONE. */
bool own_address_is_allowed(struct backend *b, struct bytes user, const char *id, struct bytes address,
                            struct fault *why);

#endif
