/* send_as.h - the users and groups who may send as a user (docs/reference/sending.md).
 *
 * They are that owner's deputies. The owner's record in RULES_RECORDS lists them by their ids, so a rename keeps the
 * right, and a reused name inherits nothing. It never crosses a domain, so a deputy's mail counts against the limit of
 * the owner's domain. Texts belong to the transaction unless noted. Any thread. */
#ifndef ROOST_ACCOUNTS_SEND_AS_H
#define ROOST_ACCOUNTS_SEND_AS_H

#include "address.h"

/* The record's member: [{ "deputy": account id } or { "deputy": group id, "group": name }...]. */
#define SEND_AS_MEMBER "send_as"

#define SEND_AS_MAX_ENTRIES 100        /* users and groups in one owner's list */
#define SEND_AS_MAX_LISTED_MEMBERS 250 /* of its groups together, so that all names fit into a socketmap's reply */
#define SEND_AS_MAX_OWNERS 100         /* that send_as_owners() returns */

/* ---- the right ---- */

/* Whether the account DEPUTY may send as OWNER now. */
bool send_as_allows(struct registry_txn *t, const struct config *config, const struct account *owner,
                    const struct account *deputy);
/* Find the account of ADDRESS as account_at_address() does. False: there is none, or DEPUTY may not send as it. */
bool send_as_find_owner(struct registry_txn *t, const struct config *config, struct bytes address,
                        const struct account *deputy, struct account *owner_r);
/* Set *OWNERS_R to the accounts as which DEPUTY may send, in an array in A, and return their number. It is for a
 * daemon's copy of the registry. */
size_t send_as_owners(struct registry_txn *t, const struct config *config, const struct account *deputy,
                      struct arena *a, struct account **owners_r);

/* Whether OWNER's groups together have more than SEND_AS_MAX_LISTED_MEMBERS. */
bool send_as_has_large_groups(struct registry_txn *t, const struct config *config, const struct account *owner);
/* Add those who may send as OWNER now to SENDERS. If OWNER has large groups, the members of all groups are left out. */
void send_as_add_deputies(struct registry_txn *t, const struct config *config, const struct account *owner,
                          struct address_targets *senders);

/* ---- the list ---- */

struct send_as_entry {
	const char *id;    /* of the account or the group */
	const char *group; /* the group's name; empty for a user */
};

/* A new array of the names in OWNER's list, such as "ann" and "group:staff". It omits deleted users and groups, and
 * those that are no longer in OWNER's domain. */
json_t *send_as_names(struct registry_txn *t, const struct config *config, const struct account *owner);
/* Whether the user or group NAME can be in OWNER's list, by its domain. */
bool send_as_is_same_domain(const struct config *config, const struct account *owner, struct bytes name);

/* These are for updates. An entry that is already present, or absent, is no error. */

/* False with WHY: the list is full. */
bool send_as_add(struct registry_txn *t, const struct config *config, const struct account *owner,
                 struct send_as_entry entry, struct fault *why);
/* Returns whether the list had the entry. */
bool send_as_remove(struct registry_txn *t, const struct account *owner, struct send_as_entry entry);

#endif
