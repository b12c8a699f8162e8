/* user_part.h - a server's part in renaming or deleting a user: all that it keeps under the name, in bounded steps that
 * let others have their turns. It looks for what is left until there is nothing, so it may begin again at any time. */
#ifndef ROOST_BACKEND_USER_USER_PART_H
#define ROOST_BACKEND_USER_USER_PART_H

#include "backend_private.h"
#include "user_plan.h"

enum user_part_result {
	USER_PART_DONE,
	USER_PART_LEFT,       /* something is in the way now; logged: begin again after a pause */
	USER_PART_NOT_MASTER, /* the next master has to do it */
};

/* On the loop that started it, exactly once, never from within. */
typedef void user_part_fn(void *arg, enum user_part_result result);

/* Begin. FROM_ROOT and TO_ROOT are internal names of INBOXes, copied; TO_ROOT is empty: he is deleted, and with PURGES
 * nothing is kept that could be had back. The directory is told of each mailbox. Who is logged in under the name is
 * told BYE. What cannot be carried over to the new name is logged, and counted in *OMISSIONS, which lives until
 * DONE. On a shard's loop. */
void user_part_start(struct backend *b, struct bytes from_root, struct bytes to_root, bool purges, size_t *omissions,
                     user_part_fn *done, void *arg);

#endif
