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
	struct map lost;   /* struct moving_tree: commits that the directory has lost, and has not confirmed again */
	uint64_t round;    /* of what is told */
	/* A list of the directory is on its way, which may be older than what is over by now. */
	bool is_comparing;
};

/* JOB, of any kind, is news for SERVER. True: a move to it is over, and its mailboxes have their names. */
bool moving_trees_told(struct moving_trees *t, const char *server, const struct user_job_line *job);
/* A new connection begins, on which the directory lists its jobs. Earlier news does not count towards that list. */
void moving_trees_begin_list(struct moving_trees *t);
/* The list is complete, and moves that it lacks are over. LOST is called for each committed move to this server whose
 * part was not done yet: the directory has lost it. That is repeated after each list, until the directory announces a
 * move of the tree or refuses the report. MOVE is valid during the call. */
struct lost_move {
	struct bytes name;
	const char *id, *source, *partition;
	uint64_t attempt;
};
typedef void moving_lost_fn(void *arg, const struct lost_move *move);
void moving_trees_all_told(struct moving_trees *t, moving_lost_fn *lost, void *arg);
void moving_trees_report_refused(struct moving_trees *t, struct bytes name);
/* Whether what the directory and this server say of NAME may differ, and neither is to be repaired. */
bool moving_trees_have(const struct moving_trees *t, struct bytes name);
/* Whether NAME moves from or to here, or has just done so: what is changed beside its clients may be lost. */
bool moving_trees_concern(const struct moving_trees *t, struct bytes name);
/* The list was compared. */
void moving_trees_compared(struct moving_trees *t);
void moving_trees_fini(struct moving_trees *t);

#endif
