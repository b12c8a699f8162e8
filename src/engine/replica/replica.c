/* replica.c - what all events share: the rules that follow from the state alone (who must have an entry, whether the
 * lease holds, what is committed), and the step that calls the event's own file. Those are on_directory.c,
 * on_local.c, on_peer.c, on_tick.c. */
#include "replica.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "replica_private.h"

struct replica *replica_new(const struct replica_options *options)
{
	struct replica *r = must_calloc(1, sizeof(*r));

	assert(options->count >= 1 && options->count <= REPLICA_MEMBERS_MAX && options->self < options->count);
	r->o = *options;
	r->role = REPLICA_WAITING;
	r->master = -1;
	r->hand_over_to = -1;
	return r;
}

void replica_free(struct replica **r)
{
	free(*r);
	*r = NULL;
}

struct replica_action *replica_act(struct replica *r, enum replica_action_type type)
{
	struct replica_action *a;

	assert(r->out->count < REPLICA_ACTIONS_MAX);
	if (type == ACTION_COMMIT)
		replica_assert_commit(r);
	a = &r->out->at[r->out->count++];
	*a = (struct replica_action){ .type = type };
	return a;
}

void replica_send(struct replica *r, size_t peer, const struct peer_message *m)
{
	struct replica_action *a = replica_act(r, ACTION_SEND);

	replica_assert_message(r, peer, m);
	a->peer = peer;
	a->message = *m;
}

member_set_t replica_required(const struct replica *r)
{
	/* An earlier process may have asked to add any member. */
	if (r->is_unconfirmed)
		return MEMBER_BIT(r->o.count) - 1;
	/* PacificA, section 2.4, adding replicas: the new member takes part in the prepare phase before the
	 * configuration names it, so that at no moment a member of a configuration lacks a committed entry. */
	return r->ask.is_open ? r->in_sync | r->ask.in_sync : r->in_sync;
}

bool replica_is_whole(const struct replica *r)
{
	/* Only in a server's first term has a member of the set been nothing but named, or where there is nothing left.
	 */
	bool may_be_empty = r->epoch <= 1 || r->o.is_new || (r->o.begins_again && r->in_sync == MEMBER_BIT(r->o.self));

	return r->durable >= r->first_complete_lsn && (r->last > 0 || may_be_empty);
}

bool replica_is_whole_alone(const struct replica *r)
{
	return r->durable >= r->first_complete_lsn && (r->last > 0 || r->o.is_new || r->o.begins_again);
}

bool replica_is_able(const struct replica *r)
{
	return replica_is_whole(r) && !r->is_failed;
}

uint64_t replica_grace_ms(const struct replica *r)
{
	return r->o.lease_ms + r->o.lease_ms / 4;
}

/* Whether a master of before us may still act, by a beacon that we acknowledged. If the configuration names it, it has
 * to follow us before anything is committed, and so has stopped; else there is only its lease. We asked without having
 * acknowledged anything for longer than that; but the grant may be the answer to what an earlier life of ours asked. */
static bool is_promised(const struct replica *r)
{
	if (r->now_ms >= (r->has_promised_ended ? r->others_until : r->promised_until))
		return false;
	for (size_t i = 0; i < r->o.count; i++) {
		if (i != r->o.self && (r->promised_to < 0 || r->promised_to == (int)i) &&
		    (r->in_sync & MEMBER_BIT(i)) == 0)
			return true;
	}
	return false;
}

void replica_advance(struct replica *r)
{
	member_set_t required = replica_required(r);
	uint64_t lsn = replica_awaited_lsn(r);
	struct replica_action *a;
	bool is_new_epoch;

	/* A disk that was given up since it hung may still say that all is there. */
	if (r->role != REPLICA_MASTER || r->opened_lsn == 0 || r->is_failed)
		return;
	if (r->is_opened ? r->is_admitting : is_promised(r))
		return;
	/* PacificA, Commit Invariant: committed at the primary is within prepared at every replica. And section 2.5:
	 * without the lease of every member the primary processes no request. */
	for (size_t i = 0; i < r->o.count; i++) {
		if (i == r->o.self || (required & MEMBER_BIT(i)) == 0)
			continue;
		if (!r->peers[i].is_welcomed || r->now_ms >= r->peers[i].lease_until)
			return;
		/* A hand-over that is granted late tells the successor that it has everything. */
		if ((!r->o.is_async || r->is_unconfirmed) && r->peers[i].acked < lsn)
			lsn = r->peers[i].acked;
		/* Too far ahead of who may take over. */
		if (r->o.is_async && r->peers[i].acked < r->needs)
			return;
	}
	if (lsn <= r->committed)
		return;
	/* What earlier terms left becomes committed only together with the epoch entry of this one. */
	if (!r->is_opened && lsn < r->opened_lsn)
		return;
	is_new_epoch = history_epoch(&r->history, lsn) != history_epoch(&r->history, r->committed);
	r->committed = lsn;
	a = replica_act(r, ACTION_COMMIT);
	a->lsn = lsn;
	/* From then on a follower may forget what it has promised to others: it is told at once. */
	if (is_new_epoch)
		replica_beacon(r);
}

