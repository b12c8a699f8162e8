/* backend_wall.h - whether `restrict_backends` is in force, which it is once every daemon has the key. Any thread. */
#ifndef ROOST_ACCOUNTS_BACKEND_WALL_H
#define ROOST_ACCOUNTS_BACKEND_WALL_H

#include "config.h"
#include "registry_txn.h"

bool backend_wall_is_up(struct registry_txn *t);
/* The same by this daemon's copy, or by CONFIG if the copy cannot be read. */
bool backend_wall_is_up_here(const struct config *config);
/* Whether it is in force, and CONFIG is a backend's. */
bool backend_wall_restricts(struct registry_txn *t, const struct config *config);

/* Whether the directory accepts all records that SERVER offers, because of `roost server trust`. */
bool backend_wall_trusts(struct registry_txn *t, struct bytes server);
/* In an update: begin that for ten minutes, and end it for any other server. */
void backend_wall_trust(struct registry_txn *t, struct bytes server);

#endif
