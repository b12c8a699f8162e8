/* alias_target.h - the targets of an alias, as administrators name them. */
#ifndef ROOST_CLI_ALIAS_TARGET_H
#define ROOST_CLI_ALIAS_TARGET_H

#include "address.h"

#define GROUP_TARGET_PREFIX "group:"

const char *alias_target_kind(enum target_kind kind);
/* Append the name of the target that an alias's record has as VALUE. False: that user, alias or group was deleted. */
bool alias_target_name(struct registry_txn *t, const struct config *config, enum target_kind kind, struct bytes value,
                       struct buffer *to);
/* False with WHY: a backend or a frontend of the cluster may not know targets of that KIND. Blocks. */
bool alias_check_daemons(const struct config *config, enum target_kind kind, struct fault *why);
/* False with WHY: the address NAME has an INBOX. Users of Cyrus backends, and those whom the directory has yet to
 * adopt, have one without an account. Blocks. */
bool alias_check_no_inbox(const struct config *config, struct bytes name, struct fault *why);

#endif
