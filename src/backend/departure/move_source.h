/* move_source.h - mailboxes that another server takes over, as the directory's jobs say. It reads them here by XCARRY,
 * in the end it has their changes wait, and once they are its own the copy here is removed (move_removal.h).
 *
 * move_departure.h makes the decisions. */
#ifndef ROOST_BACKEND_USER_MOVE_SOURCE_H
#define ROOST_BACKEND_USER_MOVE_SOURCE_H

#include "backend_private.h"

struct move_source;

struct move_source *move_source_new(struct backend *b);
/* When the loops have ended. Sets *M to NULL; NULL is allowed. */
void move_source_free(struct move_source **m);

/* What the directory tells of a move away from here. Any thread; what has moved is refused when this returns. */
void move_source_told(struct move_source *m, const struct user_job_line *line);
/* A new connection to the directory begins; a list of its jobs has ended. On the thread of move_source_told(). */
void move_source_expect_list(struct move_source *m);
void move_source_end_list(struct move_source *m);
/* This member is about to serve: freeze the trees that have a marker (move_marker.h). Any thread. */
void move_source_inherit_freezes(struct move_source *m);
/* Whether this server can prove that the tree has not changed since ATTEMPT of the job ID froze it. Any thread. */
bool move_source_is_unchanged(struct move_source *m, struct bytes id, uint64_t attempt);
/* Whether the directory has committed the job ID, and its tree has been refused ever since. Any thread. */
bool move_source_has_left(struct move_source *m, struct bytes id);
/* The connection CLIENT is gone: if it has something frozen nobody is waited for. Any thread. */
void move_source_left(struct move_source *m, uint64_t client);
/* ROOT comes back, is renamed or deleted: it is not refused any more because it has left. Any thread. */
void move_source_returns(struct move_source *m, struct bytes root);
/* Cyrus sends ROOT: the same, for moves at, above or below it that are made and over. Any thread. */
void move_source_forget(struct move_source *m, struct bytes root);
/* A client wants to give a mailbox the name NAME, which is refused because its tree has moved. If the tree has been
 * deleted since, the refusal ends in a moment. True: it is known to exist on another server. Any thread. */
bool move_source_check_name(struct move_source *m, struct bytes name);
/* Every now and then, on the first shard's loop. False: there is nothing to look after. */
bool move_source_tick(struct move_source *m);

/* A task that passes mail of the INBOX ROOT to the MTA, and journals the outcome. */
struct move_sender {
	struct bytes root; /* set by the caller; borrowed until the end */
	uint64_t until_ms; /* moves wait until then */
	bool was_frozen;
	struct list in_source;
};

/* False: a move is about to complete, so nothing may be sent, and no end follows. Any thread. */
bool move_source_begin_sending(struct move_source *m, struct move_sender *s);
/* Call it just before the MTA can accept a message. Moves of S's tree then wait until the end, but at most for twice
 * outbox_timeout_s, because a full disk can block the task. False: a move has overtaken S, which must not send. */
bool move_source_confirm_sending(struct move_source *m, struct move_sender *s);
void move_source_end_sending(struct move_source *m, struct move_sender *s);

#endif
