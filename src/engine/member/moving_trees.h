/* moving_trees.h - mailboxes that have moved from or to this server, as the directory tells, while the two servers have
 * yet to do their part: what is here may be an old copy, or not have its names yet. On the writer loop. */
#ifndef ROOST_MEMBER_MOVING_TREES_H
#define ROOST_MEMBER_MOVING_TREES_H

#include "map.h"
#include "mupdate_client.h"

/* Zero-initialise to start. */
struct moving_trees {
	struct map all;    /* struct moving_tree by the name of its job */
	struct map copied; /* those that have yet to move: the round that has told of it, and one, by name */
	uint64_t round;    /* of what is told */
	/* A list of the directory is on its way, which may be older than what is over by now. */
	bool is_comparing;
};

/* JOB, of any kind, is news for SERVER. True: a move to it is over, and its mailboxes have their names. */
bool moving_trees_told(struct moving_trees *t, const char *server, const struct user_job_line *job);
/* A new connection begins, on which the directory lists its jobs. Earlier news does not count towards that list. */
void moving_trees_begin_list(struct moving_trees *t);
/* The list is complete, and moves that it lacks are over. */
void moving_trees_all_told(struct moving_trees *t);
/* Whether what the directory and this server say of NAME may differ, and neither is to be repaired. */
bool moving_trees_have(const struct moving_trees *t, struct bytes name);
/* The same, but a mailbox that has arrived here may be announced: a directory that was lost has no record to move. */
bool moving_trees_withhold(const struct moving_trees *t, struct bytes name);
/* Whether NAME moves from or to here, or has just done so: what is changed beside its clients may be lost. */
bool moving_trees_concern(const struct moving_trees *t, struct bytes name);
/* The list was compared. */
void moving_trees_compared(struct moving_trees *t);
void moving_trees_fini(struct moving_trees *t);

#endif
