/* move_gate.h - the changes of mailboxes that move to another server pass here on their way to the writer. While the
 * last of them is copied changes wait; once the mailboxes are the other server's they are answered as by a former
 * master: nothing was done, and frontends send them there. Reading does not pass here. Any thread. */
#ifndef ROOST_BACKEND_USER_MOVE_GATE_H
#define ROOST_BACKEND_USER_MOVE_GATE_H

#include "backend_private.h"

struct move_gate;

struct move_gate *move_gate_new(struct backend *b);
/* When the loops have ended. Sets *G to NULL; NULL is allowed. */
void move_gate_free(struct move_gate **g);

/* Why a job has closed a tree. */
enum move_gate_reason {
	MOVE_GATE_FOR_FREEZE,    /* changes wait */
	MOVE_GATE_FOR_SETTLING,  /* they wait, even those that have a pass */
	MOVE_GATE_FOR_DEPARTURE, /* they are refused, including those that wait */
	MOVE_GATE_FOR_ARRIVAL,   /* the same */
	MOVE_GATE_FOR_RESTART,   /* the same, as in the previous process; there is no job */
};

/* Close ROOT and all below it, and what belongs to its user. What was let through before has been handed to the writer.
 * The tree opens when each JOB has withdrawn each of its reasons, so the end of a move that the directory has lost does
 * not affect the next one. Both calls may be repeated. */
void move_gate_close(struct move_gate *g, struct bytes root, struct bytes job, enum move_gate_reason reason);
void move_gate_open(struct move_gate *g, struct bytes root, struct bytes job, enum move_gate_reason reason);
/* Close ROOT for settling. False: JOB has not kept it closed until now, and nothing has changed. */
bool move_gate_hold(struct move_gate *g, struct bytes root, struct bytes job);
/* For move_record.h: withdraw MOVE_GATE_FOR_RESTART from all trees; and list all that are refused. FN must not call the
 * gate. */
void move_gate_open_restored(struct move_gate *g);
void move_gate_each_moved(struct move_gate *g, void (*fn)(void *arg, struct bytes root), void *arg);

/* For member_calls.c, under the backend's member_lock. Whether R is not to be handed in: it waits, or is answered. */
bool move_gate_keeps(struct move_gate *g, size_t partition, struct member_request *r);

/* MOVE_GATE_OPEN: P is admitted, and move_gate_leave() must follow. MOVE_GATE_FROZEN: ask again later. */
enum move_gate_state move_gate_enter(struct move_gate *g, struct move_gate_pass *p);
void move_gate_leave(struct move_gate *g, struct move_gate_pass *p);

/* This member serves no more. What waits is sent to the next master, and must not be done here again some day. */
void move_gate_refuse_waiting(struct move_gate *g);

/* Nothing is set, as nearly always. */
bool move_gate_is_idle(const struct move_gate *g);
/* Whether the mailbox INTERNAL is another server's now, not here yet, or held (holds.h), whatever is found here. */
bool move_gate_has_moved(struct backend *b, struct bytes internal);

#endif
