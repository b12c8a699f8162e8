/* grants.h - an index of who is granted the right to look up which mailbox, so that LIST need not walk all names.
 *
 * Each ACL entry that grants 'l' has a key: '+', the grantee, TAB, the mailbox's name. An owner's entry has none, since
 * his tree is a range of the names themselves. A user's *scope* is the ranges that concern him; a walk merges them.
 *
 * The keys only propose: callers check the ACL. So negative rights need no keys, and a key too many is harmless. The
 * keys depend on no configuration. They may share a table with others that do not begin with GRANTS_MARK.
 *
 * Any thread, with a transaction of its own. */
#ifndef ROOST_GRANTS_H
#define ROOST_GRANTS_H

#include "kv.h"
#include "names.h"

#define GRANTS_MARK "+"
/* The longest name of a mailbox that a key can hold. No backend accepts a longer one, which has no keys. */
#define GRANTS_NAME_MAX (KV_KEY_MAX - 2)

struct arena;
struct grants_scope;
struct grants_walk;
struct kv_misses;

/* Put the keys of the mailbox NAME with ACL into TABLE, or remove them. NAME and ACL must not be lent by T. KV_OK,
 * KV_FULL or KV_FAILED. */
enum kv_result grants_add(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl);
enum kv_result grants_remove(struct kv_txn *t, size_t table, struct bytes name, struct bytes acl);

/* The name of the mailbox in KEY. Empty: it is no key of a grant. */
struct bytes grants_key_name(struct bytes key);

/* The scope of N's user, who is no administrator, without his groups. It lives in A, and borrows N. */
struct grants_scope *grants_scope_new(const struct names *n, struct arena *a);
/* Add those of his present groups that have keys in TABLE. */
void grants_scope_add_groups(struct grants_scope *scope, struct kv_txn *t, size_t table);

/* Call FN for each range of SCOPE: the keys from LOW up to, and without, HIGH. They are those of grants if ARE_GRANTS
 * is set, and otherwise names of mailboxes. Returns whether FN has returned true for all. */
typedef bool grants_range_fn(void *arg, bool are_grants, struct bytes low, struct bytes high);
bool grants_scope_each_range(const struct grants_scope *scope, grants_range_fn *fn, void *arg);

/* Call FN for each group that has keys in TABLE, in order, from the group FROM on, until it returns false. */
typedef bool grants_group_fn(void *arg, struct bytes group);
void grants_each_group(struct kv_txn *t, size_t table, struct bytes from, grants_group_fn *fn, void *arg);
/* Make GROUP count as having keys, in a table that has only some of them. */
enum kv_result grants_note_group(struct kv_txn *t, size_t table, struct bytes group);

/* Walk the records of NAMES_TABLE, whose keys are names of mailboxes, that are in SCOPE: in byte order, from the name
 * FROM on. Close the walk before T ends; closing sets *W to NULL, which is allowed. */
struct grants_walk *grants_walk_open(struct kv_txn *t, size_t names_table, size_t grants_table,
                                     const struct grants_scope *scope, struct bytes from);
/* False: there is no more. NAME_R and VALUE_R are lent by the transaction. */
bool grants_walk_next(struct grants_walk *w, struct bytes *name_r, struct bytes *value_r);
void grants_walk_close(struct grants_walk **w);

/* kv_probe() for what grants_scope_add_groups() reads; and for the first MAX_NAMES names of each range of a walk. */
bool grants_probe_groups(struct kv_txn *t, size_t grants_table, const struct names *n, struct kv_misses *misses);
bool grants_probe_walk(struct kv_txn *t, size_t names_table, size_t grants_table, const struct grants_scope *scope,
                       size_t max_names, struct kv_misses *misses);

#endif
