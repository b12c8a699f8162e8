/* move_leftovers.h - what moves have brought here that were given up goes again. */
#ifndef ROOST_BACKEND_USER_MOVE_LEFTOVERS_H
#define ROOST_BACKEND_USER_MOVE_LEFTOVERS_H

#include "backend_private.h"

/* Whether ROOT is on its way here, by a job that is open. */
typedef bool move_is_wanted_fn(void *arg, struct bytes root);
/* Remove what has arrived under jobs that are over, then call DONE(ARG). Nothing is removed outside TENURE. On a
 * shard's loop. */
void move_leftovers_remove(struct backend *b, uint64_t tenure, move_is_wanted_fn *is_wanted, loop_fn *done, void *arg);

#endif
