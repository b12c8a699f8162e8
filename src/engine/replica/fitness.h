/* fitness.h - which members are slow, flapping or short of room, and what their master should do about it. Pure.
 *
 * The master judges, and its followers keep a copy of the result, so that the next master continues from it. The result
 * is only advice: the replication core carries it out by its ordinary changes of the configuration.
 * docs/reference/cluster.md has the rules. */
#ifndef ROOST_REPLICA_FITNESS_H
#define ROOST_REPLICA_FITNESS_H

#include "replica.h"
#include "timing.h"

#define FITNESS_DROPS_MAX 7

/* These numbers are sent to other members. */
enum slow_cause { SLOW_NONE, SLOW_DISK, SLOW_PAUSES, SLOW_NETWORK, SLOW_CAUSES };

/* Why a master gives up its role. These numbers are sent to other members. */
enum yield_reason { YIELD_NONE, YIELD_SLOW, YIELD_NO_ROOM, YIELD_REASONS };

/* What a member measures of itself. */
struct fitness_report {
	uint64_t process;           /* changes with each start */
	struct timing_summary sync; /* of its journals */
	struct timing_summary loop; /* how late its writers' timers fire */
	bool is_busy;               /* its own work can explain a late loop */
	bool knows_room;            /* false: it is of an earlier release, or has not measured yet */
	uint64_t room;              /* free bytes on its fullest disk; 0 if that refuses mail */
	enum yield_reason yields;   /* it is a master that is handing over */
};

/* What is held against one process of a member. */
struct fitness_record {
	uint64_t process;
	enum slow_cause cause;
	uint32_t delay_ms;  /* the evidence for CAUSE */
	uint32_t drops;     /* from the in-sync set, which are not forgiven yet */
	uint32_t wait_ms;   /* for which it must still be present before it returns */
	uint32_t calm_ms;   /* spent in the set since the last drop */
	uint32_t pardon_ms; /* for which an operator's order still protects it */
};

struct fitness_member {
	struct fitness_record record;
	struct fitness_report report;
	uint64_t reported_ms;  /* 0: never, as with an earlier release */
	struct timing answers; /* round trips of beacons, beyond SHORTEST_MS */
	uint64_t shortest_ms;
	bool has_answered;
};

/* Zero-initialise, and set the first three fields. */
struct fitness {
	size_t count, self;
	const char *names[REPLICA_MEMBERS_MAX]; /* lent */

	struct fitness_member members[REPLICA_MEMBERS_MAX];
	uint64_t now_ms;
	uint64_t followed_ms; /* when this member was last a follower */
	member_set_t in_sync;
	bool wants_probes;         /* the master needs fresh timings of all disks */
	uint32_t hand_overs;       /* recent ones that this advice has caused, by any master */
	uint32_t hand_over_age_ms; /* of the last one */
};

struct fitness_facts {
	uint64_t now_ms, lease_ms;
	uint32_t slow_ms; /* shorter delays are never slow; 0: nobody is judged */
	unsigned copies;  /* that must remain in the set */
	bool is_master;
	member_set_t in_sync;
	member_set_t present;    /* they answer beacons in time; this includes the master */
	member_set_t excused;    /* they are remote or stopping */
	member_set_t successors; /* they could take over now */
	uint64_t margin;         /* a member with less room is short of it; 0: nobody is */
};

struct fitness_advice {
	member_set_t avoided; /* they should leave the in-sync set, or stay out of it */
	member_set_t slow;
	int successor; /* begin a hand-over to this member; -1: none */
	enum yield_reason reason;
};

void fitness_note_report(struct fitness *f, size_t member, const struct fitness_report *report, uint64_t now_ms);
void fitness_note_answer(struct fitness *f, size_t member, uint64_t round_trip_ms);
void fitness_end_round(struct fitness *f);
/* Call this in any role after each round, and whenever the configuration or the present members change. */
struct fitness_advice fitness_judge(struct fitness *f, const struct fitness_facts *facts);
/* An operator wants MEMBER as the master. If it is unfit, that has no consequences for a while. */
void fitness_pardon(struct fitness *f, size_t member, uint64_t margin);

/* Whether MEMBER's disk is full, and this member is short of room too. */
bool fitness_shares_lack_of_room(const struct fitness *f, size_t member, uint64_t margin);
bool fitness_is_flapping(const struct fitness_record *r);
/* Whether this member should time its disks even if it has nothing to write. */
bool fitness_needs_probes(const struct fitness *f);
const char *fitness_cause_name(enum slow_cause cause);
const char *yield_reason_name(enum yield_reason reason);

/* The body of a TIMINGS message (fitness_message.c). An invalid one returns false, and changes nothing. */
void fitness_write(const struct fitness *f, struct buffer *to);
bool fitness_read(struct fitness *f, size_t sender, bool is_from_master, struct bytes body, uint64_t now_ms);

#endif
