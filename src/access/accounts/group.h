/* group.h - the groups that the cluster keeps. Each membership is a record of its own, so a check of rights costs the
 * same for every size of group. Any thread. */
#ifndef ROOST_ACCOUNTS_GROUP_H
#define ROOST_ACCOUNTS_GROUP_H

#include "account.h"

#define GROUP_MAX_NAME 200
#define GROUP_MAX_MEMBERS 50000

/* The name under which the group GIVEN is stored: in canonical case, without the default domain. It belongs to T. */
struct bytes group_name(struct registry_txn *t, const struct config *config, struct bytes given);
/* The name of the record that makes ACCOUNT a member of GROUP; with "" the prefix of all. It belongs to T. */
struct bytes group_member_name(struct registry_txn *t, const json_t *group, const char *account);
/* The record of the group GIVEN; NULL if there is none. An update does not depend on it. */
const json_t *group_find(struct registry_txn *t, const struct config *config, struct bytes given);
/* Call FN with the id of each member of GROUP, which may be NULL, until it returns false. The ids belong to T, and
 * include those of deleted accounts. */
typedef bool group_member_fn(void *arg, const char *account);
void group_each_member(struct registry_txn *t, const json_t *group, group_member_fn *fn, void *arg);
/* Call FN with the name and the record of each group that has the member ACCOUNT, in no particular order. */
void group_each_of_account(struct registry_txn *t, const char *account, registry_list_fn *fn, void *arg);

/* These read a daemon's copy of the registry. */
bool group_exists(const struct config *config, struct bytes group);
/* Returns IF_UNKNOWN while the copy is incomplete or cannot be read. */
bool group_has_member(const struct config *config, struct bytes group, struct bytes user, bool if_unknown);
/* Append the names of USER's groups, each with a TAB behind it. False: that would read all groups. */
bool group_list_of_user(const struct config *config, struct bytes user, struct buffer *to);

#endif
