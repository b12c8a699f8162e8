/* ops_quota.h - whether a change fits the quota roots. OK, OVER_QUOTA, FAILED. */
#ifndef ROOST_STORE_CHANGES_OPS_QUOTA_H
#define ROOST_STORE_CHANGES_OPS_QUOTA_H

#include "intent.h"

struct store_turn;

/* Whether MORE messages' bytes, messages and mailboxes fit in the root of mailbox NAME. */
enum store_result check_quota(struct store_turn *turn, struct bytes name, const uint64_t more[QUOTA_RESOURCES]);
/* Whether COUNT messages, which come to BYTES, may go from mailbox FROM (empty: from nowhere) to TO, and where
 * WITH_MAILBOX a mailbox with them: what stays in its root is nothing more. */
enum store_result check_quota_of_move(struct store_turn *turn, struct bytes from, struct bytes to, uint64_t bytes,
                                      uint64_t count, bool with_mailbox);
/* Whether a rename may be done. Also the results of find_mailbox(). */
enum store_result check_quota_of_rename(struct store_turn *turn, const struct intent_rename *in, struct arena *a);

#endif
