/* own_address.h - the addresses beside their own from which a user may send. */
#ifndef ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H
#define ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H

#include "backend_private.h"

enum alias_owner { NOT_AN_ALIAS, ALIAS_OF_USER, ALIAS_OF_OTHERS };

/* Whether ADDRESS is an alias, and whether that reaches USER. It allocates in A. Any thread. */
enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a);
/* Whether USER's external list ":senders" has ADDRESS. It may block, as lists_members() does. */
bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a);

#endif
