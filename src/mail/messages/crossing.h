/* crossing.h - the changes that a COPY, MOVE or REPLACE makes on two partitions. A crossing outlives its command, so
 * that it is completed or taken back even if the client leaves.
 *
 * Each batch of copies is a step of the command (struct operation_id) and keeps the UIDs of its originals, so the next
 * master continues after the last one. Taking the copies back is a step, too: no later attempt continues after it. */
#ifndef ROOST_MAIL_MESSAGES_CROSSING_H
#define ROOST_MAIL_MESSAGES_CROSSING_H

#include "mail_call.h"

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
	struct mail_call *call; /* NULL once it has ended */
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

/* From the mailbox SOURCE to the internal name TARGET. While CALL has its client, ANSWERED is called after each change,
 * with the state already updated and CALL as the submission's state; otherwise the crossing ends CALL. The crossing
 * frees itself after CALL has ended. */
struct crossing *crossing_new(struct mail_call *call, mailbox_id_t source, struct bytes target, bool removes_originals,
                              submission_fn *answered);
/* As mail_driver.enter_gate(). Once it is admitted, neither mailbox moves elsewhere until the crossing has ended. */
enum move_gate_state crossing_enter(struct crossing *x);
/* Submit the next batch, an INTENT_PLACE. SUB is taken over. */
void crossing_place(struct crossing *x, struct submission *sub);
/* Remove the originals if all copies are made, else the copies. False: nothing is left to do, and the state is
 * CROSSING_DONE or CROSSING_ENDED. True: call it again when the change is answered. */
bool crossing_settle(struct crossing *x);

/* Append MORE to the ascending ranges *AT. */
void crossing_add_range(struct arena *a, struct uid_range **at, size_t *count, size_t *cap, struct uid_range more);

#endif
