/* drained.h - the servers that get no new mailboxes, because `roost server drain` has emptied them. */
#ifndef ROOST_ACCOUNTS_DRAINED_H
#define ROOST_ACCOUNTS_DRAINED_H

#include "registry_txn.h"

#define SERVER_RECORDS "server/" /* by server name in lower case: { "drained": true } */

/* NAME is in any case. An update does not depend on the answer. */
bool server_is_drained(struct registry_txn *t, struct bytes name);
/* False with WHY, a message for the operator, if the server is drained. */
bool server_check_not_drained(struct registry_txn *t, struct bytes name, struct fault *why);
/* Only in an update. */
void server_set_drained(struct registry_txn *t, struct bytes name, bool is_drained);

#endif
