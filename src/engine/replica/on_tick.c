/* on_tick.c - what the passing of time, or any other event, makes due. */
#include "replica_private.h"

/* An in-sync member that lives but makes nothing durable for so many leases (its disk hangs, or is full) is dropped
 * from the set, so that it does not stop the others for ever. */
#define STALL_LEASES 10
/* For so many leases without a master, a member that lacks packs leaves the term to the others. */
#define YIELD_LEASES 10
/* Commits wait for a slow member that is needed in the set, while it is at most so many leases behind. */
#define RECALL_LEASES 25
/* After so many, which take three leases, an in-sync member gets no beacons until it answers. A master that could not
 * exclude it by then may be receiving nothing, and its beacons would keep that member from taking over. */
#define MAX_UNANSWERED_BEACONS 15

void replica_beacon(struct replica *r)
{
	uint64_t replicated = replica_replicated(r);
	const struct peer_message beacon = { .type = MESSAGE_BEACON,
		                             .epoch = r->epoch,
		                             .lsn = replicated < r->durable ? replicated : r->durable,
		                             .committed = r->committed,
		                             .time_ms = r->now_ms };

	r->beacon_ms = r->now_ms;
	r->beacon_lsn = r->committed;
	for (size_t i = 0; i < r->o.count; i++) {
		struct replica_peer *p = &r->peers[i];

		if (i == r->o.self || !p->is_welcomed ||
		    ((r->in_sync & MEMBER_BIT(i)) != 0 && p->unanswered >= MAX_UNANSWERED_BEACONS))
			continue;
		p->unanswered++;
		replica_send(r, i, &beacon);
	}
}

/* It lives, and gets nowhere. */
static bool is_stalled(const struct replica *r, const struct replica_peer *p)
{
	return p->acked < r->last && r->now_ms >= p->progress_ms + STALL_LEASES * r->o.lease_ms;
}

/* Asynchronous mode: nothing is committed until it has more. For a while that is how a slow line slows the master down;
 * then it goes on without a member that may take over. */
static bool is_waited_for(const struct replica *r, const struct replica_peer *p)
{
	return r->o.is_async && r->committed < r->last && p->acked < r->needs &&
	       r->now_ms >= r->needs_ms + STALL_LEASES * r->o.lease_ms;
}

/* A member of the in-sync set that keeps us from acting: its lease is lost, or its connection for a while. -1: none. */
static int find_lost(const struct replica *r)
{
	for (size_t i = 0; i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		if (i == r->o.self || (r->in_sync & MEMBER_BIT(i)) == 0)
			continue;
		if ((r->o.remote & MEMBER_BIT(i)) != 0 || p->is_leaving || p->is_filling)
			return (int)i;
		if (!p->is_welcomed && r->now_ms >= p->lost_ms + r->o.lease_ms / 4 && p->lease_until != 0)
			return (int)i;
		if (is_stalled(r, p) || is_waited_for(r, p))
			return (int)i;
		/* Asked before the lease is over, so that a slow member costs the others no pause. Where we stood still
		 * it could acknowledge nothing: it is given the time of a beacon. */
		if (r->now_ms + r->o.lease_ms / 4 >= p->lease_until && r->now_ms >= p->lost_ms + r->o.lease_ms &&
		    r->now_ms >= r->woke_ms + r->o.lease_ms / 5)
			return (int)i;
	}
	return -1;
}

static bool are_enough_copies(const struct replica *r, member_set_t set)
{
	return (unsigned)__builtin_popcount(set) >= r->avoidance.copies;
}

/* A slow member that the set can do without. -1: none. */
static int find_dispensable(const struct replica *r)
{
	const member_set_t slow = r->in_sync & r->avoidance.members & ~MEMBER_BIT(r->o.self);

	return slow != 0 && are_enough_copies(r, r->in_sync & replica_present(r) & ~slow) ? __builtin_ctz(slow) : -1;
}

static member_set_t barred_members(const struct replica *r)
{
	return r->o.remote | (are_enough_copies(r, r->in_sync) ? r->avoidance.members : 0);
}

