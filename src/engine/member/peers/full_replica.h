/* full_replica.h - brings back a replica whose disk has filled before its master's.
 *
 * Such a replica cannot store the entries that would tell it what to delete. It therefore asks for a snapshot on trial,
 * and reads it without storing it. If the snapshot is complete and fits in place of the replica's outdated copy, the
 * replica discards that copy and starts again as an empty member. On the writer loop. */
#ifndef ROOST_MEMBER_FULL_REPLICA_H
#define ROOST_MEMBER_FULL_REPLICA_H

#include "replica.h"

struct link;
struct writer;

struct full_replica {
	uint64_t since_ms; /* the first refusal since an entry was stored; 0: none */
	uint64_t trial_ms; /* when the next trial is due */
	uint64_t offered;  /* bytes that the master has announced for the current trial */
	uint64_t received; /* bytes of the current trial */
	uint64_t lacking;  /* bytes by which the last snapshot was too large; 0: unknown */
};

/* An entry or a snapshot could not be stored. */
void full_replica_note_refusal(struct writer *w);
void full_replica_note_progress(struct writer *w);
bool full_replica_is_trial_due(struct writer *w);
/* A HELLO is about to be sent on L. Returns whether it asks for a trial. */
bool full_replica_begin_trial(struct link *l);
/* On the master: adjust EV, a HELLO, so that the core offers a new snapshot if the sender asks for one. */
void full_replica_hello(struct link *l, struct replica_event *ev);
/* The core has accepted OFFER from PEER. False: it is not a trial. */
bool full_replica_offer(struct writer *w, size_t peer, const struct peer_message *offer);
/* A part of the snapshot has arrived on a link with is_trial. */
void full_replica_piece(struct link *l, const struct peer_message *msg);
/* Append the state to a JSON object, if this replica is full. */
void full_replica_status(struct writer *w, struct buffer *to);

#endif
