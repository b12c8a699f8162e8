/* replica.h - one member's part in replication and term: PacificA (Lin, Yang, Zhang, Zhou: "PacificA: Replication in
 * Log-Based Distributed Storage Systems", MSR-TR-2008-25) as a pure state machine. Events in, actions out; no clock,
 * socket, thread or file. Time comes in the events, from one monotonic clock.
 *
 * The words: epoch is PacificA's configuration version, master its primary, the in-sync set its configuration's replica
 * group, the directory its configuration manager, beacons its lease messages.
 *
 * Story of a write: the member appends entries to its journal and says so (LOCAL_APPENDED); it streams them to every
 * welcomed peer by itself. Peers make them durable and ACK; the local sync ends (LOCAL_DURABLE). Once every member of
 * the in-sync set has an entry, COMMIT says so, and only then may anybody be told that it is done.
 *
 * Story of a failover: the master's beacons stop; after lease * 5/4 the in-sync replica ASKs the directory for the next
 * epoch; by then the master's own lease, counted from when it sent the last beacon that was acknowledged, is over and
 * it acknowledges nothing. Granted, the replica appends an epoch entry; when that is committed all before it is, and it
 * acts. Where a witness saw the master's process end nobody waits for its lease.
 *
 * Asynchronous mode changes one rule: an entry is committed once it is durable at the master. Leases and the in-sync
 * set stay what they are, so the set is then who may take over, perhaps without the newest entries. Those are not lost
 * with their master: when it returns it is told to SAVE them before it follows. How many there are is bounded
 * (ahead.h): what goes beyond that is committed only once the set has enough, and who is master of a new term without
 * being sure that it has all SKIPS as many numbers.
 *
 * Story of a copy: a follower's HELLO shows that it needs entries which the master has no more. GIVE tells the master's
 * member to offer a copy, TAKE the follower's to take it; the drivers do that between themselves, then COPIED says what
 * the follower holds now, and it says HELLO again. What was expunged while the copy was made is not in it, so it is
 * whole only from its FLOOR on: until then the member is nobody who could term.
 *
 * Without the directory, a restarted member learns the configuration from a ROLL_CALL, and its master resumes the term
 * (resume.c). */
#ifndef ROOST_REPLICA_H
#define ROOST_REPLICA_H

#include "bytes.h"
#include "history.h"
#include "message.h"

#define REPLICA_MEMBERS_MAX 8
#define REPLICA_NAME_MAX 64

/* Members are numbered by their place in the server's list, the same on all. A set is a bit mask of numbers. */
typedef uint32_t member_set_t;

struct replica_options {
	size_t count;
	const char *names[REPLICA_MEMBERS_MAX]; /* lent for the replica's life; each at most REPLICA_NAME_MAX bytes */
	size_t self;
	uint64_t lease_ms;
	bool is_async; /* committed is what is durable at the master; the same on all members */
	bool saves;    /* what the serving master lacks was, or may have been, acknowledged: saved, not dropped. With
	                  is_async,    or where an operator has asked for it */
	bool begins_again; /* with an empty journal, where nobody else is in sync: an operator has given up what the
	                      server had */
	bool is_new; /* the partition was added to this member, and has lost nothing: it may be empty in any term */
	member_set_t remote; /* nobody waits for them, and they become master only by an operator's order; the same on
	                        all */
};

enum replica_role {
	REPLICA_WAITING,  /* nothing is known of the server's configuration */
	REPLICA_FOLLOWER, /* another member is master, or nobody is */
	REPLICA_MASTER,   /* by the directory's word; whether it may act is a matter of lease: replica_may_act() */
};

