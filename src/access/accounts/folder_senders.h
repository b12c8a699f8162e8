/* folder_senders.h - who may send as an alias that delivers to a shared folder.
 *
 * One entry of the folder's ACL must give the user, or one of their groups in the registry, the rights r, w and i.
 * Postfix needs a list of the senders, so `anyone` and the groups of other sources grant nothing. Any thread. */
#ifndef ROOST_ACCOUNTS_FOLDER_SENDERS_H
#define ROOST_ACCOUNTS_FOLDER_SENDERS_H

#include "address.h"

/* Add them to SENDERS, as targets of the kind TARGET_ACCOUNT. */
void folder_senders(struct registry_txn *t, const struct config *config, struct bytes acl,
                    struct address_targets *senders);
bool folder_has_sender(struct registry_txn *t, const struct config *config, struct bytes acl, struct bytes user);

#endif
