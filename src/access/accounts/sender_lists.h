/* sender_lists.h - the senders that a user allows or blocks (docs/reference/spam.md). Any thread.
 *
 * They are the member "senders" of the record in account_rules.h, so they follow the account as that record does. It
 * maps each entry, an address or a domain in lower case, to "allow" or "block". */
#ifndef ROOST_ACCOUNTS_SENDER_LISTS_H
#define ROOST_ACCOUNTS_SENDER_LISTS_H

#include "account_rules.h"

#define SENDER_LISTS_MEMBER "senders"
#define MAX_LISTED_SENDERS 500
#define MAX_LISTED_SENDER_LENGTH 254 /* bytes */

enum sender_action { SENDER_UNLISTED, SENDER_ALLOWED, SENDER_BLOCKED };

/* The action that the VALUE of an entry stands for. */
enum sender_action sender_action_of(const json_t *value);
/* ACTION is not SENDER_UNLISTED. */
const char *sender_action_name(enum sender_action action);
/* The entry for TEXT, which is an address, a domain or "@domain". False with WHY: it is malformed. */
bool sender_entry_parse(struct bytes text, char entry_r[MAX_LISTED_SENDER_LENGTH + 1], struct fault *why);
/* The part of an ENTRY or an address that is its domain. */
struct bytes sender_entry_domain(struct bytes entry);

/* Give the entry for TEXT the ACTION in RECORD. False with WHY: TEXT is malformed, the
 * lists are full, or the entry to be removed does not exist. RECORD is unchanged then. */
bool sender_lists_set(json_t *record, struct bytes text, enum sender_action action, struct fault *why);

/* The lists of the account with that exact name, lent by T. NULL: it has none. */
const json_t *sender_lists_of(struct registry_txn *t, struct bytes user);
/* LISTS is not NULL. */
enum sender_action sender_lists_find(const json_t *lists, struct bytes entry);

/* The entries that would match one address, from the address itself to its top-level domain. */
struct sender_entries {
	struct bytes entry; /* the current one */

	struct bytes rest;
	uint8_t room[MAX_LISTED_SENDER_LENGTH];
};
void sender_entries_begin(struct sender_entries *e, struct bytes address);
/* False: there are no more. */
bool sender_entries_next(struct sender_entries *e);

#endif
