/* job_outcome.h - how a rename, deletion or move has ended. The directory stores it in the update that ends the job, so
 * a waiter that has missed the end need not guess from the job's absence. */
#ifndef ROOST_ACCOUNTS_JOB_OUTCOME_H
#define ROOST_ACCOUNTS_JOB_OUTCOME_H

#include "registry_txn.h"

#define JOB_OUTCOMES_PER_RECORD 4

enum job_outcome {
	/* The job is open, this copy is behind, the directory has lost the move, it is of an earlier release, or later
	   outcomes have replaced it. */
	JOB_OUTCOME_UNKNOWN,
	JOB_OUTCOME_DONE,
	JOB_OUTCOME_GIVEN_UP, /* only a move; the mailboxes have stayed where they were */
};

enum job_outcome job_outcome_read(struct registry_txn *t, struct bytes id);
/* Only in an update. JOB_OUTCOME_UNKNOWN stores nothing. */
void job_outcome_store(struct registry_txn *t, struct bytes id, enum job_outcome outcome);

#endif
