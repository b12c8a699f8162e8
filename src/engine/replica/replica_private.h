/* replica_private.h - the state, for replica/ only. */
#ifndef ROOST_REPLICA_PRIVATE_H
#define ROOST_REPLICA_PRIVATE_H

#include "replica.h"

struct replica_peer {
	bool is_connected;
	uint64_t incarnation; /* of the process that is connected; 0: nobody would tell of its end */
	bool is_welcomed;     /* master: its journal is a prefix of ours, entries are streamed */
	bool is_leaving;      /* master: it is stopping, and has asked for a set without it */
	bool is_filling;      /* master: it lacks old mail, and must not be in the set */
	bool is_awaited;      /* master: commits wait for it although it is not in the set */
	unsigned unanswered;  /* master: the beacons that were sent to it since its last message */
	uint64_t acked;       /* master: durable there */
	uint64_t lease_until; /* master: lease_ms after the send time of the last beacon it acknowledged; 0: none */
	uint64_t progress_ms; /* master: when it last had all, or acknowledged more */
	uint64_t lost_ms;     /* when its connection was lost, or the term began without it */
	/* Master: it has all that was committed at REACHED_MS. Its next goal is GOAL_LSN, as committed at GOAL_MS. */
	uint64_t reached_ms, goal_ms, goal_lsn;
};

/* What we asked of the directory and have no answer for. While it stands, both what is and what may be are obeyed. */
struct replica_ask {
	bool is_open;
	bool is_lost; /* the answer was lost: ask the same again when the directory is back */
	uint64_t epoch;
	size_t master;
	member_set_t in_sync;
};

struct replica {
	struct replica_options o;
	enum replica_role role;
	uint64_t now_ms;
	bool is_tick;     /* the event at hand is one */
	uint64_t woke_ms; /* when it last went on after it had stood still; noted once a lease */

	uint64_t epoch;
	uint64_t seen_epoch; /* the newest that a master or the journal spoke of; the directory may lag behind */
	/* The first epoch from the directory. An earlier process may have known it, but no later one. 0: none yet. */
	uint64_t first_told_epoch;
	int master; /* -1: none */
	member_set_t in_sync;
	struct {
		uint64_t epoch; /* 0: none */
		int master;
		member_set_t in_sync;
		uint64_t since_ms;
	} passed_over; /* the newest configuration that SEEN_EPOCH made old news of */

	struct history history;
	uint64_t last, durable, applied, committed;
	uint64_t first_complete_lsn; /* of the copy that the journal began as: whole once this is durable */
	bool is_failed;
	bool is_stopping;
	bool may_lack_packs;

	bool is_directory_up;
	struct replica_ask ask;

	/* Master. */
	uint64_t opened_lsn; /* the term's epoch entry; 0: not appended yet */
	uint64_t needs;      /* asynchronous mode: of the last entry: event's NEEDS */
	uint64_t needs_ms;   /* since when */
	bool skips;          /* of the term's epoch entry */
	bool is_opened;      /* committed and applied up to it: may act while the lease holds */
	bool is_gathering;   /* it resumes a term, and appends nothing until every member follows it */
	bool is_unconfirmed; /* the directory may still grant a request that this process no longer tracks */
	bool is_gate_open;
	size_t ready_from;     /* whom it asks first to be added to the set */
	int hand_over_to;      /* -1: nobody */
	uint64_t hand_over_ms; /* since when */
	uint64_t beacon_ms;    /* when the last beacons were sent */
	uint64_t beacon_lsn;   /* committed at that time */
	bool has_ignored_ack;  /* of a follower that learned of a new epoch first */
	bool is_admitting;     /* commits wait for a member that has nearly caught up */
	struct replica_avoidance avoidance;

	/* Follower. */
	uint64_t heard_ms;         /* last sign of life of the master; later by the time for which we stood still */
	bool is_welcome;           /* the master streams to us */
	bool has_missed;           /* what the master said while we asked for its term: the stream has a hole */
	uint64_t heard_committed;  /* by the master's last word; may be beyond what is durable here */
	uint64_t heard_replicated; /* asynchronous mode: whoever may take over has that much, by the master's last
	                              beacon */
	bool is_stuck;             /* our applied entries are not the master's: an operator must look */
	bool is_forked;            /* the master has sent FORKED, and our entries are not salvaged yet */
	uint64_t last_ask_ms;
	/* By beacons that we acknowledged PROMISED_TO may act until then, by our clock. Kept when we become master. */
	uint64_t promised_until;
	int promised_to; /* -1: whoever; an earlier life may have acknowledged */
	/* The process to which that was promised (0: not known), but for what was promised to others before, which is
	 * over at OTHERS_UNTIL; and whether it has ended. */
	uint64_t promised_incarnation, others_until;
	bool has_promised_ended;

