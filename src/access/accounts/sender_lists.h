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
/* Give TEXT, which is an address, a domain or "@domain", the ACTION in RECORD. False with WHY: TEXT is malformed, the
 * lists are full, or the entry to be removed does not exist. RECORD is unchanged then. */
bool sender_lists_set(json_t *record, struct bytes text, enum sender_action action, struct fault *why);

/* The lists of the account with that exact name, lent by T. NULL: it has none. */
const json_t *sender_lists_of(struct registry_txn *t, struct bytes user);
/* The most specific entry decides. Only VERIFIED, the address for which the filter vouches, can be allowed; it may be
 * empty. CLAIMED has the addresses that the message names as its sender, each followed by a line feed. */
enum sender_action sender_lists_judge(const json_t *lists, struct bytes verified, struct bytes claimed);

#endif
