/* cores.c - faults by a seed, and what must hold in spite of them.
 *
 *	cores FIRST LAST    these seeds pass
 *	cores --weakened    each broken rule of the ballot makes a seed fail */
#include "cores.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "aborted_seed.h"

struct world world;

static const struct weakness weaknesses[] = {
	{ "one core adds a member", VOTE_ADD, VOTE_DROP, false },
	{ "one core hands over", VOTE_HAND_OVER, VOTE_DROP, false },
	{ "only all cores drop a member", VOTE_DROP, VOTE_ADD, false },
	{ "only all cores take over", VOTE_TAKE, VOTE_TAKE_EMPTY, false },
	{ "a lost answer is a refusal", VOTE_NONE, VOTE_NONE, true },
};

uint64_t below(uint64_t n)
{
	world.random = world.random * 6364136223846793005u + 1442695040888963407u;
	return (world.random >> 33) % n;
}

static void require(bool holds, const char *problem)
{
	if (!holds && world.problem == NULL)
		world.problem = problem;
}

static bool has_acknowledged(const struct core *c, uint64_t lsn)
{
	return c->durable >= lsn &&
	       memcmp(&c->journal[lsn], &world.acknowledged[c->part][lsn], sizeof(struct entry)) == 0;
}

void check_commit(const struct core *c, uint64_t lsn)
{
	for (uint64_t i = c->applied + 1; i <= lsn; i++) {
		if (i > world.committed[c->part])
			world.acknowledged[c->part][++world.committed[c->part]] = c->journal[i];
		require(has_acknowledged(c, i), "an acknowledged entry is replaced");
	}
}

/* Asynchronous mode depends on this: after a hand-over no numbers are skipped. */
void check_question(size_t member, const struct vote *v)
{
	for (size_t i = 0; v->master != member && v->epoch == world.term.epoch && i < world.parts; i++) {
		require(!world.members[member].cores[i].is_gate_open, "a partition takes mail during a hand-over");
		require((v->in_sync >> v->master & 1) != 0, "a hand-over to a member that is not in sync");
	}
}

static void step_and_check(void)
{
	world_step();
	for (size_t part = 0; part < world.parts; part++) {
		size_t masters = 0;

		for (size_t i = 0; i < world.count; i++) {
			const struct core *c = &world.members[i].cores[part];

			masters += c->replica != NULL && replica_may_act(c->replica, world.now);
			require((world.term.in_sync >> i & 1) == 0 || has_acknowledged(c, world.committed[part]),
			        "a member that may take over lacks an acknowledged entry");
		}
		require(masters <= 1, "two masters");
	}
}

/* The cores must be safe under any advice about slow members. */
static void advise(struct member *m, member_set_t slow, unsigned copies)
{
	member_tell_cores(m, ~0u,
	                  (struct packet){ .event = { .type = EVENT_AVOID, .avoidance = { slow, slow, copies } } });
}

static void make_fault(void)
{
	struct member *m = &world.members[below(3) == 0 ? world.term.master : below(world.count)];
	struct core *c = &m->cores[below(world.parts)];
	size_t peer = below(world.count);
	uint64_t until = world.now + 1 + below(below(2) == 0 ? LEASE : 4 * LEASE);

	switch (below(9)) {
	case 0:
		member_crash(m);
		m->down_until = until;
		break;
	case 1:
		member_lose_directory(m);
		m->away_until = until;
		break;
	case 2:
		(below(2) == 0 ? &m->questions : &m->answers)->held_until = until;
		break;
	case 3:
		c->stopped_until = until;
		break;
	case 4:
		c->hangs_until = until;
		break;
	case 5:
		c->peers[peer].in.held_until = until;
		break;
	case 6:
		core_disconnect(c, peer);
		break;
	case 7:
		advise(m, 1u << peer, 1 + (unsigned)below(2));
		break;
	default:
		member_tell_cores(m, ~0u, (struct packet){ .event = { .type = EVENT_PROMOTE, .peer = peer } });
		member_tell_cores(m, ~0u,
		                  (struct packet){ .event = { .type = EVENT_DEPOSE, .epoch = m->ballot.able_in[0] } });
	}
}

