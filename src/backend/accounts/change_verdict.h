/* change_verdict.h - what one change (change.h) means for each partition of this member. */
#ifndef ROOST_BACKEND_ACCOUNTS_CHANGE_VERDICT_H
#define ROOST_BACKEND_ACCOUNTS_CHANGE_VERDICT_H

#include "change_survey.h"

/* They are carried out in this order. */
enum change_action {
	ACTION_NONE,
	ACTION_SKIP,            /* a newer account has the name here */
	ACTION_SETTLE,          /* the mailboxes of a move have arrived, and its job is lost */
	ACTION_CARRY_OUT,       /* rename or delete the user as ordered */
	ACTION_QUARANTINE_USER, /* quarantine the mailboxes, and remove all else that is stored under the name */
	ACTION_QUARANTINE_COPY, /* the tree is elsewhere now */
	CHANGE_ACTIONS,
};

struct change_verdict {
	/* Set by the caller; borrowed. */
	struct backend *backend;
	const struct change *change;
	const struct change_position *position;
	bool has_job;     /* the directory waits for this server's part */
	bool is_arriving; /* another move of the tree to this server is open */

	bool is_ok;                          /* the stores and the registry could be read */
	bool is_replay;                      /* a partition was restored to a state before the change */
	bool is_job_logged;                  /* the registry has a job for this server's part */
	uint32_t partitions[CHANGE_ACTIONS]; /* a bit for each partition with that action */
};

/* Not on a loop. */
void change_verdict_run(struct change_verdict *v);

#endif
