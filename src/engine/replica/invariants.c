/* invariants.c - asserts the rules of docs/internals/replication.md at every step of the core, also in production.
 *
 * Each assertion is about a decision of the core, and holds for any sequence of events, so no peer, directory or disk
 * can make it fail (test_replica_invariants.c). The rules are stated again here, without the functions that apply them.
 */
#include <assert.h>

#include "replica_private.h"

static bool set_has(member_set_t set, size_t member)
{
	return (set & MEMBER_BIT(member)) != 0;
}

/* Whether the directory could make another MEMBER the master without a further request from this one. */
static bool could_take_over(const struct replica *r, size_t member)
{
	return member != r->o.self && (set_has(r->in_sync, member) ||
	                               (r->ask.is_open && set_has(r->ask.in_sync, member)) || r->is_unconfirmed);
}

/* There is one master. */
static void assert_lease(const struct replica *r)
{
	assert(r->role == REPLICA_MASTER && !r->is_failed);
	for (size_t i = 0; i < r->o.count; i++)
		assert(!could_take_over(r, i) || r->now_ms < r->peers[i].lease_until);
}

/* A term begins with its own entry, after the lease of every excluded master has ended. */
static void assert_first_commit(const struct replica *r)
{
	const uint64_t promised_until = r->has_promised_ended ? r->others_until : r->promised_until;

	assert(r->opened_lsn != 0 && r->committed >= r->opened_lsn);
	for (size_t i = 0; i < r->o.count; i++) {
		if (i != r->o.self && !set_has(r->in_sync, i) && (r->promised_to < 0 || r->promised_to == (int)i))
			assert(r->now_ms >= promised_until);
	}
}

void replica_assert_commit(const struct replica *r)
{
	assert(r->committed <= r->durable);
	if (r->role == REPLICA_FOLLOWER) {
		assert(r->is_welcome && r->committed <= r->heard_committed);
		return;
	}
	assert_lease(r);
	if (!r->is_opened)
		assert_first_commit(r);
	for (size_t i = 0; i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		/* Acknowledged means on all disks. An asynchronous master is ahead by a limited amount. */
		if (p->is_awaited || (could_take_over(r, i) && (!r->o.is_async || r->is_unconfirmed)))
			assert(p->acked >= r->committed);
		if (could_take_over(r, i) && r->o.is_async)
			assert(p->acked >= r->needs);
	}
}

void replica_assert_message(const struct replica *r, size_t peer, const struct peer_message *m)
{
	/* A member that has requested the term no longer supports the old master. */
	if (m->type == MESSAGE_ACK || m->type == MESSAGE_BEACON_ACK)
		assert(r->role == REPLICA_FOLLOWER && (int)peer == r->master && r->is_welcome && !r->ask.is_open);
	/* It remembers each lease that it gives, with a margin for the rates of the clocks. */
	if (m->type == MESSAGE_BEACON_ACK)
		assert(r->promised_to == (int)peer && r->promised_until >= r->now_ms + r->o.lease_ms * 5 / 4);
	if (m->type == MESSAGE_BEACON)
		assert(r->role == REPLICA_MASTER && !r->is_failed && m->committed <= r->committed);
}

/* A replica names only itself, with a subset of the set, and only if it has everything. */
static void assert_takeover(const struct replica *r, const struct replica_event *ev)
{
	assert(r->ask.master == r->o.self && set_has(r->in_sync, r->o.self) && (r->ask.in_sync & ~r->in_sync) == 0);
	assert(replica_is_able(r) && !r->is_stopping);
	if (r->master == (int)r->o.self)
		return;
	assert(!set_has(r->o.remote, r->o.self));
	assert(r->now_ms >= r->heard_ms + r->o.lease_ms * 5 / 4 || r->has_promised_ended || ev->type == EVENT_DEPOSE);
}

/* A new master has everything: a member enters the set with all commits, and takes over with all entries. */
static void assert_masters_request(const struct replica *r)
{
	for (size_t i = 0; i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		if (set_has(r->ask.in_sync & ~r->in_sync, i))
			assert(p->is_welcomed && !p->is_filling && p->acked >= r->committed);
		if (i == r->ask.master && i != r->o.self)
			assert(set_has(r->in_sync, i) && !p->is_filling && p->acked == r->last &&
			       r->committed == r->last);
	}
}

