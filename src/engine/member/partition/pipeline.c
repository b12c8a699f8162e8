/* pipeline.c - a ring of the turns that await their commit, and an estimate of the delay of the replicas. */
#include "pipeline.h"

#include <assert.h>

#include "local_member.h"

/* With nearer replicas, one turn at a time is faster. */
#define MIN_DELAY_NS 2000000
/* A commit within NEAR_NS shows that the replicas are near. If later turns wait longer, they are only busy, and smaller
 * turns would add to their load. */
#define NEAR_NS 5000000
#define NEAR_FOR_NS 500000000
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
                  bool is_exclusive)
{
	const uint64_t spread_ns = l->delay_ns / TURNS_PER_DELAY, work_ns = (now_ns - began_ns) * WORK_FACTOR;
	struct pipeline_turn *t = turn_at(l, l->count);
	struct list *at;

	assert(l->count < PIPELINE_TURNS);
	*t = (struct pipeline_turn){ .last = last, .began_ns = began_ns, .is_exclusive = is_exclusive };
	list_init(&t->requests);
	while ((at = list_shift(requests)) != NULL) {
		list_push(&t->requests, at);
		t->size.bytes += LIST_OBJECT(at, struct member_request, waiting)->cost;
		t->size.intents++;
	}
	l->count++;
	l->size.bytes += t->size.bytes;
	l->size.intents += t->size.intents;
	l->next_ns = began_ns + (spread_ns > work_ns ? spread_ns : work_ns);
}

bool pipeline_is_active(const struct pipeline *l, uint64_t now_ns)
{
	return l->delay_ns >= MIN_DELAY_NS && now_ns >= l->near_until_ns;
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
	if (l->turns[(l->first + l->count - 1) % PIPELINE_TURNS].is_exclusive || l->delay_ns < MIN_DELAY_NS ||
	    l->count == PIPELINE_TURNS || l->size.intents >= TURN_INTENTS || l->size.bytes + bytes > TURN_BYTES)
		return UINT64_MAX;
	return l->next_ns > l->near_until_ns ? l->next_ns : l->near_until_ns;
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

/* A line that paces its packets delivers a large turn slowly. If its senders were answered together, they would return
 * together, and wait for each other again. */
static lsn_t remove_part(struct pipeline_turn *t, lsn_t committed, struct list *to)
{
	lsn_t last = 0;

	LIST_EACH(at, &t->requests)
	{
		struct member_request *r = LIST_OBJECT(at, struct member_request, waiting);

		if (r->last > committed)
			break;
		last = r->last;
		list_remove(at);
		list_push(to, at);
	}
	return last;
}

static void measure(struct pipeline *l, struct pipeline_turn *t, uint64_t now_ns)
{
	const uint64_t delay_ns = t->synced_ns == 0 ? 0 : now_ns - t->synced_ns;

	if (!t->is_measured)
		l->delay_ns = delay_ns < l->delay_ns ? delay_ns : l->delay_ns + (delay_ns - l->delay_ns) / DELAY_RISE;
	t->is_measured = true;
	if (now_ns - t->began_ns < NEAR_NS)
		l->near_until_ns = now_ns + NEAR_FOR_NS;
}

lsn_t pipeline_commit(struct pipeline *l, lsn_t committed, uint64_t now_ns, struct list *to)
{
	struct pipeline_turn *oldest = turn_at(l, 0);
	lsn_t last = 0, part = 0;

	while (l->count > 0 && turn_at(l, 0)->last <= committed)
		last = remove_oldest(l, to);
	if (l->count > 0 && pipeline_is_active(l, now_ns) && !turn_at(l, 0)->is_exclusive)
		part = remove_part(turn_at(l, 0), committed, to);
	if (last != 0 || part != 0)
		measure(l, oldest, now_ns);
	return part > last ? part : last;
}

void pipeline_clear(struct pipeline *l, struct list *to)
{
	while (l->count > 0)
		(void)remove_oldest(l, to);
}
