/* member_fitness.h - connects the judgement of unfit members (fitness.h) to the writers, the other members
 * and the status. On the member's loop, unless stated otherwise. */
#ifndef ROOST_MEMBER_MEMBER_FITNESS_H
#define ROOST_MEMBER_MEMBER_FITNESS_H

#include "buffer.h"

struct link;
struct local_member;
struct peer_message;
struct writer;

/* FIRST is the member's first writer, whose peers are known. */
void member_fitness_open(struct writer *first);
void member_fitness_free(struct local_member *m);

/* The first writer has ended a round of timings. */
void member_fitness_round(struct local_member *m);
/* With each tick, and after each change of the configuration. */
void member_fitness_review(struct local_member *m);
/* Takes an ACK, a BEACON_ACK or TIMINGS, on any writer's loop. */
void member_fitness_message(struct link *l, const struct peer_message *msg);
/* An operator has ordered a hand-over to PEER. */
void member_fitness_note_order(struct local_member *m, size_t peer);
/* The reason for which MASTER has last announced that it is handing over, or "". */
const char *member_fitness_yield_reason(const struct local_member *m, struct bytes master);
/* Whether the master's disk is full, and this member is short of room too. */
bool member_fitness_shares_lack_of_room(const struct local_member *m);

/* Lets the member NAME return to the in-sync set, or any member if NAME is empty. False: this master keeps no such
 * member out. Any thread. */
bool member_fitness_readmit(struct local_member *m, struct bytes name);
/* Any thread. */
bool member_fitness_needs_probes(const struct local_member *m);

void member_fitness_status(const struct local_member *m, struct buffer *to);
void member_fitness_metrics(const struct local_member *m, struct buffer *to);

#endif
