/* pulse.c - see pulse.h. Parts of the time are counted, not the time itself: when this loop was held up, or the whole
 * process was, they do not add up, and what has come meanwhile is read before the last one counts. */
#include "pulse.h"

#include <stdlib.h>

#include "alloc.h"
#include "conn_private.h"

#define PARTS 5
#define ASK_AFTER 2
#define LAST_LOOK_MS 10

struct pulse {
	struct timer *timer;
	uint64_t part_ms;
	uint64_t deferral_ms; /* of the question */
	unsigned parts;       /* without a word; the timer sleeps through those before the question */
	loop_fn *ask, *silent;
	void *arg;
};

static void tick(void *arg)
{
	struct pulse *p = arg;

	p->parts++;
	if (p->parts == PARTS)
		timer_start(p->timer, LAST_LOOK_MS, p->part_ms);
	else if (p->parts == ASK_AFTER)
		timer_start(p->timer, p->part_ms - p->deferral_ms, p->part_ms);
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
	pulse_heard(p);
	return p;
}

void pulse_cover(const struct pulse *p, struct conn *c)
{
	c->has_pulse = PARTS * p->part_ms <= conn_daemon_patience();
}

void pulse_defer_to_peer(struct pulse *p)
{
	p->deferral_ms = p->part_ms / 4;
}

void pulse_heard(struct pulse *p)
{
	p->parts = ASK_AFTER - 1;
	timer_start(p->timer, ASK_AFTER * p->part_ms + p->deferral_ms, p->part_ms);
}

void pulse_free(struct pulse **p)
{
	if (*p == NULL)
		return;
	timer_free(&(*p)->timer);
	free(*p);
	*p = NULL;
}
