/* mailbox_list_private.h - shared by mailbox_list.c and mailbox_list_moves.c. */
#ifndef ROOST_MEMBER_MAILBOX_LIST_PRIVATE_H
#define ROOST_MEMBER_MAILBOX_LIST_PRIVATE_H

#include <pthread.h>

#include "comparison.h"
#include "mailbox_list.h"
#include "member_private.h"
#include "moving_trees.h"
#include "writer_loads.h"

/* What a comparison has done so far. */
struct tally {
	size_t announced, removed, steps;
	bool has_met_holds;
};

struct mailbox_list {
	bool is_named; /* the directory has this member on record as the master */
	struct comparison comparison;
	struct writer_load load; /* for its next step */
	struct tally tally;
	bool is_stepping, is_step_posted; /* stepping: comparing, and the directory's list has come */
	bool is_comparing, is_compared;   /* compared: since the directory knows us as the master */
	size_t open;                      /* announcements that are not settled */
	bool owes_end;                    /* XTOLD is to follow them */
	bool is_partial;                  /* the last comparison left out held names */
	struct map contested;             /* struct contest by name */
	struct moving_trees moving;
	uint64_t again_ms, pause_ms;
	uint64_t conflicts; /* logged since the start */

	pthread_mutex_t lock;  /* guards the next, and changes of MOVING */
	struct map busy_names; /* that sessions are working on: name -> count, as a pointer */
};

/* Whether a session, a move or a hold is responsible for the record of NAME. */
bool mailbox_list_is_busy(struct local_member *m, struct bytes name);
/* Reserve and activate the record of MAILBOX, unless another server has it. */
void mailbox_list_add(struct local_member *m, const struct mailbox *mailbox);
/* Delete the record of NAME. */
void mailbox_list_retract(struct local_member *m, struct bytes name);

#endif
