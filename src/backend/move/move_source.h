/* move_source.h - mailboxes that another server takes over, as the directory's jobs say. It reads them here by XCARRY,
 * in the end it has their changes wait, and once they are its own the copy here is removed (move_removal.h).
 *
 * Changes wait no longer than it takes to learn whether the other server has them: a target that has fallen silent
 * cannot commit any more when the directory has allowed the source to go on (docs/internals/directory.md, "Users who
 * move"). */
#ifndef ROOST_BACKEND_USER_MOVE_SOURCE_H
#define ROOST_BACKEND_USER_MOVE_SOURCE_H

#include "backend_private.h"

struct move_source;

struct move_source *move_source_new(struct backend *b);
/* When the loops have ended. Sets *M to NULL; NULL is allowed. */
void move_source_free(struct move_source **m);

/* What the directory tells of a move away from here. Any thread; what has moved is refused when this returns. */
void move_source_told(struct move_source *m, const struct user_job_line *line);
/* The job ID, if it is such a one, is over. Any thread. */
void move_source_over(struct move_source *m, struct bytes id);
/* The connection CLIENT is gone: if it has something frozen nobody is waited for. Any thread. */
void move_source_left(struct move_source *m, uint64_t client);
/* ROOT comes back, is renamed or deleted: it is not refused any more because it has left. Any thread. */
void move_source_returns(struct move_source *m, struct bytes root);
/* Cyrus sends ROOT: the same, for moves at, above or below it that are made and over. Any thread. */
void move_source_forget(struct move_source *m, struct bytes root);
/* A client wants to give a mailbox the name NAME, which is refused because its tree has moved. If the tree has been
 * deleted since, the refusal ends in a moment. True: it is known to exist on another server. Any thread. */
bool move_source_check_name(struct move_source *m, struct bytes name);
/* A job that brought ROOT here is over: it is not refused any more, unless another job has taken it away since.
 * Any thread. */
void move_source_serve(struct move_source *m, struct bytes root);
/* Every now and then, on the first shard's loop. False: there is nothing to look after. */
bool move_source_tick(struct move_source *m);

#endif
