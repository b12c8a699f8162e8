/* upload_pace.c - a token bucket for each user, kept as the time at which it is full again. */
#include "upload_pace.h"

#include "map.h"

#define SHARED_FOR_MS 1000 /* after two different users have written in a row */

void upload_pace_note_write(struct upload_pace *p, struct bytes user, uint64_t now_ms)
{
	const uint64_t writer = map_hash(user);
	const uint64_t previous = atomic_exchange(&p->last_writer, writer);

	if (previous != writer && previous != 0)
		atomic_store(&p->shared_until_ms, now_ms + SHARED_FOR_MS);
}

uint64_t upload_pace_charge(struct upload_pace *p, struct bytes user, uint64_t size, uint64_t rate, uint64_t burst,
                            uint64_t now_ms)
{
	atomic_uint_fast64_t *slot = &p->paid_until_ms[map_hash(user) % UPLOAD_PACE_SLOTS];
	uint_fast64_t before = atomic_load(slot), after;

	if (rate == 0 || now_ms >= atomic_load(&p->shared_until_ms))
		return now_ms;
	do
		after = (before > now_ms ? before : now_ms) + size * 1000 / rate;
	while (!atomic_compare_exchange_weak(slot, &before, after));
	return after - now_ms > burst * 1000 / rate ? after - burst * 1000 / rate : now_ms;
}
