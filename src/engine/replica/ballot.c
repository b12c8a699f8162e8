/* ballot.c - see ballot.h. A core takes a configuration that it has not asked for like the late grant of what an
 * earlier process has asked: it waits for the leases that it has given. */
#include "ballot.h"

#include <assert.h>

static enum vote_kind kind_of_vote(const struct replica *r, size_t core, const struct replica_action *ask)
{
	/* A follower names only itself. */
	if (replica_role(r) != REPLICA_MASTER)
		return core > 0 && replica_acked(r, ask->master) == 0 ? VOTE_TAKE_EMPTY : VOTE_TAKE;
	if ((int)ask->master != replica_master(r))
		return VOTE_HAND_OVER;
	return (ask->in_sync & ~replica_in_sync(r)) != 0 ? VOTE_ADD : VOTE_DROP;
}

struct vote ballot_vote(const struct replica *r, size_t core, const struct replica_action *ask, uint64_t now_ms)
{
	return (struct vote){ kind_of_vote(r, core, ask), ask->epoch, ask->master, ask->in_sync, now_ms };
}

static bool is_overdue(const struct ballot *b, const struct vote *v, uint64_t now_ms)
{
	return now_ms >= v->since_ms + (v->kind == VOTE_HAND_OVER ? 2 * b->lease_ms : b->lease_ms / 5);
}

static core_set_t agreeing_with(const struct ballot *b, const struct vote *v)
{
	core_set_t set = 0;

	for (size_t i = 0; i < b->count; i++) {
		const struct vote *o = &b->votes[i];

		if (o->kind != VOTE_NONE && o->epoch == v->epoch && o->master == v->master && o->in_sync == v->in_sync)
			set |= (core_set_t)1 << i;
	}
	return set;
}

static bool is_carried(const struct ballot *b, const struct vote *v, uint64_t now_ms)
{
	if ((size_t)__builtin_popcount(agreeing_with(b, v)) == b->count)
		return true;
	/* A member that lacks a partition must not put aside one that has it. */
	for (size_t i = 0; i < b->count; i++) {
		if (b->able_in[i] != v->epoch)
			return false;
	}
	return v->kind == VOTE_DROP || (v->kind == VOTE_TAKE && is_overdue(b, v, now_ms));
}

bool ballot_decide(struct ballot *b, uint64_t now_ms)
{
	for (size_t i = 0; b->voters == 0 && i < b->count; i++) {
		if (b->votes[i].kind == VOTE_NONE || !is_carried(b, &b->votes[i], now_ms))
			continue;
		b->asked = b->votes[i];
		b->voters = agreeing_with(b, &b->asked);
		/* Every partition must already wait for a new member, or have stopped for a hand-over. */
		if (b->asked.kind == VOTE_ADD || b->asked.kind == VOTE_HAND_OVER)
			assert((size_t)__builtin_popcount(b->voters) == b->count);
		for (size_t k = 0; k < b->count; k++) {
			if ((b->voters >> k & 1) != 0)
				b->votes[k].kind = VOTE_NONE;
		}
		return true;
	}
	return false;
}

core_set_t ballot_answered(struct ballot *b)
{
	core_set_t voters = b->voters;

	b->voters = 0;
	return voters;
}

static bool is_for_new_master(const struct vote *v)
{
	return v->kind == VOTE_TAKE || v->kind == VOTE_TAKE_EMPTY || v->kind == VOTE_HAND_OVER;
}

bool ballot_withdraw(struct ballot *b)
{
	for (size_t i = 0; i < b->count; i++) {
		if (is_for_new_master(&b->votes[i]))
			b->votes[i].kind = VOTE_NONE;
	}
	return is_for_new_master(&b->asked) && ballot_answered(b) != 0;
}

bool ballot_expire(struct ballot *b, size_t core, uint64_t now_ms)
{
	struct vote *v = &b->votes[core];

	assert(core < b->count);
	if (v->kind == VOTE_NONE || !is_overdue(b, v, now_ms))
		return false;
	v->kind = VOTE_NONE;
	return true;
}
