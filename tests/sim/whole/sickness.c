/* sickness.c - one member of a healthy server gets a slow disk, or freezes again and again. */
#include "whole.h"

#define SICK_SYNC (500 * MS)
#define REACTION (60 * SECOND)
/* Even without faults, this network sometimes holds a packet for more than a lease, which restarts a wait. */
#define WAITS_ALLOWED 10

void sickness_note_flapping(struct bytes name, uint64_t wait_ms)
{
	for (size_t i = 0; i < w.count; i++)
		w.flapping |= (unsigned)bytes_equal_str(name, node_names[i]) << i;
	if (w.count == 3)
		w.flapping_allowance = WAITS_ALLOWED * wait_ms * MS;
}

/* A server cannot avoid M if another member is unsound too. */
static bool is_avoidable(const struct whole_member *m)
{
	return w.problem[0] == '\0' && (w.flapping & ~(1u << m->self)) == 0;
}

static void advance_for(uint64_t duration)
{
	for (const uint64_t until = w.now + duration; w.problem[0] == '\0' && w.now < until;)
		world_advance(until);
}

static void slow_down_disk(struct whole_member *m, bool can_leave)
{
	const uint64_t deadline = w.now + REACTION;

	tell("fault: the disk of %s stays slow", node_names[m->self]);
	m->disk.sync_takes = SICK_SYNC;
	for (int seconds = 0; seconds < 3 && is_avoidable(m);) {
		advance_for(SECOND);
		seconds = directory_master() != m->self && directory_in_sync(m->self) != can_leave ? seconds + 1 : 0;
		if (w.now > deadline)
			problem("the server does not avoid the slow disk of %s", node_names[m->self]);
	}
	m->disk.sync_takes = 0;
}

static void freeze_repeatedly(struct whole_member *m)
{
	for (int freezes = 0; directory_in_sync(m->self) && is_avoidable(m); freezes++) {
		tell("fault: %s freezes", node_names[m->self]);
		m->paused_until = w.now + SECOND;
		advance_for(3 * SECOND);
		if (freezes == 10)
			problem("%s returns immediately after each freeze", node_names[m->self]);
	}
}

void sickness_run(void)
{
	const bool can_leave = w.count == 3;

	w.writers_rest = false;
	if (!can_leave)
		slow_down_disk(&w.members[directory_master()], false);
	else if (chance(3) == 0)
		freeze_repeatedly(&w.members[chance(w.count)]);
	else
		slow_down_disk(&w.members[chance(w.count)], true);
}
