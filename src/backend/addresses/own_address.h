/* own_address.h - the addresses from which a user may send. */
#ifndef ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H
#define ROOST_BACKEND_DELIVERY_OWN_ADDRESS_H

#include "account_address.h"
#include "backend_private.h"

/* Whether ADDRESS is an alias, and whether that reaches USER. It allocates in A. Any thread. */
enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a);
/* Whether USER's external list ":senders" has ADDRESS. It may block, as lists_members() does. */
bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a);
/* Set *ACL_R to the rights of the shared FOLDER, on any server. False: it does not exist, or they are not known. */
typedef bool folder_acl_fn(void *arg, struct bytes folder, struct bytes *acl_r);
/* Whether ADDRESS is an alias of a shared folder for which USER may send (folder_senders.h). It allocates in A. */
bool own_address_is_shared(const struct config *config, struct bytes user, struct bytes address, folder_acl_fn *find,
                           void *arg, struct arena *a);
/* Whether some server may have the mailbox of the user with ADDRESS. */
typedef bool address_has_inbox_fn(void *arg, struct bytes address);
/* ADDRESS, in A, with '+' before its detail (address_forms.h). HAS_INBOX is asked for the longer names, because users
 * of Cyrus need no account. If a name might exist that this server cannot know, the result is ADDRESS itself. */
struct bytes own_address_form(const struct backend *b, struct bytes address, address_has_inbox_fn *has_inbox, void *arg,
                              struct arena *a);

/* account_main_address() for a USER of this server. */
struct bytes own_address_main(const struct backend *b, struct registry_txn *t, struct bytes user, struct arena *a);
/* On a site without a domain, find the account of an ADDRESS at any server's name, since the user may have moved. */
bool own_address_at_server(const struct backend *b, struct registry_txn *t, struct bytes address, struct arena *a,
                           struct account *account_r);
/* Whether A and B differ at most in their case and their details. */
bool own_address_is_same(struct bytes a, struct bytes b);
/* Whether ADDRESS is that of USER, whose account has the ID, an alias that reaches them, a shared address of theirs,
 * that of a user whose deputy they are, or in their list. It may block, also while LOOP asks the directory. False with
 * WHY if that is not known; otherwise its kind is FAULT_NONE. */
bool own_address_is_allowed(struct backend *b, struct loop *loop, struct bytes user, const char *id,
                            struct bytes address, struct fault *why);

#endif
