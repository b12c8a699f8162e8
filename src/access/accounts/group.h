/* group.h - the groups that the cluster keeps. Each membership is a record of its own, so a check of rights costs the
 * same for every size of group. Any thread. */
#ifndef ROOST_ACCOUNTS_GROUP_H
#define ROOST_ACCOUNTS_GROUP_H

#include "account.h"

#define GROUP_RECORDS "group/"   /* by group_name(): { "id": random, "members": count } */
#define MEMBER_RECORDS "member/" /* by "GROUP-ID/ACCOUNT-ID"; a new group of an old name starts without members */

#define GROUP_MAX_NAME 200
#define GROUP_MAX_MEMBERS 50000

/* The name under which the group GIVEN is stored: in canonical case, without the default domain. It belongs to T. */
struct bytes group_name(struct registry_txn *t, const struct config *config, struct bytes given);
/* The name of the record that makes ACCOUNT a member of GROUP; with "" the prefix of all. It belongs to T. */
struct bytes group_member_name(struct registry_txn *t, const json_t *group, const char *account);

/* These read a daemon's copy of the registry. */
bool group_exists(const struct config *config, struct bytes group);
/* Returns IF_UNKNOWN while the copy is incomplete or cannot be read. */
bool group_has_member(const struct config *config, struct bytes group, struct bytes user, bool if_unknown);

#endif
