/* confirmed_time.h - the record with which `roost clock confirm` reaches the daemons (time_trust.h). */
#ifndef ROOST_ACCOUNTS_CONFIRMED_TIME_H
#define ROOST_ACCOUNTS_CONFIRMED_TIME_H

#include "registry_txn.h"

/* Record this host's time as the correct one. Only in an update. */
void confirmed_time_set(struct registry_txn *t);
/* Pass each confirmation to time_trust_confirm(), until the registry stops. */
void confirmed_time_watch(void);

#endif
