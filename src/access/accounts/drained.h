/* drained.h - the servers that get no new mailboxes, because `roost server drain` has emptied them, and those
 * that `roost server forget` has given up. */
#ifndef ROOST_ACCOUNTS_DRAINED_H
#define ROOST_ACCOUNTS_DRAINED_H

#include "registry_txn.h"

/* NAME is in any case. An update does not depend on the answer. */
bool server_is_drained(struct registry_txn *t, struct bytes name);
/* False with WHY, a message for the operator, if the server is drained. */
bool server_check_not_drained(struct registry_txn *t, struct bytes name, struct fault *why);
/* Only in an update. */
void server_set_drained(struct registry_txn *t, struct bytes name, bool is_drained);

/* The first epoch that the server can have if it returns from being forgotten; 0: it was never forgotten. */
uint64_t server_forgotten_before(struct registry_txn *t, struct bytes name);
/* Only in an update. EPOCH is the server's last one. */
void server_set_forgotten(struct registry_txn *t, struct bytes name, uint64_t epoch);

#endif
