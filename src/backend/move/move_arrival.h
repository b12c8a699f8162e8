/* move_arrival.h - one attempt of the target to take over a tree, as a pure state machine: events in, actions out, and
 * no clock, socket or store (docs/internals/directory.md, "Users who move"). move_target.c drives it.
 *
 *  1. The source is told what has arrived, and sends the rest in batches. Such rounds are repeated until one is small.
 *  2. The source freezes the tree, and one more round follows.
 *  3. The directory commits, if the source has neither thawed nor failed over since.
 *  4. The commit is journaled here, and the mailboxes get their names. After a move between partitions, the old copy is
 *     removed.
 *
 * A failure before the commit ends the attempt, and the next one continues from what has arrived. A hopeless one has
 * the directory give the job up. An unanswered or unstored commit is repeated, or left to the next master. */
#ifndef ROOST_BACKEND_MOVE_ARRIVAL_H
#define ROOST_BACKEND_MOVE_ARRIVAL_H

#include <stddef.h>
#include <stdint.h>

#define ARRIVAL_TICK_MS 200

/* Each phase has one operation in progress, apart from the batches and the report of progress. */
enum arrival_phase {
	ARRIVAL_DIALING,
	ARRIVAL_LOOKING, /* at what has arrived */
	ARRIVAL_SENDING_POSITION,
	ARRIVAL_PAUSED, /* the source has not heard of the job yet */
	ARRIVAL_READING,
	ARRIVAL_CLAIMING,
	ARRIVAL_CHECKING,
	ARRIVAL_FREEZING,
	/* From here on, the connection to the source decides nothing. */
	ARRIVAL_RECORDING,
	ARRIVAL_NOTING_DAMAGE,
	ARRIVAL_COMMITTING,
	ARRIVAL_MARKING,
	ARRIVAL_SETTLING,
	ARRIVAL_REMOVING,
	ARRIVAL_DROPPING,
	ARRIVAL_NOTING_FAILURE,
	ARRIVAL_CANCELLING,
	ARRIVAL_ENDED, /* events are ignored */
};

/* Zero-initialize, and set IS_LOCAL. Afterwards only move_arrival_step() writes it. */
struct move_arrival {
	bool is_local; /* the source is another partition of this server, and the gate is its departure's */
	enum arrival_phase phase;
	uint64_t attempt; /* the job's at the start; then the one for which the source is frozen */
	uint64_t epoch;   /* the source's, if IS_FROZEN */
	bool is_frozen;
	bool is_complete;  /* a round has begun and ended during the freeze */
	bool is_committed; /* as the directory has said */
	bool is_connected, awaits_source, awaits_commit, awaits_progress;
	uint64_t sent_ms, progress_ms;
	unsigned rounds, pauses;

	/* Of the present round. */
	bool is_read;  /* the source has sent all batches */
	bool is_stale; /* one of them did not fit what is here */
	size_t unstored;
	uint64_t round_bytes;
};

enum arrival_event_kind {
	ARRIVAL_START,             /* ATTEMPT, IS_MOVED; RESULT is ARRIVAL_HOPELESS if there is no such partition */
	ARRIVAL_CONNECTED,         /* to the source's master */
	ARRIVAL_DISCONNECTED,      /* also if it cannot be reached */
	ARRIVAL_SOURCE_ANSWERED,   /* RESULT; ATTEMPT and EPOCH for a freeze */
	ARRIVAL_BATCH_RECEIVED,    /* BYTES */
	ARRIVAL_BATCH_STORED,      /* RESULT */
	ARRIVAL_WORK_DONE,         /* RESULT of the phase's operation, unless the source does that; HAS_DAMAGE */
	ARRIVAL_PROGRESS_ANSWERED, /* RESULT */
	ARRIVAL_TICK,              /* every ARRIVAL_TICK_MS, and after a pause */
};

enum arrival_result {
	ARRIVAL_OK,
	/* The source does not know the job; a batch does not fit; a drop has left some messages; or the directory has a
	 * later attempt. */
	ARRIVAL_AGAIN,
	ARRIVAL_UNANSWERED, /* the directory may or may not have done it */
	ARRIVAL_UNSTORED,   /* its write has failed. In etcd, such a write may have taken effect */
	ARRIVAL_FAILED,
	ARRIVAL_HOPELESS, /* another attempt would fail too */
};

struct arrival_event {
	enum arrival_event_kind kind;
	uint64_t now_ms; /* always set, from a monotonic clock */
	bool may_serve;  /* always set: this member is the serving master */
	enum arrival_result result;
	const char *why; /* of a failure or a disconnection; borrowed until the actions are done */
	uint64_t attempt, epoch, bytes;
	bool is_moved;
	bool has_damage; /* the source has sent damaged messages */
};

/* Steps that go to the directory name the job and ATTEMPT. So do those to the source, once IS_FROZEN. */
enum arrival_action {
	/* ARRIVAL_CONNECTED or ARRIVAL_DISCONNECTED follows. */
	ARRIVAL_DO_DIAL,

	/* ARRIVAL_SOURCE_ANSWERED follows, unless the connection is lost. */
	ARRIVAL_DO_SEND_POSITION,
	ARRIVAL_DO_READ,
	ARRIVAL_DO_FREEZE, /* also to prolong the freeze */

	/* ARRIVAL_WORK_DONE follows. */
	ARRIVAL_DO_LOOK,
	ARRIVAL_DO_CLAIM,  /* the archived objects of the tree */
	ARRIVAL_DO_CHECK,  /* whether the tree's names and quotas fit here, and whether it may be frozen now */
	ARRIVAL_DO_RECORD, /* make the closed gate durable */
	ARRIVAL_DO_NOTE_DAMAGE,
	ARRIVAL_DO_COMMIT,
	ARRIVAL_DO_MARK, /* journal the commit */
	ARRIVAL_DO_SETTLE,
	ARRIVAL_DO_REMOVE_OLD_COPY,
	ARRIVAL_DO_DROP,         /* some of what has arrived */
	ARRIVAL_DO_NOTE_FAILURE, /* WHY */
	ARRIVAL_DO_CANCEL,

	ARRIVAL_DO_STORE_BATCH,     /* ARRIVAL_BATCH_STORED follows. Without this action the batch is discarded */
	ARRIVAL_DO_REPORT_PROGRESS, /* ARRIVAL_PROGRESS_ANSWERED follows */
	ARRIVAL_DO_PAUSE,           /* the next tick is after PAUSE_MS */
	ARRIVAL_DO_HANG_UP,         /* and log WHY, unless it is NULL */
	ARRIVAL_DO_CLOSE_GATE,      /* in the name of this job alone */
	ARRIVAL_DO_OPEN_GATE,
	ARRIVAL_DO_ANNOUNCE, /* the mailboxes have their names */
	ARRIVAL_DO_FINISH,   /* the attempt ends, and the target's part is done */
	ARRIVAL_DO_LEAVE,    /* it ends, and the part is left to another attempt; WHY, unless that is NULL */
};

struct arrival_actions {
	/* In the order in which they must be done. Only the last may cause an event before it returns. */
	enum arrival_action of[4];
	size_t count;
	const char *why; /* the event's, or a constant */
	uint64_t pause_ms;
};

void move_arrival_step(struct move_arrival *a, const struct arrival_event *event, struct arrival_actions *actions_r);
/* Whether the driver should stop reading from the source. */
bool move_arrival_is_congested(const struct move_arrival *a);

#endif
