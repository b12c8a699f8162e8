/* required_position.c - keeps a login process from deciding by an older copy of the registry than its frontend has. */
#include <stdatomic.h>

#include "clock.h"
#include "copy_age.h"
#include "registry.h"
#include "registry_link.h"
#include "registry_position.h"

static atomic_uint_fast64_t positions_waived_ms;

uint64_t registry_required_position(void)
{
	return clock_mono_ms() < atomic_load(&registry_age()->down_from_ms) ? registry_position() : 0;
}

void registry_waive_positions(void)
{
	atomic_store(&positions_waived_ms, clock_mono_ms());
}

bool registry_cannot_reach_position(uint64_t position)
{
	return position > registry_reached_position() && !registry_is_current();
}

bool registry_lacks_position(uint64_t position, uint64_t since_ms)
{
	if (position <= registry_reached_position() || (since_ms != 0 && since_ms < atomic_load(&positions_waived_ms)))
		return false;
	return !registry_is_current() || registry_is_approaching(position, since_ms != 0 ? since_ms : clock_mono_ms());
}
