/* ops_subscribe.h - the subscriptions that change together with a mailbox of their user.
 *
 * These functions make entries that do not complete the current intent, and that are harmless without it. A
 * subscription that is over a limit, or for which there is no room, is left out. They return OK or FAILED. */
#ifndef ROOST_STORE_CHANGES_OPS_SUBSCRIBE_H
#define ROOST_STORE_CHANGES_OPS_SUBSCRIBE_H

#include "intent.h"

struct store_turn;

/* Bytes of journal for the subscription of USER to NAME. */
uint64_t subscription_cost(struct bytes user, struct bytes name);

/* Call this before the entry that creates the mailbox. */
enum store_result subscriptions_prepare_create(struct store_turn *turn, const struct intent_create *in);
/* Call these before and after the entry that renames the mailboxes. */
enum store_result subscriptions_prepare_rename(struct store_turn *turn, const struct intent_rename *in,
                                               struct arena *a);
enum store_result subscriptions_finish_rename(struct store_turn *turn, const struct intent_rename *in);

#endif