	struct replica_peer peers[REPLICA_MEMBERS_MAX];
	struct replica_actions *out;
};

#define MEMBER_BIT(i) ((member_set_t)1 << (i))

struct replica_action *replica_act(struct replica *r, enum replica_action_type type);
void replica_send(struct replica *r, size_t peer, const struct peer_message *m);
/* Members whose durable copy a commit needs: the in-sync set, and whoever an unanswered ASK would add. */
member_set_t replica_required(const struct replica *r);
/* Master: see how far all required members are, and COMMIT. */
void replica_advance(struct replica *r);
/* Whether the journal can be what the directory's word of the in-sync set says: not where a disk was lost, or a copy is
 * not whole yet. */
bool replica_is_whole(const struct replica *r);
/* How long a beacon that is acknowledged now may let its sender act: its lease, counted by a clock that is slower than
 * ours. */
uint64_t replica_grace_ms(const struct replica *r);
/* Ask the directory, unless a question is open. */
void replica_ask(struct replica *r, size_t master, member_set_t in_sync);
void replica_set_gate(struct replica *r, bool is_open);
void replica_beacon(struct replica *r);
/* Follower: the master says LSN is committed; what of it is durable here may be applied. */
void replica_note_committed(struct replica *r, uint64_t lsn);

/* invariants.c compares the state after a step with this part of the previous one. */
struct replica_before {
	enum replica_role role;
	int master;
	member_set_t in_sync;
	struct replica_ask ask;
	uint64_t epoch, last, durable, committed;
	bool is_gathering, is_unconfirmed;
};
struct replica_before replica_before_step(const struct replica *r);
void replica_assert_step(const struct replica *r, const struct replica_before *before, const struct replica_event *ev);
/* These are checked when they are decided, because the rest of the step may begin another term. */
void replica_assert_commit(const struct replica *r);
void replica_assert_message(const struct replica *r, size_t peer, const struct peer_message *m);

/* filling.c: the last entry that the master and all awaited members have. */
uint64_t replica_awaited_lsn(const struct replica *r);

/* on_directory.c, for resume.c. */
void replica_append_epoch(struct replica *r);
bool replica_may_lack(const struct replica *r, int old_master, uint64_t old_epoch);
/* Become the master, without opening the term. */
void replica_take_role(struct replica *r);
void replica_become_follower(struct replica *r);
void replica_take_up(struct replica *r, uint64_t epoch, int master, member_set_t in_sync);
/* The number of the member NAME, or -1; the members among WORDS. */
int replica_number_of(const struct replica *r, struct bytes name);
member_set_t replica_set_of(const struct replica *r, struct bytes words);

/* One file per kind of event. */
void replica_on_roll_call(struct replica *r, const struct replica_event *ev);
/* A master that is gathering: open the term if every member follows. */
void replica_gather(struct replica *r);
void replica_on_config(struct replica *r, const struct replica_event *ev);
/* Take up what was passed over, if the directory has not said better for so long that it will not. */
void replica_reconsider(struct replica *r);
void replica_on_ask_answered(struct replica *r, const struct replica_event *ev);
void replica_on_ask_lost(struct replica *r);
void replica_on_directory(struct replica *r, bool is_up);
void replica_on_peer_up(struct replica *r, size_t peer, bool is_old_copy);
void replica_on_peer_down(struct replica *r, size_t peer);
void replica_on_ended(struct replica *r, uint64_t incarnation);
void replica_on_arriving(struct replica *r, size_t peer);
void replica_on_message(struct replica *r, const struct replica_event *ev);
void replica_on_tick(struct replica *r);
void replica_on_start(struct replica *r, const struct replica_event *ev);
void replica_on_followed(struct replica *r, const struct replica_event *ev);
void replica_on_appended(struct replica *r, const struct replica_event *ev);
void replica_on_durable(struct replica *r, uint64_t lsn);
void replica_on_failed(struct replica *r);
void replica_on_applied(struct replica *r, uint64_t lsn);
void replica_on_saved(struct replica *r, uint64_t lsn);
void replica_on_copied(struct replica *r, const struct replica_event *ev);
void replica_on_depose(struct replica *r, uint64_t epoch);
void replica_on_leave(struct replica *r);
void replica_on_promote(struct replica *r, size_t peer);

#endif
