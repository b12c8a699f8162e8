/* index_quota.h - the index's records of quota roots, whose counters follow the mailboxes. */
#ifndef ROOST_STORE_INDEX_INDEX_QUOTA_H
#define ROOST_STORE_INDEX_INDEX_QUOTA_H

#include "index_tables.h"

struct mailbox;

/* The root of that very name; the nearest root of a mailbox, which need not exist. NOT_FOUND: there is none. ROOT and
 * MAILBOX are borrowed by q_r. */
enum kv_result index_quota(struct kv_txn *t, struct bytes root, struct quota *q_r);
enum kv_result index_quota_of(struct kv_txn *t, struct bytes mailbox, struct quota *q_r);
/* The same as users see it and limits judge it: a root that is an INBOX has its scripts, too. The stored counters do
 * not, since attributes come and go in many ways. */
enum kv_result index_quota_in_use(struct kv_txn *t, struct bytes mailbox, struct quota *q_r);
/* Mailbox ID is about to have record M (NULL: none any more): its roots are charged with the difference. */
enum kv_result index_recount(struct kv_txn *t, mailbox_id_t id, const struct mailbox *m);
/* Give ROOT these limits, and make it where it does not exist. */
enum kv_result index_set_quota(struct kv_txn *t, struct bytes root, const struct quota_limits *limits);
/* The mailbox FROM is TO now: a root of its name goes with it, unless there is one already. */
enum kv_result index_move_quota(struct kv_txn *t, struct bytes from, struct bytes to);
/* The mailbox NAME is gone: with it go its root and those above, where they have no mailbox left. */
enum kv_result index_tidy_quotas(struct kv_txn *t, struct bytes name);
/* Whether there is a mailbox ROOT, or one below. */
bool index_has_below(struct kv_txn *t, struct bytes root);

#endif
