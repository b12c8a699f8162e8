/* ticket_store.h - the tickets that a frontend holds. Any thread.
 *
 * Sessions and requests refer to a ticket by its id, so they always use the latest renewal. Logins with the same
 * credentials and service share one. A ticket is dropped when its renewal is due, unless it is held or has been used
 * since the last one. The id 0 stands for no ticket, and is allowed everywhere. */
#ifndef ROOST_ACCESS_TOKENS_TICKET_STORE_H
#define ROOST_ACCESS_TOKENS_TICKET_STORE_H

#include "cause.h"
#include "permit.h"

/* WAKE(ARG) is called on any thread when a renewal is due earlier than usual. */
void ticket_store_open(const struct config *config, void (*wake)(void *arg), void *arg);
void ticket_store_close(void);

/* Returns the id. A ticket without IS_FRESH replaces no other, and is renewed immediately. */
uint64_t ticket_store_add(const struct permit *p, const char *service, struct bytes ticket, bool is_fresh);
/* Make *HELD a reference to ID, and release the one that it was. */
void ticket_store_hold(uint64_t *held, uint64_t id);
/* Append the ticket, if it is still there. */
void ticket_store_get(uint64_t id, struct buffer *to);
/* Whether its renewal was refused. */
bool ticket_store_is_void(uint64_t id);

/* A backend has answered a login or call with a temporary error of CAUSE. If that concerns the ticket, it is
 * renewed. Returns the reason to report, which is otherwise WHY. */
const char *ticket_store_refused(uint64_t id, enum cause cause, const char *why);

/* Append a ticket whose renewal is due, and return its id; 0 if there is none. One of the next two functions follows.
 */
uint64_t ticket_store_next_due(struct buffer *to, bool *was_refused_r);
/* An empty TICKET makes it void. Returns whether a session holds it. */
bool ticket_store_renewed(uint64_t id, struct bytes ticket);
void ticket_store_postpone(uint64_t id);
/* Make the postponed renewals due again. */
void ticket_store_retry(void);

#endif
