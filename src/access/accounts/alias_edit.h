/* alias_edit.h - changes aliases (address.h), and keeps their index. Only in an update. NAME is an address_key(). */
#ifndef ROOST_ACCOUNTS_ALIAS_EDIT_H
#define ROOST_ACCOUNTS_ALIAS_EDIT_H

#include "address.h"

#define ALIAS_MAX_TARGETS 100 /* direct targets of one alias */
#define ALIAS_MAX_CHANGES 20  /* targets that one update adds or removes */

/* False with WHY: TEXT, as an operator has typed it, cannot name an alias. */
bool alias_check_name(struct bytes text, struct fault *why);
/* False with WHY: TEXT is not a complete outside address. */
bool alias_check_forward(struct bytes text, struct fault *why);

/* Call this before T reads any alias, because T keeps what it has read. The update is then repeated if another one
 * adds to an alias meanwhile. */
void alias_begin_addition(struct registry_txn *t);
/* Add TARGETS, whose `user` is ignored, to the alias, and create it if necessary. The caller has found the targets in
 * T. False with WHY: NAME is a user's, mail would loop, NAME or an alias above it would exceed a limit, or
 * an alias domain would have a further target, or be part of a chain. */
bool alias_add(struct registry_txn *t, const struct config *config, struct bytes name,
               const struct address_target *targets, size_t count, struct fault *why);
/* False: the alias has no such target. An alias without targets is deleted. */
bool alias_remove(struct registry_txn *t, struct bytes name, const struct address_target *target);
/* Replace the shared folder FROM by TO, if it is a target of the alias. */
void alias_replace_folder(struct registry_txn *t, struct bytes name, const char *from, const char *to);
/* False: there is no such alias. */
bool alias_delete(struct registry_txn *t, struct bytes name);

/* The value of a TARGET_GROUP for the group NAME, a group_name(), with the record GROUP. It belongs to T. */
const char *alias_group_value(struct registry_txn *t, struct bytes name, const json_t *group);
/* False with WHY: an alias that leads to that target exceeds a limit. */
bool alias_check_group(struct registry_txn *t, const char *value, struct fault *why);
/* An alias domain "@NAME" of DOMAIN, which belongs to T. Empty: there is none. */
struct bytes alias_domain_of(struct registry_txn *t, struct bytes domain);

/* Both are lent for the call. */
typedef void alias_folder_fn(void *arg, struct bytes alias, struct bytes folder);
/* Call FN for each target that is the shared folder ROOT or below it. It reads the index of all folder targets. */
void aliases_of_folders(struct registry_txn *t, struct bytes root, alias_folder_fn *fn, void *arg);

/* The alias in the name of one of the ALIAS_INDEX_RECORDS. */
struct bytes alias_of_index_key(struct bytes key);

#endif
