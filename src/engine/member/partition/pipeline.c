/* pipeline.c - a ring of the turns that await their commit, and an estimate of the delay of the replicas. */
#include "pipeline.h"

#include <assert.h>

#include "local_member.h"

/* With nearer replicas, one turn at a time is faster. */
#define MIN_DELAY_NS 2000000
/* Turns are spread over the delay, so a request waits for at most this part of it before its turn begins. */
#define TURNS_PER_DELAY 8
/* A turn that took some time to decide is followed only after this multiple of that time. */
#define WORK_FACTOR 3
/* The estimate of the delay falls immediately and rises by this part, so a stall or a lost packet hardly changes it. */
#define DELAY_RISE 16

static struct pipeline_turn *turn_at(struct pipeline *l, size_t i)
{
	return &l->turns[(l->first + i) % PIPELINE_TURNS];
}

void pipeline_add(struct pipeline *l, struct list *requests, lsn_t last, uint64_t began_ns, uint64_t now_ns,
                  bool may_follow)
{
	const uint64_t spread_ns = l->delay_ns / TURNS_PER_DELAY, work_ns = (now_ns - began_ns) * WORK_FACTOR;
	struct pipeline_turn *t = turn_at(l, l->count);
	struct list *at;

	assert(l->count < PIPELINE_TURNS);
	*t = (struct pipeline_turn){ .last = last };
	list_init(&t->requests);
	while ((at = list_shift(requests)) != NULL) {
		list_push(&t->requests, at);
		t->size.bytes += LIST_OBJECT(at, struct member_request, waiting)->cost;
		t->size.intents++;
	}
	l->count++;
	l->size.bytes += t->size.bytes;
	l->size.intents += t->size.intents;
	l->is_closed = !may_follow;
	l->next_ns = began_ns + (spread_ns > work_ns ? spread_ns : work_ns);
}

void pipeline_note_synced(struct pipeline *l, uint64_t now_ns)
{
	for (size_t i = l->count; i > 0 && turn_at(l, i - 1)->synced_ns == 0; i--)
		turn_at(l, i - 1)->synced_ns = now_ns;
}

uint64_t pipeline_next_ns(const struct pipeline *l, uint64_t bytes)
{
	if (l->count == 0)
		return 0;
	if (l->is_closed || l->delay_ns < MIN_DELAY_NS || l->count == PIPELINE_TURNS ||
	    l->size.intents >= TURN_INTENTS || l->size.bytes + bytes > TURN_BYTES)
		return UINT64_MAX;
	return l->next_ns;
}

static lsn_t remove_oldest(struct pipeline *l, struct list *to)
{
	struct pipeline_turn *t = turn_at(l, 0);
	struct list *at;

	while ((at = list_shift(&t->requests)) != NULL)
		list_push(to, at);
	l->size.bytes -= t->size.bytes;
	l->size.intents -= t->size.intents;
	l->first = (l->first + 1) % PIPELINE_TURNS;
	l->count--;
	return t->last;
}

lsn_t pipeline_commit(struct pipeline *l, lsn_t committed, uint64_t now_ns, struct list *to)
{
	const struct pipeline_turn *oldest = turn_at(l, 0);
	uint64_t delay_ns;
	lsn_t last = 0;

	if (l->count == 0 || oldest->last > committed)
		return 0;
	delay_ns = oldest->synced_ns == 0 ? 0 : now_ns - oldest->synced_ns;
	l->delay_ns = delay_ns < l->delay_ns ? delay_ns : l->delay_ns + (delay_ns - l->delay_ns) / DELAY_RISE;
	while (l->count > 0 && turn_at(l, 0)->last <= committed)
		last = remove_oldest(l, to);
	return last;
}

void pipeline_clear(struct pipeline *l, struct list *to)
{
	while (l->count > 0)
		(void)remove_oldest(l, to);
}
