/* spent_logouts.h - removes a record "logout/NAME" when that neither revives a cookie nor ends a session.
 *
 * A cookie is signed with its user's account, and ends for good when that account gives up the name. But a name can
 * also have cookies while it has no account, and only this record ends those. */
#ifndef ROOST_DIRECTORY_SPENT_LOGOUTS_H
#define ROOST_DIRECTORY_SPENT_LOGOUTS_H

#include "config.h"
#include "registry_txn.h"

/* In an update. An account had NAME from FROM_US until UNTIL_US; FROM_US is 0 if no such period is known. Returns
 * whether the update now depends on more records, of which there are at most 13. */
bool spent_logouts_remove(struct registry_txn *t, const struct config *config, struct bytes name, uint64_t from_us,
                          uint64_t until_us);

#endif
