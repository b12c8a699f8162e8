/* clock_exchange.h - a member compares its clock with those of its partners and of the directory (time_trust.h). Peers
 * of earlier releases take no part. On the member's loop. */
#ifndef ROOST_MEMBER_CLOCK_EXCHANGE_H
#define ROOST_MEMBER_CLOCK_EXCHANGE_H

#include <stdint.h>

struct link;
struct local_member;
struct peer_message;

struct clock_exchange {
	uint64_t due_ms;   /* of the next question to the directory; 0: it cannot answer one */
	uint64_t asked_ms; /* when the unanswered question was sent; 0: there is none */
};

/* Call it before joining, so that the answer arrives before this member can become the master. */
void clock_exchange_ask_directory(struct local_member *m);
/* MSG is an ACK or a CLOCK. On the loop of L's writer. */
void clock_exchange_message(struct link *l, const struct peer_message *msg);
void clock_exchange_tick(struct local_member *m);

#endif
