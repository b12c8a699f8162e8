/* fe_call_turn.h - shares the links for calls among domains and users.
 *
 * A call occupies a link until its master answers, so it first needs a turn. Each loop has a fair queue for each server
 * that it is calling, and a server that hangs therefore delays no call to another. On the loop of the user's shard. */
#ifndef ROOST_FRONTEND_CALL_FE_CALL_TURN_H
#define ROOST_FRONTEND_CALL_FE_CALL_TURN_H

#include "fair_queue.h"
#include "fe_call.h"

/* Zero-initialise. It must not move. */
struct fe_call_turn {
	struct fair_item item;
	struct server_turns *server; /* NULL: the call neither has a turn nor waits for one */
	struct fe_pause *waiting;    /* NULL unless it waits */
};

/* Returns whether USER's call may use a link to SERVER. Otherwise PAUSE ends when it may, and the call asks again. */
bool fe_call_turn_ask(struct fe_call_turn *t, const struct fe_caller *user, const char *server, struct fe_pause *pause);
/* End the turn or the wait for it, if there is one. */
void fe_call_turn_end(struct fe_call_turn *t);

#endif
