/* mailbox_list_private.h - shared by mailbox_list.c, mailbox_list_moves.c and mailbox_report.c. */
#ifndef ROOST_MEMBER_MAILBOX_LIST_PRIVATE_H
#define ROOST_MEMBER_MAILBOX_LIST_PRIVATE_H

#include <pthread.h>

#include "backoff.h"
#include "comparison.h"
#include "mailbox_list.h"
#include "member_private.h"
#include "moving_trees.h"
#include "writer_loads.h"

/* What a comparison has done so far. */
struct tally {
	size_t agreed, rows; /* the directory's records: in ranges with equal digests, and those that it has sent */
	size_t announced, removed, steps;
	bool has_met_holds;
};

enum report_stage {
	REPORT_IDLE,
	REPORT_ASKING,  /* the directory has yet to answer */
	REPORT_SUMMING, /* the digest of the current range */
	REPORT_MERGING, /* a page of its rows */
};

struct mailbox_report {
	enum report_stage stage;
	bool is_outdated;            /* while asking: it begins again when the answer has come */
	bool is_total;               /* the current range is the one that covers the whole server */
	struct buffer from, end;     /* the names of the current range that are left; END is empty for the last one */
	struct list_digest expected; /* of that range */
	struct buffer ranges;        /* those that follow, as the directory has sent them */
	struct comparison comparison;
	struct writer_load load; /* for its next step */
	struct tally tally;
	bool is_step_posted, is_throttled;
	bool is_compared; /* since the directory knows us as the master */
	bool owes_end;    /* XTOLD is to follow the announcements */
	bool is_partial;  /* the last comparison left out held names */
};

struct mailbox_list {
	bool is_named; /* the directory has this member on record as the master */
	struct mailbox_report report;
	size_t open;          /* announcements that are not settled */
	struct map contested; /* struct contest by name */
	struct moving_trees moving;
	uint64_t again_ms, pause_ms;
	uint64_t conflicts;  /* logged since the start */
	uint64_t compare_ms; /* when to compare again, after a change that the directory has not made; or 0 */
	struct backoff compare_backoff;
	bool has_unstored; /* a write has failed since the last comparison began */

	pthread_mutex_t lock;  /* guards the next, and changes of MOVING */
	struct map busy_names; /* that sessions are working on: name -> count, as a pointer */
};

/* Whether a session, a move or a hold is responsible for the record of NAME. */
bool mailbox_list_is_busy(struct local_member *m, struct bytes name);
/* The same for a mailbox that is here and lacks its record. A move to this server is no obstacle then. */
bool mailbox_list_is_withheld(struct local_member *m, struct bytes name);
/* Reserve and activate the record of MAILBOX, unless another server has it. */
void mailbox_list_add(struct local_member *m, const struct mailbox *mailbox);
/* Delete the record of NAME. */
void mailbox_list_retract(struct local_member *m, struct bytes name);
/* Compare again after a pause if TEXT, the directory's answer to a change, says that its write has failed. */
void mailbox_list_note_answer(struct mailbox_list *l, struct bytes text);

/* An announcement is settled. */
void mailbox_report_continue(struct local_member *m);
void mailbox_report_fini(struct mailbox_report *r);

#endif
