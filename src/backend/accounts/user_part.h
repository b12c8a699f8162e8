/* user_part.h - a server's part in renaming or deleting a user: all that it keeps under the name, in bounded steps that
 * let others have their turns. It looks for what is left until there is nothing, so it may begin again at any time. */
#ifndef ROOST_BACKEND_USER_USER_PART_H
#define ROOST_BACKEND_USER_USER_PART_H

#include "task.h"
#include "user_plan.h"

enum user_part_result {
	USER_PART_DONE,
	USER_PART_LEFT,       /* something is in the way now; logged: begin again after a pause */
	USER_PART_NOT_MASTER, /* the next master has to do it */
};

/* On the loop that started it, exactly once, never from within. */
typedef void user_part_fn(void *arg, enum user_part_result result);

struct user_order {
	struct bytes from_root, to_root; /* internal names of INBOXes; TO_ROOT is empty: the user is deleted */
	const char *account;             /* the user's id; may be NULL */
	uint64_t deletion;               /* the number of the change; 0: a deletion keeps no remains (user_remains.h) */
	bool purges;                     /* a deletion keeps nothing that could be restored */
	uint32_t partitions;             /* a bit for each to work on; 0: all */
	bool is_silent;                  /* the directory is not told of the mailboxes */
	/* With a REASON, the mailboxes are quarantined and not deleted. See struct quarantined. */
	struct quarantine_order {
		const char *reason, *account;
		uint64_t cause;
	} quarantine;
	bool is_only_copy; /* the user remains elsewhere, and FROM_ROOT may be any tree (struct user_change) */
	/* Without roots: the remains of ACCOUNT and DELETION go to HEIR, or are discarded if that is empty. */
	bool ends_remains;
	struct bytes heir;
};

/* Carry out ORDER in the tenure of T. Sessions under the name are ended. Whatever cannot be carried over to the new
 * name is logged, and added to *OMISSIONS. */
enum user_part_result user_part_run(struct task *t, const struct user_order *order, size_t *omissions);
/* The same as a new task, from a shard's loop. ORDER is copied, and has no other texts than its roots. *OMISSIONS is
 * the task's until DONE. */
void user_part_start(struct backend *b, uint64_t tenure, const struct user_order *order, size_t *omissions,
                     user_part_fn *done, void *arg);

#endif
