/* process_end.h - how members learn that another one's process has ended (witness.h). On the writer loop, but for
 * writing.
 *
 * A follower says in its ACKs that it reads WITNESSED. Then the master sends that message with the digest of its
 * witness's secret, and has the witness tell this follower, too. The witness shows the secret on a connection of its
 * own, instead of a login. */
#ifndef ROOST_MEMBER_PROCESS_END_H
#define ROOST_MEMBER_PROCESS_END_H

#include "buffer.h"
#include "replica.h"

struct link;

/* The time of an ACK from who reads WITNESSED; others send 0. */
#define ACK_READS_WITNESSED 1

/* Master: L's follower has sent ACK. */
void process_end_offer(struct link *l, const struct peer_message *ack);
/* Follower: the master has sent WITNESSED. */
void process_end_note(struct link *l, const struct peer_message *witnessed);
/* A caller shows SECRET. The connection is closed. */
void process_end_accept(struct link *l, struct bytes secret);

/* All that a witness says. Any thread. */
void process_end_write(struct buffer *to, struct bytes secret);

#endif
