/* on_peer.c - connections between members, and what is said over them. */
#include "replica_private.h"

/* An old copy may have uncommitted entries that were replaced when their term was resumed, so it reports none. */
static void say_hello(struct replica *r, size_t master, bool is_old_copy)
{
	const struct peer_message hello = { .type = MESSAGE_HELLO,
		                            .epoch = r->epoch,
		                            .lsn = is_old_copy ? r->applied : r->durable,
		                            .committed = r->applied,
		                            .history = &r->history };

	replica_send(r, master, &hello);
}

static void disconnect(struct replica *r, size_t peer)
{
	replica_act(r, ACTION_DISCONNECT)->peer = peer;
}

void replica_on_peer_up(struct replica *r, size_t peer, bool is_old_copy)
{
	struct replica_peer *p = &r->peers[peer];

	p->is_connected = true;
	p->incarnation = 0;
	p->is_leaving = false;
	p->is_welcomed = false;
	if ((int)peer == r->master)
		r->has_missed = false;
	if (r->role == REPLICA_FOLLOWER && (int)peer == r->master) {
		r->is_welcome = false;
		if (r->is_failed)
			disconnect(r, peer);
		else
			say_hello(r, peer, is_old_copy && (r->in_sync & MEMBER_BIT(r->o.self)) == 0);
	}
}

void replica_on_peer_down(struct replica *r, size_t peer)
{
	struct replica_peer *p = &r->peers[peer];

	p->is_connected = false;
	p->is_welcomed = false;
	p->lost_ms = r->now_ms;
	if ((int)peer == r->master)
		r->is_welcome = false;
}

/* Only of the very process to which we gave a lease does that mean anything: its member may run again, as another one.
 */
void replica_on_ended(struct replica *r, uint64_t incarnation)
{
	if (incarnation != 0 && incarnation == r->promised_incarnation)
		r->has_promised_ended = true;
	replica_advance(r);
}

void replica_on_arriving(struct replica *r, size_t peer)
{
	if (r->role != REPLICA_FOLLOWER || (int)peer != r->master || r->ask.is_open)
		return;
	/* Who has not welcomed us may be about to refuse: that is read first, and no more. */
	if (r->is_welcome)
		r->heard_ms = r->now_ms;
	else if (r->now_ms >= r->heard_ms + replica_grace_ms(r))
		r->heard_ms = r->now_ms + 1 - replica_grace_ms(r);
}

/* Master: a follower says what it holds. */
static void on_hello(struct replica *r, size_t peer, const struct replica_event *ev)
{
	struct replica_peer *p = &r->peers[peer];
	const struct peer_message *m = ev->message;
	struct peer_message answer = { .epoch = r->epoch, .committed = r->committed };
	struct replica_action *a;

	if (r->role != REPLICA_MASTER || (r->opened_lsn == 0 && !r->is_gathering) || m->epoch > r->epoch) {
		answer.type = MESSAGE_REFUSE;
		replica_send(r, peer, &answer);
		return;
	}
	/* PacificA, Reconfiguration: the new primary's prepared list is the truth; a replica drops what it alone has.
	 */
	answer.type = MESSAGE_WELCOME;
	answer.lsn = history_common(&r->history, r->last, ev->history, m->lsn);
	p->acked = answer.lsn;
	p->is_filling = (m->needs & MESSAGE_HELLO_IS_FILLING) != 0;
	/* In asynchronous mode a follower salvages every divergent tail anyway. */
	if (answer.lsn < m->lsn && !r->o.is_async && m->reads >= MESSAGE_LEVEL_FORKED &&
	    history_has_forked(&r->history, ev->history, answer.lsn, m->committed)) {
		p->is_welcomed = false;
		answer.type = MESSAGE_FORKED;
		replica_send(r, peer, &answer);
		return;
	}
	if (answer.lsn + 1 < ev->kept.first || (answer.lsn == 0 && ev->kept.prefers_copy)) {
		p->is_welcomed = false; /* until it has taken a copy and says HELLO again */
		a = replica_act(r, ACTION_GIVE);
		a->peer = peer;
		a->lsn = answer.lsn;
		return;
	}
	p->is_welcomed = true;
	/* What it promised by its acknowledgements stands, in a new life, too: there it waits from its start. */
	p->lost_ms = r->now_ms; /* it has a lease's time to acknowledge a beacon */
	replica_send(r, peer, &answer);
	a = replica_act(r, ACTION_STREAM);
	a->peer = peer;
	a->lsn = answer.lsn + 1;
	r->beacon_ms = 0; /* a beacon at once: its lease lets us act */
}

