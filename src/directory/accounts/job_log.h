/* job_log.h - the directory's jobs in the registry, with their effects on accounts and on the log of changes. The
 * record of a finished job is removed, so its version proves that the job is over. Any thread. */
#ifndef ROOST_DIRECTORY_JOB_LOG_H
#define ROOST_DIRECTORY_JOB_LOG_H

#include "change.h"
#include "config.h"
#include "job_record.h"
#include "registry_txn.h"

enum job_log_state { JOB_UNLOGGED, JOB_OPEN, JOB_FINISHED };

/* *JOB_R is filled for JOB_OPEN, and belongs to T. */
enum job_log_state job_log_find(struct registry_txn *t, struct bytes id, struct job *job_r);
/* The open job that concerns USER. */
bool job_log_find_by_user(struct registry_txn *t, struct bytes user, struct job *job_r);

/* Whether JOB deletes a user and keeps nothing. */
bool job_is_purge(const struct job *job);
/* Rises when a move commits, and again when it is reversed. */
unsigned job_stage(const struct job *job);
/* Whether every server that A waits for is one that B waits for. */
bool job_waits_within(const struct job *a, const struct job *b);

/* In an update: record JOB, and rename or delete its account. INBOX_AT is the location of the INBOX, or empty. *JOB_R,
 * which belongs to T, is the job to run: JOB with its change's number, or an equal one that is open already. False with
 * a FAULT_CLIENT that begins with an IMAP response code. */
bool job_log_begin(struct registry_txn *t, const struct config *config, const struct job *job, struct bytes inbox_at,
                   struct job *job_r, struct fault *why);
/* Whether job_log_advance() would change something. */
bool job_log_is_behind(struct registry_txn *t, const struct job *job);
/* In an update: record the commit of a move, and the servers that have finished. */
void job_log_advance(struct registry_txn *t, const struct job *job);
/* In an update: end the move ID, which the directory has lost, and record that its target may know of a commit. */
void job_log_drop_lost_move(struct registry_txn *t, struct bytes id);

enum move_report {
	MOVE_REPORT_UNDECIDED,
	MOVE_REPORT_NEEDED,   /* the registry lacks the commit, so the home is still the source */
	MOVE_REPORT_OUTDATED, /* the job is settled, or the tree has been moved, renamed or deleted since it ended */
};
/* A target reports that the job ID, which may be empty, has moved the tree ROOT from SOURCE. */
enum move_report job_log_judge_report(struct registry_txn *t, struct bytes id, struct bytes root, struct bytes source);

#endif
