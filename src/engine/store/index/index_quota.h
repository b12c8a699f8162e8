/* index_quota.h - the index's records of quota roots, whose counters follow the mailboxes. */
#ifndef ROOST_STORE_INDEX_INDEX_QUOTA_H
#define ROOST_STORE_INDEX_INDEX_QUOTA_H

#include "index.h"

/* The root of that very name; the nearest root of a mailbox, which need not exist. NOT_FOUND: there is none. ROOT and
 * MAILBOX are borrowed by q_r. */
enum kv_result index_quota(struct kv_txn *t, struct bytes root, struct quota *q_r);
enum kv_result index_quota_of(struct kv_txn *t, struct bytes mailbox, struct quota *q_r);
/* A transaction for each partition of a server; lent. */
struct index_set {
	struct kv_txn *const *at;
	size_t count;
};
/* The nearest root as users see it and limits judge it: it covers all partitions of SET, and a root that is an INBOX
 * includes its scripts. The stored counters do not, since attributes change in many ways. */
enum kv_result index_quota_in_use(const struct index_set *set, struct bytes mailbox, struct quota *q_r);
/* Add the limit QUOTA_ANNOTATIONS to Q, which that function has returned, and its usage if there is such a limit. That
 * takes a walk over the root's mailboxes. The limit is an attribute of the mailbox that has the root's name. */
enum kv_result index_annotation_quota(const struct index_set *set, struct quota *q);
/* The nearest root with only that resource, and a usage that may be too high. This reads no annotations. */
enum kv_result index_annotation_bound(const struct index_set *set, struct bytes mailbox, struct quota *q_r);
/* Give ROOT these limits, and make it where it does not exist. */
enum kv_result index_set_quota(struct kv_txn *t, struct bytes root, const struct quota_limits *limits);
/* The mailbox FROM is TO now: a root of its name goes with it, unless there is one already. */
enum kv_result index_move_quota(struct kv_txn *t, struct bytes from, struct bytes to);
/* The mailbox NAME is gone: with it go its root and those above, where they have no mailbox left. */
enum kv_result index_tidy_quotas(struct kv_txn *t, struct bytes name);
/* Whether there is a mailbox ROOT, or one below. */
bool index_has_below(struct kv_txn *t, struct bytes root);

bool index_has_quotas(struct kv_txn *t);
/* The roots whose names begin with PREFIX. */
void index_scan_quotas(struct kv_txn *t, struct bytes prefix, struct index_scan *s_r);
bool index_next_quota(struct index_scan *s, struct quota *q_r);
/* The name of the first root from FROM on. */
enum kv_result index_quota_root_from(struct kv_txn *t, struct bytes from, struct bytes *root_r);

#endif
