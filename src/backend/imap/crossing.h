/* crossing.h - the changes that a COPY, MOVE or REPLACE makes on two partitions. A crossing outlives its command, so
 * that it is completed or taken back even if the client leaves.
 *
 * Each batch of copies is a step of the command (struct operation_id) and keeps the UIDs of its originals, so the next
 * master continues after the last one. Taking the copies back is a step, too: no later attempt continues after it. */
#ifndef ROOST_BACKEND_IMAP_CROSSING_H
#define ROOST_BACKEND_IMAP_CROSSING_H

#include "imap_session.h"
#include "move_gate.h"

enum crossing_state {
	CROSSING_COPYING,
	CROSSING_COPIED, /* all copies are made; the originals are still to be removed */
	CROSSING_DONE,
	CROSSING_FAILED, /* the copies are still to be removed */
	CROSSING_ENDED,  /* it was taken back, or is left to the next master */
};

struct crossing {
	enum crossing_state state;
	struct operation_id operation; /* of the next step */
	struct intent_answer sum;      /* of all batches */
	bool is_admitted;              /* by the move gate */

	/* crossing.c: */
	struct arena arena;
	struct shard *shard;
	struct session *session; /* NULL once the command has ended */
	submission_fn *answered;
	const struct intent_origin *origin;
	mailbox_id_t source;
	bool removes_originals, is_repeated;
	bool is_resent; /* the next attempt continues it */
	size_t uid_cap, new_uid_cap;
	mailbox_id_t stray_mailbox; /* took the last batch, after it had taken the target's name; 0: none */
	struct uid_range stray_uids;
	struct submission *sub; /* under way; NULL: none */
	bool is_numbered;       /* SUB is a step of the command */
	struct member_request request;
	struct intent mailboxes[2]; /* name the target and the source to the gate */
	struct move_gate_pass pass;
};

/* From the selected mailbox to the internal name TARGET. While CMD lasts, ANSWERED is called after each change, with
 * the state already updated. The crossing frees itself after CMD has ended. */
struct crossing *crossing_new(struct session *s, struct command *cmd, struct bytes target, submission_fn *answered);
/* As move_gate_enter(). Once it is admitted, neither mailbox moves elsewhere until the crossing has ended. */
enum move_gate_state crossing_enter(struct crossing *x);
/* Submit the next batch, an INTENT_PLACE. SUB is taken over. */
void crossing_place(struct crossing *x, struct submission *sub);
/* Remove the originals if all copies are made, else the copies. False: nothing is left to do, and the state is
 * CROSSING_DONE or CROSSING_ENDED. True: call it again when the change is answered. */
bool crossing_settle(struct crossing *x);
/* Whether the session is ending in a way that makes its frontend send the command again. */
bool crossing_is_resent(const struct session *s);

/* Append MORE to the ascending ranges *AT. */
void crossing_add_range(struct arena *a, struct uid_range **at, size_t *count, size_t *cap, struct uid_range more);

#endif
