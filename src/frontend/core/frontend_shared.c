/* frontend_shared.c - what all protocols need: retry delays, operation ids, the shards, and login settings. */
#include <stdlib.h>
#include <sys/random.h>

#include "alloc.h"
#include "frontend_private.h"
#include "line_session.h"
#include "role.h"
#include "trace.h"

/* Between two looks. In the first time a failover may be under way. */
#define RETRY_FIRST_MS 20
#define RETRY_LAST_MS 500
#define FAILOVER_MS 3000

uint64_t fe_wait_ms(struct fe_wait *w, uint64_t deadline_ms, uint64_t now_ms)
{
	uint64_t waited;

	/* Another deadline: another command. */
	if (w->deadline_ms != deadline_ms)
		*w = (struct fe_wait){ now_ms, deadline_ms };
	waited = now_ms - w->since_ms;
	if (waited <= FAILOVER_MS)
		return RETRY_FIRST_MS;
	waited = RETRY_FIRST_MS + (waited - FAILOVER_MS) / 8;
	return waited < RETRY_LAST_MS ? waited : RETRY_LAST_MS;
}

void fe_choose_id(char id_r[FRONTEND_ID_SIZE])
{
	uint8_t random[(FRONTEND_ID_SIZE - 1) / 2];

	if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
		abort(); /* it cannot be: so few bytes always come whole */
	trace_id_write(random, id_r);
}

struct fe_shard *fe_shard_of(struct frontend *fe, const struct loop *loop)
{
	for (size_t i = 0; i < fe->loops.count; i++) {
		if (fe->shards[i].loop == loop)
			return &fe->shards[i];
	}
	abort();
}

struct shard_message {
	struct fe_shard *shard;
	fe_shard_fn *fn;
	char *name;
};

static void deliver_shard_message(void *arg)
{
	struct shard_message *m = arg;

	m->fn(m->shard, m->name);
	free(m->name);
	free(m);
}

void frontend_post_to_shards(struct frontend *fe, fe_shard_fn *fn, struct bytes name)
{
	for (size_t i = 0; i < fe->loops.count && !fe->is_stopping; i++) {
		struct shard_message *m = must_alloc(sizeof(*m));

		*m = (struct shard_message){ &fe->shards[i], fn, bytes_to_str(name) };
		loop_post(fe->loops.at[i], deliver_shard_message, m);
	}
}

bool frontend_allows(struct frontend *fe, enum gate gate)
{
	return readiness_check(fe->role->class->conditions, fe, gate);
}

struct line_server frontend_line_server(struct frontend *fe)
{
	return (struct line_server){ .config = fe->config,
		                     .name = fe->name,
		                     .login_service = fe->login_service,
		                     .tls = fe->tls,
		                     .login_failures = &fe->login_failures,
		                     .inflight = &fe->inflight };
}
