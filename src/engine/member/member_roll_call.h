/* member_roll_call.h - while the directory is down, the members check each other's disks and agree on the newest
 * configuration (docs/internals/replication.md, "Without the directory"). On the member's loop. */
#ifndef ROOST_MEMBER_MEMBER_ROLL_CALL_H
#define ROOST_MEMBER_MEMBER_ROLL_CALL_H

#include "buffer.h"
#include "message.h"

struct link;
struct local_member;

/* Reads the partition's file. Not on the loop. */
void member_roll_call_open(struct local_member *m);
void member_roll_call_free(struct local_member *m);
void member_roll_call_tick(struct local_member *m);

/* The connection with the directory is established or lost. */
void member_roll_call_directory(struct local_member *m, bool is_connected);
/* The directory has accepted this process, or has rejected its disk for the reason TEXT. */
void member_roll_call_joined(struct local_member *m);
void member_roll_call_rejected(struct local_member *m, struct bytes text);

/* Exchange identities over the replication link L, which has brought an ACK or an IDENTITY. On any writer's loop. */
void member_roll_call_identify(struct link *l, const struct peer_message *msg);

/* The three steps of a call. The last two return false if the message from PEER is invalid. */
void member_roll_call_ask(struct local_member *m, struct buffer *call_r);
bool member_roll_call_answer(struct local_member *m, size_t peer, struct bytes call, struct buffer *answer_r);
bool member_roll_call_answered(struct local_member *m, size_t peer, struct bytes answer);

#endif