static void salvage_fork(struct replica *r, size_t peer, uint64_t common)
{
	if (!r->is_forked)
		replica_act(r, ACTION_REPORT)->text =
			"this member and its master have different histories: the entries that only this member has are salvaged";
	r->is_forked = true;
	disconnect(r, peer);
	replica_act(r, ACTION_SAVE)->lsn = common;
}

/* The master has of our journal what EV's message says. False: so it cannot be followed, or not yet; that was dealt
 * with. */
static bool may_part(struct replica *r, const struct replica_event *ev)
{
	const struct peer_message *m = ev->message;
	size_t peer = ev->peer;

	if (r->is_welcome || m->lsn > r->last) {
		disconnect(r, peer);
		return false;
	}
	if (m->lsn < r->last && r->o.saves) {
		/* No connection meanwhile: it may take long. Then HELLO names what is left, which is a prefix of the
		 * master's. */
		disconnect(r, peer);
		replica_act(r, ACTION_SAVE)->lsn = m->lsn;
		return false;
	}
	if (m->lsn < r->applied) {
		if (!r->is_stuck)
			replica_act(r, ACTION_REPORT)->text =
				"the master lacks entries that are committed here: not following it; an operator must decide which member is right";
		r->is_stuck = true;
		disconnect(r, peer);
		return false;
	}
	/* Such a term could commit entries without the master, and a power loss may have erased the record of that. */
	if (m->lsn < r->last && ev->has_term_without_master) {
		salvage_fork(r, peer, m->lsn);
		return false;
	}
	return true;
}

static void on_welcome(struct replica *r, const struct replica_event *ev)
{
	const struct peer_message *m = ev->message;
	const struct peer_message ack = { .type = MESSAGE_ACK, .epoch = m->epoch, .lsn = m->lsn };

	if (!may_part(r, ev))
		return;
	if (m->lsn < r->last) {
		replica_act(r, ACTION_TRUNCATE)->lsn = m->lsn;
		history_truncate(&r->history, m->lsn);
		r->last = m->lsn;
	}
	if (r->durable > r->last)
		r->durable = r->last;
	r->is_welcome = true;
	r->is_stuck = r->is_forked = false;
	replica_send(r, ev->peer, &ack);
}

static void on_forked(struct replica *r, size_t peer, const struct peer_message *m)
{
	if (r->is_welcome || m->lsn >= r->last)
		disconnect(r, peer);
	else
		salvage_fork(r, peer, m->lsn);
}

/* The copy takes the place of all that is here, so it has to be of more than both have. */
static void on_offer(struct replica *r, const struct replica_event *ev)
{
	const struct peer_message *m = ev->message;
	size_t peer = ev->peer;
	struct replica_action *a;

	if (m->copy.lsn <= m->lsn) {
		disconnect(r, peer);
		return;
	}
	if (!may_part(r, ev))
		return;
	r->is_stuck = r->is_forked = false;
	a = replica_act(r, ACTION_TAKE);
	a->peer = peer;
	a->lsn = m->copy.lsn;
	a->message = *m;
}

/* Follower: LSN is committed at the master; what of it is durable here may be applied. */
void replica_note_committed(struct replica *r, uint64_t lsn)
{
	r->heard_committed = lsn > r->heard_committed ? lsn : r->heard_committed;
	lsn = r->heard_committed;
	if (lsn > r->durable)
		lsn = r->durable;
	if (lsn <= r->committed)
		return;
	/* PacificA, Commit Invariant: committed at a secondary is within committed at the primary. */
	r->committed = lsn;
	replica_act(r, ACTION_COMMIT)->lsn = lsn;
}

/* PEER may act by the beacon that is acknowledged now, of EPOCH. */
static void note_promise(struct replica *r, size_t peer, uint64_t epoch)
{
	uint64_t incarnation = r->peers[peer].incarnation;

	if (r->promised_to != (int)peer || r->promised_incarnation != incarnation) {
		r->others_until = r->promised_until;
		r->promised_to = (int)peer;
		r->promised_incarnation = incarnation;
		r->has_promised_ended = false;
	}
	r->promised_until = r->now_ms + replica_grace_ms(r);
	/* A master commits nothing in its term before all that were master before it have stopped for good. So whatever
	 * was promised to those is over, also by an earlier life of ours. */
	if (history_epoch(&r->history, r->committed) == epoch)
		r->others_until = 0;
}

