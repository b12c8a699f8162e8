/* pulse.c - see pulse.h. Parts of the time are counted, not the time itself: when this loop was held up, or the whole
 * process was, they do not add up, and what has come meanwhile is read before the last one counts. */
#include "pulse.h"

#include <stdlib.h>

#include "alloc.h"

#define PARTS 5
#define ASK_AFTER 2
#define LAST_LOOK_MS 10

struct pulse {
	struct timer *timer;
	uint64_t part_ms;
	unsigned parts; /* without a word */
	loop_fn *ask, *silent;
	void *arg;
};

static void tick(void *arg)
{
	struct pulse *p = arg;

	p->parts++;
	if (p->parts == PARTS)
		timer_start(p->timer, LAST_LOOK_MS, p->part_ms);
	if (p->parts == ASK_AFTER)
		p->ask(p->arg);
	else if (p->parts == PARTS + 1)
		p->silent(p->arg);
}

struct pulse *pulse_new(struct loop *l, uint64_t patience_ms, loop_fn *ask, loop_fn *silent, void *arg)
{
	struct pulse *p = must_alloc(sizeof(*p));

	*p = (struct pulse){ .part_ms = patience_ms / PARTS, .ask = ask, .silent = silent, .arg = arg };
	p->timer = timer_new(l, tick, p);
	timer_start(p->timer, p->part_ms, p->part_ms);
	return p;
}

void pulse_heard(struct pulse *p)
{
	p->parts = 0;
}

void pulse_free(struct pulse **p)
{
	if (*p == NULL)
		return;
	timer_free(&(*p)->timer);
	free(*p);
	*p = NULL;
}
