/* lmtp_turn.h - the places of deliveries in the fair queues (fair_queue.h).
 *
 * All deliveries come from one account or from none, so they take turns by recipient instead. A recipient's mail has
 * another place than that user's own commands. */
#ifndef ROOST_SESSION_LMTP_TURN_H
#define ROOST_SESSION_LMTP_TURN_H

#include "line_session.h"

#define LMTP_TURN_NAME_SIZE 160

/* The name under which work for the recipient ADDRESS waits. All details and cases of an address have one name. Longer
 * parts of an address are cut, so two such recipients may share a place. */
void lmtp_turn_name(struct bytes address, char name_r[LMTP_TURN_NAME_SIZE]);
/* The fair_key() of that name. */
uint64_t lmtp_turn_key(struct bytes address);

/* The time for which a session may read commands before it lets others in. */
struct lmtp_slice {
	uint64_t until_ns; /* line_session_slice_end() */
	unsigned commands; /* 0 at first */
};

/* line_session_has_time() for LMTP. TURN_NAME is that of the session's latest recipient, or empty. */
bool lmtp_slice_allows_command(struct lmtp_slice *slice, struct line_session *s, const char *turn_name);

#endif