void replica_ask(struct replica *r, size_t master, member_set_t in_sync)
{
	struct replica_action *a;

	if (r->ask.is_open || !r->is_directory_up || r->first_told_epoch == 0 || r->is_failed)
		return;
	r->ask = (struct replica_ask){ .is_open = true, .epoch = r->epoch, .master = master, .in_sync = in_sync };
	r->last_ask_ms = r->now_ms;
	a = replica_act(r, ACTION_ASK);
	a->epoch = r->epoch;
	a->master = master;
	a->in_sync = in_sync;
}

void replica_set_gate(struct replica *r, bool is_open)
{
	if (r->is_gate_open == is_open)
		return;
	r->is_gate_open = is_open;
	replica_act(r, ACTION_GATE)->is_open = is_open;
}

/* Time goes on. What this process did not see go by, since it was stopped or got no turn on a busy machine, is no
 * silence of others: what they said may wait to be read, and their machine may have stood still with ours. For a
 * follower a step counts for what lies between two beacons at most, so that in the end one that hardly runs takes over,
 * too. Leases are not looked at here: this only ever makes a member ask later. */
static void note_time(struct replica *r, uint64_t now_ms)
{
	uint64_t most_ms = r->o.lease_ms / 5;

	if (now_ms <= r->now_ms)
		return;
	if (now_ms - r->now_ms > r->o.lease_ms / 4) { /* longer than any rest (replica_rest.c) */
		r->heard_ms += now_ms - r->now_ms - most_ms;
		r->woke_ms = now_ms >= r->woke_ms + r->o.lease_ms ? now_ms : r->woke_ms;
	}
	r->now_ms = now_ms;
}

void replica_step(struct replica *r, const struct replica_event *ev, struct replica_actions *out)
{
	const struct replica_before before = replica_before_step(r);

	out->count = 0;
	r->out = out;
	note_time(r, ev->now_ms);
	r->is_tick = ev->type == EVENT_TICK;
	switch (ev->type) {
	case EVENT_START:
		replica_on_start(r, ev);
		break;
	case EVENT_TICK:
		break;
	case EVENT_CONFIG:
		replica_on_config(r, ev);
		break;
	case EVENT_ASK_ANSWERED:
		replica_on_ask_answered(r, ev);
		break;
	case EVENT_ASK_LOST:
		replica_on_ask_lost(r);
		break;
	case EVENT_DIRECTORY_UP:
		replica_on_directory(r, true);
		break;
	case EVENT_DIRECTORY_DOWN:
		replica_on_directory(r, false);
		break;
	case EVENT_ROLL_CALL:
		replica_on_roll_call(r, ev);
		break;
	case EVENT_PEER_UP:
		replica_on_peer_up(r, ev->peer, ev->is_old_copy);
		break;
	case EVENT_PEER_DOWN:
		replica_on_peer_down(r, ev->peer);
		break;
	case EVENT_WITNESSED:
		r->peers[ev->peer].incarnation = ev->incarnation;
		break;
	case EVENT_ENDED:
		replica_on_ended(r, ev->incarnation);
		break;
	case EVENT_ARRIVING:
		replica_on_arriving(r, ev->peer);
		break;
	case EVENT_MESSAGE:
		replica_on_message(r, ev);
		break;
	case EVENT_FOLLOWED:
		replica_on_followed(r, ev);
		break;
	case EVENT_LOCAL_APPENDED:
		replica_on_appended(r, ev);
		break;
	case EVENT_LOCAL_DURABLE:
		replica_on_durable(r, ev->lsn);
		break;
	case EVENT_LOCAL_FAILED:
		replica_on_failed(r);
		break;
	case EVENT_APPLIED:
		replica_on_applied(r, ev->lsn);
		break;
	case EVENT_SAVED:
		replica_on_saved(r, ev->lsn);
		break;
	case EVENT_COPIED:
		replica_on_copied(r, ev);
		break;
	case EVENT_FILLED:
		r->first_complete_lsn = 0;
		break;
	case EVENT_PROMOTE:
		replica_on_promote(r, ev->peer);
		break;
	case EVENT_DEPOSE:
		replica_on_depose(r, ev->epoch);
		break;
	case EVENT_STOPPING:
		r->is_stopping = true;
		break;
	case EVENT_LEAVE:
		replica_on_leave(r);
		break;
	case EVENT_AVOID:
		r->avoidance = ev->avoidance;
		break;
	case EVENT_PACKS_IN_DOUBT:
	case EVENT_PACKS_COMPLETE:
		r->may_lack_packs = ev->type == EVENT_PACKS_IN_DOUBT;
		break;
	}
	replica_on_tick(r);
	replica_assert_step(r, &before, ev);
	r->out = NULL;
}

