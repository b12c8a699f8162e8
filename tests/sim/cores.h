/* cores.h - a simulation of members with several partitions: real cores and a real ballot. cores_world.c is what they
 * run on; cores.c has the faults and the checks. Time passes in milliseconds. */
#ifndef ROOST_SIM_CORES_H
#define ROOST_SIM_CORES_H

#include "ballot.h"

enum { MEMBERS = 4, PARTS = 4, LEASE = 100, TICK = 5, ENTRIES = 4096 };

struct entry {
	uint64_t epoch, id;
};

struct packet {
	struct packet *next;
	uint64_t due, connection;
	struct replica_event event;
	struct peer_message message;
	struct entry entry;
	struct vote vote; /* a question, or a configuration */
};

struct queue {
	struct packet *first, *last;
	uint64_t held_until;
};

struct core {
	size_t member, part;
	struct replica *replica;
	struct entry journal[ENTRIES]; /* by LSN */
	uint64_t last, durable, applied;
	uint64_t stopped_until, hangs_until; /* its thread, its disk */
	int dials;                           /* -1: nobody */
	bool is_gate_open;
	struct queue own, told, votes; /* from itself, from the member's loop, to that loop */
	struct {
		uint64_t connection, next_lsn; /* 0: none */
		struct history hello;
		struct queue in;
	} peers[MEMBERS];
};

struct member {
	bool is_up, has_joined;
	uint64_t down_until, away_until; /* the process, its connection with the directory */
	struct ballot ballot;
	struct queue questions, answers;
	struct core cores[PARTS];
};

/* A rule that is broken on purpose. */
struct weakness {
	const char *name;
	enum vote_kind kind, counts_as;
	bool forgets_question; /* whose answer is lost */
};

extern struct world {
	uint64_t now, random, ids;
	size_t count, parts;
	struct member members[MEMBERS];
	struct vote term; /* the directory's */
	struct weakness weakness;
	bool is_quiet; /* no mail comes */
	struct entry acknowledged[PARTS][ENTRIES];
	uint64_t committed[PARTS];
	const char *problem;
} world;

uint64_t below(uint64_t n);
void world_step(void);
void member_crash(struct member *m);
void member_lose_directory(struct member *m);
void member_tell_cores(struct member *m, core_set_t cores, struct packet p);
void core_disconnect(struct core *c, size_t peer);
void queue_clear(struct queue *q);

void check_commit(const struct core *c, uint64_t lsn);
void check_question(size_t member, const struct vote *v);

#endif
