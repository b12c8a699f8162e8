/* ops_limit.h - checks the current intent against its struct user_limits. Only growth is refused. Results: OK, LIMIT,
 * FAILED. */
#ifndef ROOST_STORE_CHANGES_OPS_LIMIT_H
#define ROOST_STORE_CHANGES_OPS_LIMIT_H

#include "index_usage.h"
#include "intent.h"

struct entry;
struct store_turn;

/* Names a limit in the intent's answer (struct limit_hit), and returns STORE_LIMIT. */
enum store_result limit_reached(struct store_turn *turn, const char *reason, const char *key, uint64_t value);
/* The same for a mailbox that has run out of UIDs. */
enum store_result limit_uids_reached(struct store_turn *turn);

/* Whether a message with that BODY and STRUCTURE can be stored at all. */
enum store_result limit_check_message(struct store_turn *turn, struct bytes body, struct bytes structure);
/* Whether ACCOUNT may have MORE of KIND. */
enum store_result limit_check(struct store_turn *turn, enum usage_kind kind, account_t account, uint64_t more);
/* Whether the mailboxes that get another owner fit within that owner's limits. */
enum store_result limit_check_rename(struct store_turn *turn, const struct intent_rename *in);

/* Bytes by which an intent changes the attributes in one mailbox. The private ones of an intent belong to one user. */
struct metadata_growth {
	int64_t shared, private;
	account_t user;
	struct bytes user_name; /* of USER; borrowed */
};
void limit_add_growth(struct metadata_growth *g, struct bytes user, int64_t bytes);
/* Adds the attributes that a new message gets. */
void limit_add_changes(struct metadata_growth *g, const struct attribute_changes *changes);
/* MAILBOX is empty for the server. Also OVER_QUOTA, by the limit of annotations of its root. */
enum store_result limit_check_growth(struct store_turn *turn, struct bytes mailbox, const struct metadata_growth *g);
/* Whether the attributes that E gives to mailbox TO fit. They are removed from mailbox FROM, unless that is empty. */
enum store_result limit_check_given(struct store_turn *turn, struct bytes from, struct bytes to, const struct entry *e);

#endif
