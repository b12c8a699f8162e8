/* event_queue.c - each turn handles one slice of a mailbox's events. */
#include "event_queue.h"

#include "event_run.h"
#include "fair_queue.h"

#define EVENT_RETRY_MS 500

/* A repetition is a normal turn, because it would otherwise wait behind one that reads from the archive. */
static void run_event_turn(struct job_turn *t)
{
	const enum event_slice result = event_run_slice(t->backend, t->id);

	if (result != EVENTS_DONE)
		t->due_ms[TURN_NORMAL] = result == EVENTS_MORE ? TURN_NOW : job_due_in(EVENT_RETRY_MS);
}

void event_queue_add(struct job_queue *q, mailbox_id_t mailbox, struct bytes name)
{
	static const struct job_kind event_kind = { .lane = LANE_SCRIPTS, .run_turn = run_event_turn };
	size_t offset;
	const struct bytes level = names_owner_level(name, &offset);
	const size_t mark = bytes_find(name, '!');
	const struct bytes domain = bytes_sub(name, 0, mark < offset ? mark : 0);

	job_queue_add(q, &event_kind, mailbox, fair_key_in(domain, bytes_sub(name, 0, offset + level.n)), TURN_NORMAL);
}
