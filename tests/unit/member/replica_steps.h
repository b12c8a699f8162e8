/* replica_steps.h - gives events to one replication core, and finds the actions that it answers with. */
#ifndef ROOST_UNIT_REPLICA_STEPS_H
#define ROOST_UNIT_REPLICA_STEPS_H

#include "replica.h"

static struct replica *core;
static struct replica_actions out;
static uint64_t now;

static void step(struct replica_event ev)
{
	ev.now_ms = now;
	replica_step(core, &ev, &out);
}

static const struct replica_action *find(enum replica_action_type type)
{
	for (size_t i = 0; i < out.count; i++) {
		if (out.at[i].type == type)
			return &out.at[i];
	}
	return NULL;
}

#endif
