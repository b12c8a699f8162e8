/* change_step.h - applies one change to the partitions that lack it, or quarantines what an audit finds. On the first
 * shard's loop. */
#ifndef ROOST_BACKEND_ACCOUNTS_CHANGE_STEP_H
#define ROOST_BACKEND_ACCOUNTS_CHANGE_STEP_H

#include "change_verdict.h"
#include "inbox_audit.h"

enum change_step_result {
	CHANGE_STEP_DONE,
	CHANGE_STEP_WAITS,  /* for a job of the directory */
	CHANGE_STEP_FAILED, /* logged, unless this member has ceased to serve */
};
/* Called exactly once, possibly from within the call that starts the step. */
typedef void change_step_fn(void *arg, enum change_step_result result);

/* Zero-initialize, and use it for all steps. */
struct change_step {
	/* Set by the caller. */
	struct backend *backend;
	const struct change_position *position;
	uint64_t tenure;      /* backend_tenure() before POSITION was read */
	uint64_t backlog_end; /* later changes have reached this master as they were made */
	uint64_t news_ms;     /* when the registry last sent a change, or became current */

	bool is_unreported; /* result: mailboxes have changed, and the directory has not been told */

	struct change_verdict verdict;
	struct inbox_audit audit;
	enum change_step_result result;
	size_t omissions;
	uint64_t forgotten;
	uint64_t jobless_number, jobless_since_ms; /* the change whose job is awaited */
	change_step_fn *done;
	void *arg;
};

/* CHANGE is borrowed until DONE. */
void change_step_apply(struct change_step *s, const struct change *change, change_step_fn *done, void *arg);
/* Apply forgotten_users.h to the partitions that lack the change FORGOTTEN. */
void change_step_close_gap(struct change_step *s, uint64_t forgotten, change_step_fn *done, void *arg);
void change_step_audit(struct change_step *s, change_step_fn *done, void *arg);

#endif
