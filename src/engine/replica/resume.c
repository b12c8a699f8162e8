/* resume.c - a term continues without the directory (docs/internals/replication.md, "Without the directory").
 *
 * A restarted master normally asks for the next epoch. That voids the requests of its previous process, and keeps its
 * new entries apart from those that the previous process sent but did not store. Without the directory it stays in the
 * same epoch, and needs every member instead. It appends nothing until all have dropped the entries that it lacks. And
 * until the directory grants a new epoch, each commit waits for all, since a late grant could make any of them the
 * master.
 *
 * A member that learns of such a grant stops acknowledging, and waits for the lease that it has given. */
#include "replica_private.h"

/* A request for another master keeps this member from following or serving while it is open. */
static void withdraw_request(struct replica *r)
{
	if (!r->ask.is_open)
		return;
	if (r->role == REPLICA_MASTER) {
		if (r->ask.master == r->o.self)
			return;
		r->hand_over_to = -1;
		r->is_unconfirmed = true;
	}
	r->ask.is_open = false;
}

void replica_on_roll_call(struct replica *r, const struct replica_event *ev)
{
	const uint64_t epoch = ev->term.epoch;
	const int master = replica_number_of(r, ev->term.master);

	if (r->is_directory_up)
		return;
	withdraw_request(r);
	if (epoch < r->seen_epoch)
		return;
	if (epoch > r->epoch)
		replica_take_up(r, epoch, master, replica_set_of(r, ev->term.in_sync));
	if (r->role != REPLICA_FOLLOWER || epoch != r->epoch || master != r->master || master != (int)r->o.self ||
	    !replica_is_able(r) || r->is_stopping)
		return;
	replica_take_role(r);
	r->is_gathering = r->is_unconfirmed = true;
}

/* Beacons begin only when all are connected, so that a member that reaches the directory can take over otherwise. A
 * member acknowledges one only after it has truncated its journal. */
void replica_gather(struct replica *r)
{
	bool has_all = true;

	for (size_t i = 0; i < r->o.count; i++) {
		if (i == r->o.self)
			continue;
		if (!r->peers[i].is_welcomed || r->is_failed)
			return;
		has_all = has_all && r->peers[i].lease_until != 0;
	}
	if (r->now_ms >= r->beacon_ms + r->o.lease_ms / 5)
		replica_beacon(r);
	if (!has_all)
		return;
	r->is_gathering = false;
	if (history_epoch(&r->history, r->last) == r->epoch) {
		(void)replica_act(r, ACTION_APPEND_MARK);
		return;
	}
	/* The previous process ended before it had stored the term's first entry. Who was the master before is unknown.
	 */
	r->skips = replica_may_lack(r, -1, 0);
	replica_append_epoch(r);
}
