/* cleanup_steps.h - the steps of a cleanup, for cleanup.c. On the writer loop. */
#ifndef ROOST_MEMBER_CLEANUP_STEPS_H
#define ROOST_MEMBER_CLEANUP_STEPS_H

#include "fault.h"
#include "store_types.h"

struct member_partition;

/* Each does what the one before it does, and more. */
enum cleanup_purpose { FOR_ERASURE, FOR_CONVERSION, FOR_COMMAND };

enum cleanup_step {
	CLEANUP_NONE,
	CLEANUP_MOVED_MAIL,
	CLEANUP_ARCHIVE,
	CLEANUP_SEGMENT,
	CLEANUP_DELAY,
	CLEANUP_CHECKPOINT,
	CLEANUP_COMPACT,
	CLEANUP_SMALLER_CHECKPOINT,
	CLEANUP_PRUNE,
	CLEANUP_INDEX,
	CLEANUP_SEARCH,
	CLEANUP_INCOMING,
	CLEANUP_RECORD,
	CLEANUP_RELEASE,
	CLEANUP_END,
};

struct cleanup_pass {
	enum cleanup_purpose purpose;
	enum cleanup_step step;
	lsn_t lsn;               /* that was applied when it began */
	lsn_t closed;            /* the end of the segment that has this entry */
	lsn_t oldest_checkpoint; /* that may remain */
	bool has_converted, has_skipped_damage;
	struct fault damage; /* as in struct store_pack_stats */
	bool has_released_reserves, has_skipped_moved_mail;
	struct fault archive_failure; /* is reported at the end, because the other steps do not depend on the archive */
	bool is_reopened;             /* a truncation has reopened the segment, so the pass must begin again */
	uint64_t began_ns;
	uint64_t repeat_ns; /* when it begins again because of damage; 0: not planned */

	/* Of the current step. */
	struct cleanup_progress {
		bool has_run;            /* its single action has succeeded */
		uint64_t retry_ms;       /* after a failure */
		uint64_t stalled_ms;     /* since when it has made no progress; 0: it is not stalled */
		struct fault failure;    /* of the last attempt */
		const char *obstacle;    /* that it is waiting for; NULL: none */
		uint64_t done, total;    /* 0: unknown */
		uint64_t stale_messages; /* at the last count */
	} now;
};

/* The current pass; in cleanup.c. */
struct cleanup_pass *cleanup_pass_of(struct member_partition *p);

/* For operators. A constant. */
const char *cleanup_step_name(enum cleanup_step step);
/* Work on the pass's step, which may begin a maintenance job. True: the step is complete. */
bool cleanup_step_run(struct member_partition *p, struct cleanup_pass *pass);
/* The part of it that needs the writer. No turn is open, and no flush is running. */
void cleanup_step_between_turns(struct member_partition *p, struct cleanup_pass *pass);

#endif