enum replica_role replica_role(const struct replica *r)
{
	return r->role;
}

uint64_t replica_epoch(const struct replica *r)
{
	return r->epoch;
}

int replica_master(const struct replica *r)
{
	return r->master;
}

member_set_t replica_in_sync(const struct replica *r)
{
	return r->in_sync;
}

uint64_t replica_committed(const struct replica *r)
{
	return r->committed;
}

uint64_t replica_act_until(const struct replica *r)
{
	member_set_t required = replica_required(r);
	uint64_t until = UINT64_MAX;

	if (r->role != REPLICA_MASTER)
		return 0;
	for (size_t i = 0; i < r->o.count; i++) {
		if (i != r->o.self && (required & MEMBER_BIT(i)) != 0 && r->peers[i].lease_until < until)
			until = r->peers[i].lease_until;
	}
	return until;
}

uint64_t replica_replicated(const struct replica *r)
{
	member_set_t required = replica_required(r);
	uint64_t lsn = UINT64_MAX;

	if (!r->o.is_async)
		return UINT64_MAX;
	if (r->role != REPLICA_MASTER)
		return r->heard_replicated;
	for (size_t i = 0; i < r->o.count; i++) {
		if (i != r->o.self && (required & MEMBER_BIT(i)) != 0 && r->peers[i].acked < lsn)
			lsn = r->peers[i].acked;
	}
	return lsn;
}

bool replica_may_act(const struct replica *r, uint64_t now_ms)
{
	return r->role == REPLICA_MASTER && r->is_opened && !r->is_failed && now_ms < replica_act_until(r);
}

member_set_t replica_successors(const struct replica *r)
{
	member_set_t set = 0;

	for (size_t i = 0; i < r->o.count; i++)
		set |= r->peers[i].is_welcomed && !r->peers[i].is_leaving && !r->peers[i].is_filling ? MEMBER_BIT(i)
		                                                                                     : 0;
	return set & r->in_sync & ~r->o.remote;
}

member_set_t replica_leaving(const struct replica *r)
{
	member_set_t set = 0;

	for (size_t i = 0; i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		if (p->is_leaving && (p->is_connected || r->now_ms < p->lost_ms + r->o.lease_ms))
			set |= MEMBER_BIT(i);
	}
	return set;
}

member_set_t replica_present(const struct replica *r)
{
	member_set_t set = MEMBER_BIT(r->o.self);

	for (size_t i = 0; i < r->o.count; i++)
		set |= r->peers[i].is_welcomed && r->now_ms < r->peers[i].lease_until ? MEMBER_BIT(i) : 0;
	return set;
}

bool replica_follows_begun_term(const struct replica *r)
{
	return r->role == REPLICA_FOLLOWER && r->is_welcome && history_epoch(&r->history, r->committed) >= r->epoch;
}

uint64_t replica_acked(const struct replica *r, size_t peer)
{
	return peer == r->o.self ? r->durable : r->peers[peer].acked;
}

bool replica_has_diverged(const struct replica *r)
{
	return r->is_stuck || r->is_forked;
}

bool replica_is_unconfirmed(const struct replica *r)
{
	return r->is_unconfirmed;
}

bool replica_is_connected(const struct replica *r, size_t peer)
{
	return peer == r->o.self || r->peers[peer].is_connected;
}
