/* replica_rest.c - a rest ends long before any deadline of on_tick.c, so failures are detected with regular ticks. */
#include "replica_rest.h"

#include "replica_private.h"

static uint64_t master_rests_until(const struct replica *r)
{
	if (!r->is_opened || r->is_unconfirmed || r->hand_over_to >= 0)
		return 0;
	for (size_t i = 0; i < r->o.count; i++) {
		const struct replica_peer *p = &r->peers[i];

		if (i != r->o.self && (!p->is_welcomed || p->is_leaving || p->acked < r->last ||
		                       r->now_ms + r->o.lease_ms / 2 >= p->lease_until))
			return 0;
	}
	return r->o.count == 1 ? UINT64_MAX : r->beacon_ms + r->o.lease_ms / 5;
}

/* It wakes when a beacon is late, and before note_time() would take the rest for a stall. */
static uint64_t follower_rests_until(const struct replica *r)
{
	const uint64_t late_ms = r->heard_ms + r->o.lease_ms / 5 + r->o.lease_ms / 40;

	return r->master >= 0 && r->peers[r->master].is_connected && r->now_ms < late_ms ? late_ms : 0;
}

uint64_t replica_rests_until(const struct replica *r)
{
	if (r->is_failed || r->is_stopping || r->is_gathering || r->ask.is_open || r->passed_over.epoch != 0 ||
	    !r->is_directory_up || r->in_sync != MEMBER_BIT(r->o.count) - 1 || r->applied != r->last)
		return 0;
	if (r->role == REPLICA_MASTER)
		return master_rests_until(r);
	return r->role == REPLICA_FOLLOWER ? follower_rests_until(r) : 0;
}
