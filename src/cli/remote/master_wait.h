/* master_wait.h - lets the program that runs commands decide whether they wait for a server without a master. */
#ifndef ROOST_CLI_MASTER_WAIT_H
#define ROOST_CLI_MASTER_WAIT_H

#include "bytes.h"

typedef bool master_wait_fn(void *arg, struct bytes server);
/* Before the first command. */
void master_wait_set_policy(master_wait_fn *fn, void *arg);
/* Call this before each pause for SERVER's master. False: fail instead. */
bool master_wait_is_allowed(struct bytes server);

#endif
