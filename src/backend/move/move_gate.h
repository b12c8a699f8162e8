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

/* Begin or end refusing the changes of ROOT and all below it, and of what belongs to its user, including those that
 * wait. What was let through before has been handed to the writer. */
void move_gate_set_moved(struct move_gate *g, struct bytes root, bool has_moved);
/* For move_record.h: refuse ROOT as the previous process did; stop refusing those that have not been set since; and
 * list all that are refused. FN must not call the gate. */
void move_gate_restore_moved(struct move_gate *g, struct bytes root);
void move_gate_open_restored(struct move_gate *g);
void move_gate_each_moved(struct move_gate *g, void (*fn)(void *arg, struct bytes root), void *arg);
/* Begin or end a freeze, during which the same changes wait. Freezes are counted, because a tree can have one for a
 * move that the directory has lost and one for the next. */
void move_gate_freeze(struct move_gate *g, struct bytes root, bool freezes);
/* While ROOT is held it does not open, but stays as if frozen. False: it is open, and so is not held. */
bool move_gate_hold(struct move_gate *g, struct bytes root, bool holds);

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