/* Within 20 leases each partition commits ten entries while the in-sync set is IN_SYNC. */
static void expect_progress(member_set_t in_sync, const char *problem)
{
	uint64_t end = world.now + 20 * LEASE, before[PARTS];
	size_t done = 0;

	memcpy(before, world.committed, sizeof(before));
	while (done < world.parts && world.problem == NULL) {
		step_and_check();
		if (world.term.in_sync != in_sync)
			memcpy(before, world.committed, sizeof(before));
		for (done = 0; done < world.parts && world.committed[done] >= before[done] + 10;)
			done++;
		require(world.now < end, problem);
	}
}

/* Without mail nothing disturbs cores that keep voting for different members. */
static void expect_all_in_sync(member_set_t all)
{
	uint64_t end = world.now + 6 * LEASE;

	while (world.term.in_sync != all && world.now < end)
		step_and_check();
	require(world.term.in_sync == all, "a member is not taken in again");
	world.is_quiet = false;
}

static void lose_one_partition(member_set_t all)
{
	size_t victim = below(world.count);
	struct core *c = &world.members[victim].cores[below(world.parts)];

	*(victim == world.term.master ? &c->stopped_until : &c->hangs_until) = UINT64_MAX;
	expect_progress(all & ~(1u << victim), "one hanging partition keeps the server down");
}

static bool passes(uint64_t seed, struct weakness weakness)
{
	member_set_t all;

	memset(&world, 0, sizeof(world));
	world.random = seed;
	name_seed_on_abort(seed);
	world.weakness = weakness;
	world.count = 2 + below(MEMBERS - 1);
	world.parts = 2 + below(PARTS - 1);
	world.term = (struct vote){ .epoch = 1, .in_sync = 1 };
	all = (1u << world.count) - 1;
	for (size_t i = 0; i < MEMBERS * PARTS; i++) {
		world.members[i / PARTS].cores[i % PARTS].member = i / PARTS;
		world.members[i / PARTS].cores[i % PARTS].part = i % PARTS;
	}
	for (uint64_t pause = 20 + below(LEASE); world.now < 35 * LEASE && world.problem == NULL; step_and_check()) {
		world.is_quiet = seed % 2 == 0 && world.now > 25 * LEASE;
		if (world.now < 30 * LEASE && below(pause) == 0)
			make_fault();
		for (size_t i = 0; world.now == 30 * LEASE && i < world.count; i++)
			advise(&world.members[i], 0, 0);
	}
	expect_all_in_sync(all);
	expect_progress(all, "the members are not in sync and at work after the faults");
	lose_one_partition(all);
	for (size_t i = 0; i < world.count; i++) {
		member_crash(&world.members[i]);
		queue_clear(&world.members[i].questions);
	}
	if (world.problem != NULL)
		printf("%s: seed %llu, %zu members, %zu partitions, %llu ms, epoch %llu: %s\n", weakness.name,
		       (unsigned long long)seed, world.count, world.parts, (unsigned long long)world.now,
		       (unsigned long long)world.term.epoch, world.problem);
	return world.problem == NULL;
}

static bool is_found(struct weakness weakness)
{
	for (uint64_t seed = 1; seed <= 300; seed++) {
		if (!passes(seed, weakness))
			return true;
	}
	printf("NOT FOUND: %s\n", weakness.name);
	return false;
}

int main(int argc, char **argv)
{
	bool ok = true;

	if (argc == 3) {
		for (uint64_t seed = strtoull(argv[1], NULL, 10); seed <= strtoull(argv[2], NULL, 10); seed++)
			ok = passes(seed, (struct weakness){ .name = "PROBLEM" }) && ok;
	} else if (argc == 2 && strcmp(argv[1], "--weakened") == 0) {
		for (size_t i = 0; i < sizeof(weaknesses) / sizeof(weaknesses[0]); i++)
			ok = is_found(weaknesses[i]) && ok;
	} else {
		fprintf(stderr, "usage: cores FIRST LAST | --weakened\n");
		return 2;
	}
	return ok ? 0 : 1;
}
