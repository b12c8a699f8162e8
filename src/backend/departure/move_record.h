/* move_record.h - the file `moves` in the first partition lists the trees that a master has frozen or refuses because
 * of a move. A master that resumes its term after a restart has not received the directory's jobs, so it takes them
 * from there (docs/internals/directory.md, "Users who move"). */
#ifndef ROOST_BACKEND_MOVE_RECORD_H
#define ROOST_BACKEND_MOVE_RECORD_H

#include "backend_private.h"

/* Read the file, and freeze or refuse its trees. Once B has its gate and its move_source, before its member starts. */
struct move_record *move_record_open(struct backend *b);
/* When the loops have ended. Writes pending changes. Sets *R to NULL; NULL is allowed. */
void move_record_close(struct move_record **r);

/* The newest term that this member may resume without the directory's jobs; 0: none. Before the member starts. */
uint64_t move_record_resumable_epoch(const struct move_record *r);
/* Whether trees were restored from the file, and the directory has yet to send its jobs. Any thread. */
bool move_record_is_unconfirmed(const struct move_record *r);

/* The directory's news, on the member's loop: a new connection, a term of this server, and the end of a list of jobs.
 */
void move_record_expect_jobs(struct move_record *r);
void move_record_note_term(struct move_record *r, uint64_t epoch, struct bytes master);
void move_record_note_jobs(struct move_record *r);

/* Make the current state durable. If the file cannot be written it is removed, so that the term cannot be resumed.
 * False with WHY: that has failed too. Blocks; any thread that is not a loop's. */
bool move_record_sync(struct move_record *r, struct fault *why);
/* Update an outdated file in the background. True: call again soon. On the first shard's loop. */
bool move_record_tick(struct move_record *r);

#endif
