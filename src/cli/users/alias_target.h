/* alias_target.h - the targets of an alias, as administrators name them. */
#ifndef ROOST_CLI_ALIAS_TARGET_H
#define ROOST_CLI_ALIAS_TARGET_H

#include "address.h"

const char *alias_target_kind(enum target_kind kind);
/* Append the name of the target that an alias's record has as VALUE. False: that user or alias was deleted. */
bool alias_target_name(struct registry_txn *t, const struct config *config, enum target_kind kind, struct bytes value,
                       struct buffer *to);

#endif
