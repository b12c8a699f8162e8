/* move_departure.h - the source's part in one move, as a pure state machine: events in, actions out, and no clock,
 * socket or store (docs/internals/directory.md, "Users who move"). Every member has one for each job that takes a tree
 * away from its server, and move_source.c drives it.
 *
 * The target reads the tree while it is in use, and then has it frozen. From then on the target may commit, so only the
 * directory can end the freeze: it either grants the thaw, which makes that attempt's commit fail, or reports the
 * commit. A tree that has left is refused until a minute after the end of its job.
 *
 * The tree is not frozen while its mail is being passed to the MTA. The outcome could not be journaled, so the target
 * would send that mail again. The target repeats its request, and no further mail is begun meanwhile. */
#ifndef ROOST_BACKEND_MOVE_DEPARTURE_H
#define ROOST_BACKEND_MOVE_DEPARTURE_H

#include <stddef.h>
#include <stdint.h>

#define DEPARTURE_SILENT_MS 5000      /* without a step of the target; then the thaw is requested */
#define DEPARTURE_MAIL_HOLD_MS 30000  /* after a freeze was refused for mail; the target asks again sooner */
#define DEPARTURE_REMEMBERED_MS 60000 /* for frontends that have not heard of the move */

enum departure_state {
	DEPARTURE_COPYING, /* the tree is served */
	DEPARTURE_FROZEN,  /* its changes wait */
	DEPARTURE_LEFT,    /* the directory has committed, and the tree is refused */
	DEPARTURE_ENDED,   /* no event may follow */
};

/* Zero-initialize, and set IS_LOCAL. Afterwards only move_departure_step() writes it. */
struct move_departure {
	bool is_local; /* the tree moves to another partition of this server */
	enum departure_state state;
	uint64_t attempt;   /* the highest that is known */
	uint64_t holder;    /* the client that has frozen the tree; 0: it is gone, or has given up */
	uint64_t heard_ms;  /* of the target's last step */
	uint64_t forget_ms; /* when a tree that has left is no longer refused, if IS_OVER */
	uint64_t root_id;   /* of the copy that was left here; 0: not known */
	bool is_listed;     /* the directory has named the job since its last list */
	bool is_restored;   /* the freeze is the previous process's, and the directory has not answered yet */
	bool is_over;       /* the job has ended, or the directory does not have it */
	bool is_asking;     /* a thaw or a lookup is unanswered */
	uint64_t asked_attempt;
	uint64_t mail_held_until_ms;
	uint64_t inherited_attempt; /* the latest in which an earlier master has frozen the tree */
	bool is_doubted;            /* the tree has left, but the directory lists the job without the commit */
	uint64_t doubted_ms;        /* since when */
	bool has_verdict;           /* the directory has confirmed the move since the job ended */
	bool wants_lookup;          /* a client wants a name in the tree */
	bool is_elsewhere;          /* the root existed on another server at the last lookup */
};

enum departure_event_kind {
	/* From the directory, in the order in which it sends them. */
	DEPARTURE_JOB_OPEN, /* ATTEMPT, IS_MOVED, HAS_REPORTING_TARGET, ROOT_ID */
	DEPARTURE_JOB_OVER,
	DEPARTURE_LIST_BEGINS, /* a new connection */
	DEPARTURE_LIST_ENDS,
	DEPARTURE_OTHER_MASTER,    /* another member has a newer term than the previous process had */
	DEPARTURE_THAW_ANSWERED,   /* ANSWER, ROOT_ID */
	DEPARTURE_LOOKUP_ANSWERED, /* ANSWER */

	/* Steps of the target, which get a reply. ATTEMPT is 0 if the step names none. */
	DEPARTURE_READ,    /* CLIENT, ATTEMPT */
	DEPARTURE_FREEZE,  /* CLIENT, ATTEMPT, MAY_FREEZE, IS_SENDING */
	DEPARTURE_CONFIRM, /* CLIENT, ATTEMPT: the target is about to be told that the tree is frozen */
	DEPARTURE_RELEASE, /* CLIENT: it will not commit */

	/* From this member. */
	DEPARTURE_RESTORE,     /* ATTEMPT: the previous process had frozen the tree. Only as the first event */
	DEPARTURE_INHERIT,     /* ATTEMPT: this member begins to serve, and the store has the marker of that freeze */
	DEPARTURE_SUPERSEDED,  /* a later job brings the tree back, renames it or deletes it */
	DEPARTURE_NEXT_MOVE,   /* ROOT_ID: a later job takes an overlapping tree away from here */
	DEPARTURE_NAME_TAKEN,  /* a logged change, or Cyrus, is about to write to an overlapping tree */
	DEPARTURE_NAME_WANTED, /* a client wants to create a mailbox in the tree */
	DEPARTURE_TICK,        /* ROOT_ID, MAY_SERVE */
};

enum departure_answer {
	DEPARTURE_UNANSWERED,    /* also an answer that decides nothing */
	DEPARTURE_NOT_ELSEWHERE, /* the thaw is granted; or no other server has the root */
	DEPARTURE_ELSEWHERE,
};

struct departure_event {
	enum departure_event_kind kind;
	uint64_t now_ms; /* always set, from a monotonic clock */
	uint64_t attempt, client;
	uint64_t root_id; /* of the mailbox that has the root's name here now; 0: there is none */
	enum departure_answer answer;
	bool is_moved;
	bool has_reporting_target; /* it is another Roost server, which reports a commit that the directory lacks */
	bool may_freeze;           /* both servers have applied the same renames and deletions */
	bool is_sending;           /* mail of the tree is being passed to the MTA */
	bool may_serve;            /* this member is the serving master */
};

/* The gate is closed and opened in the name of this job alone. */
enum departure_action {
	DEPARTURE_DO_FREEZE,
	DEPARTURE_DO_THAW,     /* remove the job's markers, then open the gate */
	DEPARTURE_DO_LEAVE,    /* refuse the tree, then end its freeze and its sessions */
	DEPARTURE_DO_ASK_THAW, /* for ASKED_ATTEMPT; DEPARTURE_THAW_ANSWERED follows */
	DEPARTURE_DO_LOOK_UP,  /* the root; DEPARTURE_LOOKUP_ANSWERED follows */
	DEPARTURE_DO_END,      /* open the gate and forget the job, including an unanswered question */
};

enum departure_reply {
	DEPARTURE_GRANTED,
	DEPARTURE_NO_JOB,
	DEPARTURE_WRONG_ATTEMPT, /* the step's attempt has ended, or an earlier one has not */
	DEPARTURE_NOT_NOW,       /* MAY_FREEZE is false */
	DEPARTURE_SENDING,       /* IS_SENDING is true */
};

struct departure_actions {
	enum departure_action of[2]; /* in the order in which they must be done */
	size_t count;
	enum departure_reply reply; /* to a step of the target */
};

void move_departure_step(struct move_departure *d, const struct departure_event *event,
                         struct departure_actions *actions_r);
/* Whether the tree's outgoing mail has to wait. */
bool move_departure_holds_mail(const struct move_departure *d, uint64_t now_ms);

#endif
