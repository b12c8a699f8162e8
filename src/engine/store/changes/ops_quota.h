/* ops_quota.h - whether a change fits the quota roots. OK, OVER_QUOTA, FAILED. */
#ifndef ROOST_STORE_CHANGES_OPS_QUOTA_H
#define ROOST_STORE_CHANGES_OPS_QUOTA_H

#include "intent.h"

struct index_set;
struct store_turn;

/* index_quota_in_use(), or a function that adds to its result. */
typedef enum kv_result quota_reader_fn(const struct index_set *set, struct bytes name, struct quota *q);
/* READ the root of the mailbox NAME in all partitions (store_quotas.c). Other partitions are read as they are
 * committed. One that is being reopened is left out. */
enum kv_result quota_root_on_server(struct store_turn *turn, quota_reader_fn *read, struct bytes name, struct quota *q);
/* The quotas that apply to a mailbox. One that does not exist has an empty root and no limits. */
enum { QUOTA_OF_ROOT, QUOTA_OF_DOMAIN, QUOTA_SCOPES };
/* Those of the mailbox NAME, which they borrow. OK or FAILED. */
enum store_result find_quotas(struct store_turn *turn, struct bytes name, struct quota quotas_r[QUOTA_SCOPES]);
/* Whether MORE fits the quotas of the mailbox TO. A quota that also applies to FROM, which may be empty, is checked
 * against MORE_WITHIN instead. */
enum store_result check_quotas_between(struct store_turn *turn, struct bytes from, struct bytes to,
                                       const uint64_t more[QUOTA_RESOURCES],
                                       const uint64_t more_within[QUOTA_RESOURCES]);

/* Whether MORE messages' bytes, messages and mailboxes fit in the root of mailbox NAME. */
enum store_result check_quota(struct store_turn *turn, struct bytes name, const uint64_t more[QUOTA_RESOURCES]);
/* The same for MORE bytes of metadata or annotations. */
enum store_result check_annotation_quota(struct store_turn *turn, struct bytes name, uint64_t more);
/* Whether COUNT messages, which come to BYTES, may go from mailbox FROM (empty: from nowhere) to TO, and where
 * WITH_MAILBOX a mailbox with them: what stays in its root is nothing more. */
enum store_result check_quota_of_move(struct store_turn *turn, struct bytes from, struct bytes to, uint64_t bytes,
                                      uint64_t count, bool with_mailbox);
/* Whether a rename may be done. Also the results of find_mailbox(). */
enum store_result check_quota_of_rename(struct store_turn *turn, const struct intent_rename *in, struct arena *a);

#endif