enum replica_event_type {
	EVENT_START,        /* once, first: what the journal holds (START) */
	EVENT_TICK,         /* time passed; to be given at least every lease_ms / 10 */
	EVENT_CONFIG,       /* the directory says what the configuration is (REIGN) */
	EVENT_ASK_ANSWERED, /* the directory answered the ASK of EPOCH: granted or not; what is in force came as
	                       EVENT_CONFIG before */
	EVENT_ASK_LOST,     /* no answer will come: it may or may not have been granted */
	EVENT_DIRECTORY_UP, /* it can be asked (again) */
	EVENT_DIRECTORY_DOWN,
	EVENT_ROLL_CALL, /* the directory has been down for a while. TERM is the newest configuration that the members
	                    know, and they have accepted this member's disk. May be repeated */
	EVENT_PEER_UP,   /* a connection with PEER stands: for a follower, the one it was told to CONNECT */
	EVENT_PEER_DOWN,
	EVENT_WITNESSED, /* should the process that PEER's connection is with end, a witness will tell; it is
	                    INCARNATION */
	EVENT_ENDED,     /* the process INCARNATION has ended, says its witness: it acts no more */
	EVENT_ARRIVING, /* of PEER something has come that is no message yet: it waits to be read, or is part of a large
	                   one. To be told before EVENT_TICK, which else takes the master for silent */
	EVENT_MESSAGE,  /* PEER said MESSAGE (and HISTORY, of a HELLO); KEPT is this member's */
	EVENT_FOLLOWED, /* the entries of an ENTRIES message were appended: LSN is the last, EPOCH its epoch */
	EVENT_LOCAL_APPENDED, /* master: appended up to LSN in EPOCH */
	EVENT_LOCAL_DURABLE,  /* durable up to LSN */
	EVENT_LOCAL_FAILED,   /* the journal cannot be written any more */
	EVENT_APPLIED,        /* applied up to LSN */
	EVENT_SAVED,          /* SAVE is done: LSN is the last entry, durable and applied */
	EVENT_COPIED, /* TAKE is done: what the journal holds now (START); there is no connection with the master now */
	EVENT_FILLED, /* the old mail that the copy lacked has arrived, so it is complete */
	EVENT_PROMOTE,        /* master: hand over to PEER */
	EVENT_STOPPING,       /* the process is about to end, so it requests no term any more */
	EVENT_LEAVE,          /* follower: ask the master for a set without this member. May be repeated */
	EVENT_PACKS_IN_DOUBT, /* packs are missing, or may be: other in-sync members get time to take the term first */
	EVENT_PACKS_COMPLETE,
	EVENT_DEPOSE, /* follower: request the next term now, if the present one is still EPOCH */
	EVENT_AVOID,  /* AVOIDANCE replaces the previous one */
};

/* A master keeps the slow or flapping MEMBERS out of its in-sync set, but only while COPIES others are in it. It waits
 * longer for those that are SLOW to catch up, when they may enter the set or are to take over. */
struct replica_avoidance {
	member_set_t members, slow;
	unsigned copies;
};

struct replica_event {
	enum replica_event_type type;
	uint64_t now_ms;
	size_t peer;
	bool is_granted;
	bool is_old_copy; /* PEER_UP: this member's disk is a restored or outdated copy, and has seen no term since */
	uint64_t incarnation; /* one process of one member; never 0 */
	uint64_t lsn, epoch;
	uint64_t term_id; /* FOLLOWED, LOCAL_APPENDED: the id of the term EPOCH (history.h) */
	uint64_t needs;   /* LOCAL_APPENDED, asynchronous mode: all of the in-sync set must have this much before LSN is
	                     committed */
	struct {
		uint64_t last, durable, applied;
		uint64_t first_complete_lsn; /* of a copy that was taken: whole once durable up to here; 0: always */
		const struct history *history;
	} start;
	struct {
		uint64_t first;    /* LSN from which on all entries can be streamed; 0 is 1 */
		bool prefers_copy; /* to who has nothing a copy is given, as it is cheaper */
	} kept;
	/* WELCOME, OFFER: our newest term begins after the common entry, and its in-sync set lacks PEER. */
	bool has_term_without_master;
	struct {
		uint64_t epoch;
		struct bytes master;  /* empty: none */
		struct bytes in_sync; /* names separated by blanks; names that are not in the list are ignored */
	} term;
	struct replica_avoidance avoidance;
	const struct peer_message *message;
	const struct history *history;
};

