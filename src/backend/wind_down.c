/* wind_down.c - a master waits for the commands that were under way at the signal, then hands over and leaves.
 *
 * It serves everybody meanwhile, so one slow client causes no outage. Later commands are not waited for, or a busy
 * master would never be done; frontends repeat them at the next master. */
#include "wind_down.h"

#include <stdlib.h>

#include "alloc.h"
#include "backend_private.h"
#include "clock.h"
#include "outbox.h"

struct client_survey {
	struct shard *shard;
	void (*visit)(struct client *c);
};

static bool client_is_busy(const struct client *c)
{
	return c->class->is_busy != NULL ? c->class->is_busy(c) : c->waiting > 0;
}

static void count_awaited(struct client *c)
{
	c->is_awaited = c->is_awaited && client_is_busy(c);
	if (c->is_awaited)
		atomic_fetch_add(&backend_of(c->shard)->wind_down.awaited, 1);
}

static void await_command(struct client *c)
{
	c->is_awaited = true;
	count_awaited(c);
}

static void dismiss_if_pooled(struct client *c)
{
	if (c->class->is_pooled && !client_is_busy(c))
		c->class->notice(c, NOTICE_STOPPING);
}

static void survey_shard(void *arg)
{
	struct client_survey *s = arg;

	MAP_EACH (entry, &s->shard->clients)
		s->visit(entry.value);
	atomic_fetch_sub(&backend_of(s->shard)->wind_down.shards_left, 1);
	free(s);
}

static void survey_clients(struct backend *b, void (*visit)(struct client *c))
{
	atomic_fetch_add(&b->wind_down.shards_left, b->shard_count);
	for (size_t i = 0; i < b->shard_count; i++) {
		struct client_survey *s = must_alloc(sizeof(*s));

		*s = (struct client_survey){ &b->shards[i], visit };
		loop_post_behind_input(b->shards[i].loop, survey_shard, s);
	}
}

static bool has_awaited_commands(struct backend *b)
{
	if (atomic_load(&b->wind_down.shards_left) > 0)
		return true;
	if (atomic_exchange(&b->wind_down.awaited, 0) == 0)
		return false;
	survey_clients(b, count_awaited);
	return true;
}

enum role_wind wind_down_step(void *backend)
{
	struct backend *b = backend;
	struct wind_down *w = &b->wind_down;
	struct local_member *m = atomic_load(&b->local_member);

	if (member_is_ending(m))
		return ROLE_WIND_DONE;
	if (!member_may_serve(m))
		w->stage = WIND_LEAVING;
	if (w->stage == WIND_SERVING && !member_has_successor(m) && config_switch(b->cfg, "drain_at_stop")) {
		survey_clients(b, dismiss_if_pooled);
		return ROLE_WIND_DRAIN;
	}
	if (w->stage == WIND_SERVING) {
		w->stage = WIND_FINISHING;
		w->until_ms = clock_mono_ms() + config_number(b->cfg, "drain_commands_ms");
		survey_clients(b, await_command);
	}
	if (w->stage == WIND_FINISHING) {
		const bool has_sent = job_queue_pause(b->job_queue);

		if (clock_mono_ms() < w->until_ms && (has_awaited_commands(b) || !has_sent))
			return ROLE_WIND_WAIT;
		outbox_stop(b->outbox); /* only a master can note that a job is done */
		w->stage = WIND_LEAVING;
	}
	return member_leave(m) ? ROLE_WIND_DONE : ROLE_WIND_WAIT;
}
