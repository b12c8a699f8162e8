/* fe_pause.c - resumes a request from a timer or from the directory's barrier. */
#include "fe_pause.h"

#include <stdlib.h>

#include "alloc.h"

struct pause_barrier {
	struct fe_pause *pause; /* NULL if it has been cancelled */
	bool has_given_up;
};

static void end_pause(void *arg)
{
	struct fe_pause *p = arg;

	p->is_pending = false;
	p->fn(p->arg);
}

void fe_pause_for(struct fe_pause *p, uint64_t ms)
{
	if (p->timer == NULL)
		p->timer = timer_new(loop_current(), end_pause, p);
	p->is_pending = true;
	timer_start(p->timer, ms, 0);
}

bool fe_pause_to_retry(struct fe_pause *p, uint64_t patience_ms)
{
	const uint64_t now_ms = loop_now_ms(loop_current());

	if (p->deadline_ms == 0)
		p->deadline_ms = now_ms + patience_ms;
	if (now_ms >= p->deadline_ms)
		return false;
	fe_pause_for(p, fe_wait_ms(&p->wait, p->deadline_ms, now_ms));
	return true;
}

static void begin_pause_barrier(struct fe_pause *p)
{
	p->is_pending = true;
	p->barrier = must_alloc(sizeof(*p->barrier));
	*p->barrier = (struct pause_barrier){ .pause = p };
}

static void end_pause_barrier(void *arg)
{
	const struct pause_barrier barrier = *(struct pause_barrier *)arg;
	struct fe_pause *p = barrier.pause;

	free(arg);
	if (p != NULL) {
		p->barrier = NULL;
		p->has_passed_barrier = !barrier.has_given_up;
		end_pause(p);
	}
}

void fe_pause_to_sync(struct fe_pause *p)
{
	begin_pause_barrier(p);
	locations_sync(p->fe->locations, end_pause_barrier, p->barrier);
}

void fe_pause_to_refresh(struct fe_pause *p)
{
	begin_pause_barrier(p);
	locations_refresh(p->fe->locations, end_pause_barrier, p->barrier, &p->barrier->has_given_up);
}

bool fe_pause_may_refuse(const struct fe_pause *p)
{
	return p->has_passed_barrier && locations_is_complete(p->fe->locations);
}

void fe_pause_cancel(struct fe_pause *p)
{
	timer_free(&p->timer);
	if (p->barrier != NULL)
		p->barrier->pause = NULL;
	*p = (struct fe_pause){ .fe = p->fe, .fn = p->fn, .arg = p->arg };
}