enum replica_action_type {
	ACTION_TRUNCATE, /* drop the journal after LSN, durably, before anything that follows */
	ACTION_SAVE,     /* the master has none of the entries after LSN: put them aside durably, drop them from the
	                    journal, bring     the index back to LSN; then EVENT_SAVED. Without it the same will come again
	                  */
	ACTION_GIVE, /* offer PEER, whose journal is ours up to LSN, a copy (MESSAGE_OFFER), and give it if it is taken
	              */
	ACTION_TAKE, /* take the copy that PEER's MESSAGE offers; then EVENT_COPIED. Without it the same will come again
	              */
	ACTION_CONNECT,    /* have a connection to PEER and keep trying; to nobody else */
	ACTION_DISCONNECT, /* drop what connection there is with PEER; if it was to be CONNECTed, go on trying */
	ACTION_SEND,       /* MESSAGE to PEER */
	ACTION_STREAM,     /* send PEER all entries from LSN on, what is there and what will come, until PEER_DOWN */
	ACTION_STOP_STREAMS,
	ACTION_FOLLOW,       /* append the entries of the MESSAGE that this event brought; then EVENT_FOLLOWED */
	ACTION_APPEND_EPOCH, /* append an epoch entry of EPOCH, MASTER, IN_SYNC as the next. IF SKIPS: an earlier master
	                        may have told clients of entries that are not here: leave out AHEAD_SKIP numbers of each
	                        kind */
	ACTION_APPEND_MARK,  /* append an entry without an effect as the next, even if the gate is closed */
	ACTION_COMMIT,       /* entries up to LSN are committed: apply, tell, answer */
	ACTION_ASK,          /* ask the directory for the change from EPOCH to MASTER, IN_SYNC */
	ACTION_ROLE,         /* the role is now replica_role(); EPOCH */
	ACTION_GATE,         /* accept intents or, if not IS_OPEN, let them wait */
	ACTION_REPORT,       /* TEXT: something an operator must know */
};

struct replica_action {
	enum replica_action_type type;
	size_t peer;
	uint64_t lsn, epoch;
	size_t master;
	member_set_t in_sync;
	bool is_open, skips;
	struct peer_message message;
	const char *text;
};

#define REPLICA_ACTIONS_MAX 64

/* In the order in which they must be done. Lent until the next step. */
struct replica_actions {
	size_t count;
	struct replica_action at[REPLICA_ACTIONS_MAX];
};

struct replica;

/* OPTIONS is copied. Freed with replica_free(). */
struct replica *replica_new(const struct replica_options *options);
void replica_free(struct replica **r);

/* Take one event. The event's memory stays the caller's. Never re-entered; never calls out. */
void replica_step(struct replica *r, const struct replica_event *ev, struct replica_actions *out);

/* What it is, for drivers, status and tests. */
enum replica_role replica_role(const struct replica *r);
uint64_t replica_epoch(const struct replica *r); /* of the configuration known; 0: none */
int replica_master(const struct replica *r);     /* its master's number; -1: none */
member_set_t replica_in_sync(const struct replica *r);
uint64_t replica_committed(const struct replica *r);
/* Asynchronous mode: whoever may take over without more news has all entries up to here, so they will not be taken
 * back; on a follower by the master's last beacon, 0 before there was one. UINT64_MAX: all of what is committed. */
uint64_t replica_replicated(const struct replica *r);
/* Whether, at NOW_MS, this member may acknowledge writes and serve readers: it is master, everything of earlier terms
 * is committed and applied, and every other in-sync member has acknowledged a beacon sent less than lease_ms ago. */
bool replica_may_act(const struct replica *r, uint64_t now_ms);
/* Whether it could be master: what it has is complete, and can be written. */
bool replica_is_able(const struct replica *r);
/* Whether what it has would be complete in a later term with this member alone. */
bool replica_is_whole_alone(const struct replica *r);
/* Until when that holds without further news; 0: not now; UINT64_MAX: alone in the set. */
uint64_t replica_act_until(const struct replica *r);
/* A master: the members that it could hand over to now; and those that are leaving, or have left within a lease. */
member_set_t replica_successors(const struct replica *r);
member_set_t replica_leaving(const struct replica *r);
/* A master: itself, and the members that follow it and answer its beacons in time. */
member_set_t replica_present(const struct replica *r);
/* A follower: whether it receives its master's entries, and knows that the master has committed in this term. */
bool replica_follows_begun_term(const struct replica *r);
/* A master: whether PEER follows but lacks old mail; and whether it has every committed entry, and commits wait for it,
 * although it is not in the set. */
bool replica_is_filling(const struct replica *r, size_t peer);
bool replica_holds_new_mail(const struct replica *r, size_t peer);
/* A master: whether commits wait for PEER, in the set or outside it. */
bool replica_waits_for(const struct replica *r, size_t peer);
/* Durable on PEER as far as known (self: here). */
uint64_t replica_acked(const struct replica *r, size_t peer);
/* A follower: whether it has entries that may have been acknowledged and that its master lacks. It is not in sync until
 * they are salvaged. */
bool replica_has_diverged(const struct replica *r);
/* A master: whether it has resumed its term, and still needs every member because the directory has not renewed it. */
bool replica_is_unconfirmed(const struct replica *r);
bool replica_is_connected(const struct replica *r, size_t peer);

#endif
