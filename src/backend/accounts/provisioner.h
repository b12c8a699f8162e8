/* provisioner.h - the master creates the INBOX and the default folders of each ACCOUNT_NEW whose home is this server,
 * and then makes the account active. A next master continues where it has stopped. */
#ifndef ROOST_BACKEND_ACCOUNTS_PROVISIONER_H
#define ROOST_BACKEND_ACCOUNTS_PROVISIONER_H

#include "backend_private.h"

struct provisioner;

/* Once B has its shards. */
struct provisioner *provisioner_new(struct backend *b);
/* After registry_stop(), while the loops run. These allow NULL. */
void provisioner_stop(struct provisioner *p);
/* When the loops have ended. */
void provisioner_free(struct provisioner **p);

#endif