/* Under load, a member with a slow disk never reaches the last beacon's position. */
static bool is_slow_member_awaited(const struct replica *r)
{
	const member_set_t wanted = r->avoidance.slow & ~r->in_sync & ~barred_members(r);
	/* Otherwise an asynchronous master would wait again for the member that is_waited_for() has just dropped. */
	const uint64_t limit_ms = (r->o.is_async ? STALL_LEASES : RECALL_LEASES) * r->o.lease_ms;

	for (size_t i = 0; wanted != 0 && i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		if ((wanted & replica_present(r) & MEMBER_BIT(i)) != 0 && !p->is_leaving && !is_stalled(r, p) &&
		    !p->is_filling && p->acked < r->committed && r->now_ms < p->reached_ms + limit_ms)
			return true;
	}
	return false;
}

/* A member that follows, has everything up to LSN, and is not in the set. It has heard a beacon lately and is getting
 * on: one that is dropped because it does not would else be taken in again at once, and dropped again, as fast as the
 * directory answers. */
static int find_ready(const struct replica *r, uint64_t lsn)
{
	for (size_t n = 0; n < r->o.count; n++) {
		size_t i = (r->ready_from + n) % r->o.count;
		const struct replica_peer *p = &r->peers[i];

		if (i != r->o.self && ((r->in_sync | barred_members(r)) & MEMBER_BIT(i)) == 0 && p->is_welcomed &&
		    !p->is_leaving && p->acked >= lsn && r->now_ms + r->o.lease_ms / 2 < p->lease_until &&
		    !is_stalled(r, p) && !p->is_filling)
			return (int)i;
	}
	return -1;
}

/* A distant member never has everything while the master keeps committing without it. So once it has reached the last
 * beacon's position, commits wait for it, at most until the next beacon. */
static void admit_member(struct replica *r)
{
	const int ready = find_ready(r, r->committed);

	if (ready >= 0)
		replica_ask(r, r->o.self, r->in_sync | MEMBER_BIT(ready));
	else
		r->is_admitting = r->is_directory_up && !r->ask.is_open &&
		                  (find_ready(r, r->beacon_lsn) >= 0 || is_slow_member_awaited(r));
}

/* Such a wait does not count towards a hand-over's time limit. The limits for a hanging disk end it. */
static bool awaits_slow_disk(const struct replica *r, size_t successor)
{
	const struct replica_peer *p = &r->peers[successor];

	return r->durable < r->last || ((r->avoidance.slow & replica_present(r) & MEMBER_BIT(successor)) != 0 &&
	                                p->acked < r->last && !is_stalled(r, p));
}

static void hand_over(struct replica *r)
{
	size_t to = (size_t)r->hand_over_to;

	if (awaits_slow_disk(r, to))
		r->hand_over_ms = r->now_ms;
	if (!r->peers[to].is_welcomed || ((r->in_sync | r->o.remote) & MEMBER_BIT(to)) == 0 ||
	    r->now_ms > r->hand_over_ms + 2 * r->o.lease_ms || r->peers[to].is_filling) {
		if (r->ask.is_open && r->ask.master != r->o.self)
			return; /* it may have been granted: nothing is accepted until we know */
		r->hand_over_to = -1;
		replica_act(r, ACTION_REPORT)->text = "the hand-over did not come about; the reign goes on";
		return;
	}
	/* Everything we have is committed, and on the member that takes over: nothing is left to lose. */
	if (r->committed != r->last || r->applied != r->last || r->peers[to].acked != r->last)
		return;
	if ((r->in_sync & MEMBER_BIT(to)) != 0) {
		replica_ask(r, to, r->in_sync);
		return;
	}
	/* The directory names only a member of the set, so a remote member enters it first. From that request on, the
	 * master serves only while it has the member's lease. */
	if (r->now_ms < r->peers[to].lease_until)
		replica_ask(r, r->o.self, r->in_sync | MEMBER_BIT(to));
}

static void note_progress(struct replica *r)
{
	for (size_t i = 0; i < r->o.count; i++) {
		struct replica_peer *p = &r->peers[i];

		if (p->acked >= r->last)
			p->progress_ms = r->now_ms;
		if (p->acked >= p->goal_lsn) {
			p->reached_ms = p->goal_ms;
			p->goal_ms = r->now_ms;
			p->goal_lsn = r->committed;
		}
	}
}

