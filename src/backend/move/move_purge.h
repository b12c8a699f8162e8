/* move_purge.h - removes the copies that moves leave behind (names_is_stale()), in the background. On one loop. */
#ifndef ROOST_BACKEND_USER_MOVE_PURGE_H
#define ROOST_BACKEND_USER_MOVE_PURGE_H

#include "backend_private.h"

#define MOVE_PURGE_MAILBOXES 1000

/* Zero-initialise; it has to last as long as the loop. */
struct move_purge {
	bool is_wanted; /* set it when there may be such copies */

	/* inside: */
	bool is_running, has_failed;
	struct backend *backend;
	size_t partition;
	mailbox_id_t ids[MOVE_PURGE_MAILBOXES];
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

/* Begin, if it is wanted and B is master. After a failure it stays wanted. True: it is running, so call this again
 * later. */
bool move_purge_if_wanted(struct move_purge *p, struct backend *b);

#endif