static void on_beacon(struct replica *r, size_t peer, const struct peer_message *m)
{
	const struct peer_message ack = {
		.type = MESSAGE_BEACON_ACK, .epoch = m->epoch, .lsn = r->durable, .time_ms = m->time_ms
	};

	replica_note_committed(r, m->committed);
	r->heard_replicated = m->lsn;
	note_promise(r, peer, m->epoch);
	replica_send(r, peer, &ack);
}

/* Master: a follower has made entries durable. */
static void on_ack(struct replica *r, size_t peer, const struct peer_message *m)
{
	struct replica_peer *p = &r->peers[peer];

	if (!p->is_welcomed)
		return;
	if (m->lsn > r->last) {
		disconnect(r, peer); /* of what was never made */
		return;
	}
	if (m->type == MESSAGE_ACK && (m->committed & MESSAGE_ACK_LEAVES) != 0)
		p->is_leaving = true;
	p->is_filling = (m->committed & MESSAGE_ACK_IS_FILLING) != 0;
	if (m->lsn > p->acked) {
		p->acked = m->lsn;
		p->progress_ms = r->now_ms;
	}
	/* No time that was not sent: it would be a lease that nobody gave. */
	if (m->type == MESSAGE_BEACON_ACK && m->time_ms <= r->beacon_ms && m->time_ms + r->o.lease_ms > p->lease_until)
		p->lease_until = m->time_ms + r->o.lease_ms;
	replica_advance(r);
}

static void from_master(struct replica *r, const struct replica_event *ev)
{
	const struct peer_message *m = ev->message;

	/* Having asked for the term we no longer listen: an acknowledged beacon would let the old master act on. */
	if (r->ask.is_open) {
		r->has_missed = true;
		return;
	}
	/* Since it welcomed us on this connection it has reigned without a break, or we had ended that: what it sent
	 * before the set was changed may be long on its way, and stands in its journal. */
	if ((m->epoch < r->epoch && !r->is_welcome) || r->has_missed || r->is_failed) {
		disconnect(r, ev->peer);
		return;
	}
	r->heard_ms = r->now_ms;
	if (m->epoch > r->seen_epoch)
		r->seen_epoch = m->epoch;
	if (m->type == MESSAGE_WELCOME) {
		on_welcome(r, ev);
	} else if (m->type == MESSAGE_OFFER) {
		on_offer(r, ev);
	} else if (m->type == MESSAGE_FORKED) {
		on_forked(r, ev->peer, m);
	} else if (!r->is_welcome) {
		return;
	} else if (m->type == MESSAGE_BEACON) {
		on_beacon(r, ev->peer, m);
	} else if (m->type == MESSAGE_ENTRIES) {
		(void)replica_act(r, ACTION_FOLLOW);
		replica_note_committed(r, m->committed);
	}
}

void replica_on_message(struct replica *r, const struct replica_event *ev)
{
	const struct peer_message *m = ev->message;

	r->peers[ev->peer].unanswered = 0;
	switch (m->type) {
	case MESSAGE_HELLO:
		on_hello(r, ev->peer, ev);
		break;
	case MESSAGE_ACK:
	case MESSAGE_BEACON_ACK:
		if (r->role == REPLICA_MASTER && m->epoch <= r->epoch)
			on_ack(r, ev->peer, m);
		else if (r->role == REPLICA_MASTER)
			r->has_ignored_ack = true;
		break;
	case MESSAGE_WELCOME:
	case MESSAGE_OFFER:
	case MESSAGE_FORKED:
	case MESSAGE_ENTRIES:
	case MESSAGE_BEACON:
		if (r->role == REPLICA_FOLLOWER && (int)ev->peer == r->master)
			from_master(r, ev);
		break;
	case MESSAGE_REFUSE:
		/* It does not term, or not yet; try again. */
		if (r->role == REPLICA_FOLLOWER && (int)ev->peer == r->master)
			disconnect(r, ev->peer);
		break;
	case MESSAGE_TAKE:
	case MESSAGE_PIECE:
	case MESSAGE_BODIES:
	case MESSAGE_PACK:
	case MESSAGE_TAKEN:
	case MESSAGE_WANTED:
	case MESSAGE_ENTRY:
	case MESSAGE_NONE:
	case MESSAGE_WANTED_BATCH:
	case MESSAGE_BATCH:
	case MESSAGE_SALVAGE:
	case MESSAGE_SALVAGED:
	case MESSAGE_CONVERSION:
	case MESSAGE_WITNESSED:
	case MESSAGE_IDENTITY:
	case MESSAGE_ARCHIVE:
	case MESSAGE_WANTED_OBJECT:
	case MESSAGE_OBJECT:
	case MESSAGE_CLOCK:
	case MESSAGE_TIMINGS:
		break; /* the drivers' */
	}
}