/* The wait outlasts the filling until the member is in the set, so that no entry in between has only one copy. A set of
 * two needs no such wait, and a slow new member would delay it for hours. */
static void await_filling(struct replica *r)
{
	const member_set_t exempt = __builtin_popcount(r->in_sync) > 1 ? ~(member_set_t)0
	                                                               : r->in_sync | barred_members(r);

	for (size_t i = 0; i < r->o.count && !r->o.is_async; i++) {
		struct replica_peer *p = &r->peers[i];

		if ((exempt & MEMBER_BIT(i)) != 0 || !p->is_welcomed || p->is_leaving || r->now_ms >= p->lease_until ||
		    is_stalled(r, p))
			p->is_awaited = false;
		else if (p->is_filling && p->acked >= r->beacon_lsn)
			p->is_awaited = true;
	}
}

static void master_due(struct replica *r)
{
	int lost;

	/* One whose journal is broken beacons no more, so that an in-sync member takes over. */
	if (r->opened_lsn == 0 || r->is_failed)
		return;
	note_progress(r);
	await_filling(r);
	if (r->now_ms >= r->beacon_ms + r->o.lease_ms / 5)
		replica_beacon(r);
	replica_advance(r);
	r->is_admitting = false;
	replica_set_gate(r, r->is_opened && r->hand_over_to < 0 && !r->is_failed);
	if (r->hand_over_to >= 0) {
		hand_over(r);
		return;
	}
	lost = find_lost(r);
	if (lost < 0)
		lost = find_dispensable(r);
	if (lost >= 0) {
		replica_ask(r, r->o.self, r->in_sync & ~MEMBER_BIT(lost));
		return;
	}
	/* A new epoch voids the requests that may still be on their way. */
	if (r->is_unconfirmed)
		replica_ask(r, r->o.self, r->in_sync);
	else if (r->is_opened)
		admit_member(r);
}

/* Whether the master acts no more. Its process has ended, and what it had said is read to the end; or it is silent. */
static bool is_master_gone(const struct replica *r)
{
	if (r->master >= 0 && r->promised_to == r->master && r->has_promised_ended && !r->peers[r->master].is_connected)
		return true;
	/* PacificA, section 2.5: the grace period of a secondary is longer than the lease of the primary, so that the
	 * old primary has stopped before a new one can be. Only before a tick has the member looked whether something
	 * of the master's waits to be read. */
	return r->is_tick && r->now_ms >= r->heard_ms + replica_grace_ms(r);
}

/* Serving most of the mail is better than serving none, so this ends if no other member takes over. */
static bool yields_term(const struct replica *r)
{
	return r->may_lack_packs && (r->in_sync & ~MEMBER_BIT(r->o.self)) != 0 &&
	       r->now_ms < r->heard_ms + YIELD_LEASES * r->o.lease_ms;
}

static void follower_due(struct replica *r)
{
	member_set_t in_sync = r->in_sync;
	bool is_own_term = r->master == (int)r->o.self; /* of an earlier life */

	if ((r->in_sync & MEMBER_BIT(r->o.self)) == 0 || r->is_failed || r->ask.is_open || !replica_is_whole(r))
		return;
	if (r->is_stopping || yields_term(r))
		return;
	if (!is_own_term && (r->o.remote & MEMBER_BIT(r->o.self)) != 0)
		return;
	if (!is_own_term && (!is_master_gone(r) || r->now_ms < r->last_ask_ms + r->o.lease_ms / 4))
		return;
	if (!is_own_term && r->master >= 0)
		in_sync &= ~MEMBER_BIT(r->master);
	replica_ask(r, r->o.self, in_sync);
}

void replica_on_tick(struct replica *r)
{
	replica_reconsider(r);
	if (r->is_gathering)
		replica_gather(r);
	else if (r->role == REPLICA_MASTER)
		master_due(r);
	else if (r->role == REPLICA_FOLLOWER)
		follower_due(r);
}