static void assert_request(const struct replica *r, const struct replica_before *before, const struct replica_event *ev)
{
	const bool was_settled = r->epoch != before->epoch || (ev->type == EVENT_ASK_ANSWERED && ev->epoch == r->epoch);

	assert(r->ask.epoch == r->epoch);
	assert(r->ask.master == r->o.self || !r->is_gate_open);
	if (before->ask.is_open && !was_settled)
		assert(r->ask.master == before->ask.master && r->ask.in_sync == before->ask.in_sync);
	else if (r->role == REPLICA_MASTER)
		assert_masters_request(r);
	else
		assert_takeover(r, ev);
}

static void assert_new_master(const struct replica *r, const struct replica_before *before)
{
	const bool has_old_master = before->master == (int)r->o.self ||
	                            (before->master >= 0 && set_has(r->in_sync, (size_t)before->master));

	assert(replica_is_whole(r) && !r->is_opened);
	/* Only a resumed term continues an epoch of the journal. */
	if (r->is_unconfirmed)
		return;
	assert(r->epoch > history_epoch(&r->history, r->last));
	/* A lost asynchronous master may have given out numbers that this one does not know. */
	if (r->o.is_async && r->o.count > 1 && r->last > 0 && !has_old_master)
		assert(r->skips);
}

static void assert_master(const struct replica *r, const struct replica_before *before)
{
	assert(r->master == (int)r->o.self && !r->is_welcome);
	assert(!r->is_gate_open || (r->is_opened && !r->is_failed && r->hand_over_to < 0));
	if (before->role != REPLICA_MASTER)
		assert_new_master(r, before);
	if (replica_may_act(r, r->now_ms))
		assert_lease(r);
	/* A resumed term begins when every member follows, and needs them all until the next epoch. */
	assert(!before->is_unconfirmed || r->is_unconfirmed || r->epoch > before->epoch);
	for (size_t i = 0; i < r->o.count; i++) {
		if (before->is_gathering && !r->is_gathering && r->epoch == before->epoch && i != r->o.self)
			assert(r->peers[i].is_welcomed && r->peers[i].lease_until != 0);
		assert(r->peers[i].lease_until <= r->now_ms + r->o.lease_ms);
	}
}

/* No commit is taken back. Only a follower drops entries, and none that it has applied or has to salvage. */
static void assert_journal(const struct replica *r, const struct replica_before *before)
{
	assert(r->committed >= before->committed);
	if (r->last < before->last)
		assert(before->role == REPLICA_FOLLOWER && r->last >= r->applied && !r->o.saves);
	if (r->last < before->last || r->durable != before->durable)
		assert(r->durable <= r->last);
}

static void assert_acks_are_durable(const struct replica *r)
{
	for (const struct replica_action *a = r->out->at; a < r->out->at + r->out->count; a++) {
		if (a->type == ACTION_SEND && (a->message.type == MESSAGE_ACK || a->message.type == MESSAGE_BEACON_ACK))
			assert(a->message.lsn <= r->durable);
	}
}

struct replica_before replica_before_step(const struct replica *r)
{
	return (struct replica_before){ .role = r->role,
		                        .epoch = r->epoch,
		                        .master = r->master,
		                        .in_sync = r->in_sync,
		                        .ask = r->ask,
		                        .last = r->last,
		                        .durable = r->durable,
		                        .committed = r->committed,
		                        .is_gathering = r->is_gathering,
		                        .is_unconfirmed = r->is_unconfirmed };
}

void replica_assert_step(const struct replica *r, const struct replica_before *before, const struct replica_event *ev)
{
	/* Every change of the configuration raises the epoch. */
	assert(r->epoch >= before->epoch);
	assert(r->epoch > before->epoch || (r->master == before->master && r->in_sync == before->in_sync));
	if (r->role == REPLICA_MASTER)
		assert_master(r, before);
	else
		assert(!r->is_gate_open && !r->is_opened && !r->is_gathering && !r->is_unconfirmed);
	if (r->ask.is_open)
		assert_request(r, before, ev);
	/* These events report the content of a disk. */
	if (ev->type != EVENT_START && ev->type != EVENT_COPIED && ev->type != EVENT_SAVED)
		assert_journal(r, before);
	/* The answer to a WELCOME repeats the peer's number. */
	if (ev->type != EVENT_MESSAGE || ev->message->type != MESSAGE_WELCOME)
		assert_acks_are_durable(r);
}
