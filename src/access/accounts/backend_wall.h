/* backend_wall.h - whether `restrict_backends` is in force, which it is once every daemon has the key. Any thread. */
#ifndef ROOST_ACCOUNTS_BACKEND_WALL_H
#define ROOST_ACCOUNTS_BACKEND_WALL_H

#include "registry_txn.h"

bool backend_wall_is_up(struct registry_txn *t);
/* The same by this daemon's copy. */
bool backend_wall_is_up_here(void);

#endif
