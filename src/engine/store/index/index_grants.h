/* index_grants.h - the index of grants (grants.h) in "meta": derived from the mailboxes' records, and local.
 *
 * It is in no checkpoint and no digest. An earlier version changes mailboxes without it, so a mark says up to which
 * entry it was kept; it counts while that is the entry that was applied last. The counters of index_usage.h
 * and index_mentions.h share the prefix and the mark. */
#ifndef ROOST_STORE_INDEX_INDEX_GRANTS_H
#define ROOST_STORE_INDEX_INDEX_GRANTS_H

#include "index.h"

struct grants_scope;
struct grants_walk;

/* Entry LSN was applied. */
enum kv_result index_grants_advance(struct kv_txn *t, lsn_t lsn);
bool index_grants_are_complete(struct kv_txn *t);
/* Rebuild them unless they are complete, in transactions of their own. False with WHY: they stay incomplete. */
bool index_grants_complete(struct kv *kv, struct fault *why);

/* grants_scope_add_groups() for the grants of this index. */
void index_grants_add_groups(struct kv_txn *t, struct grants_scope *scope);

/* A walk over the names of mailboxes in byte order. Callers may read NAME and ID while HAS_NAME is set. */
struct index_names {
	bool has_name;
	struct bytes name;
	mailbox_id_t id; /* 0: the record is damaged */

	struct bytes prefix;
	bool is_tree;
	struct kv_cursor *cursor; /* over all names, or */
	struct grants_walk *walk; /* over those in a scope */
};
/* Start at the first name from FROM on, and end at the first that does not begin with PREFIX. Names outside SCOPE
 * (NULL: all are within) may be left out. The arguments are borrowed until the walk ends. */
void index_names_begin(struct kv_txn *t, struct bytes prefix, struct bytes from, const struct grants_scope *scope,
                       struct index_names *w_r);
/* The same for ROOT and the names below it. */
void index_names_begin_tree(struct kv_txn *t, struct bytes root, struct index_names *w_r);
void index_names_advance(struct index_names *w);
/* Needed only if HAS_NAME is still set. */
void index_names_end(struct index_names *w);

#endif
