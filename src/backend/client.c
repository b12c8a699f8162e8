/* client.c - the clients of a shard, and the ways of their requests to the writer's thread and back. */
#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "backend_private.h"
#include "clock.h"
#include "crash.h"
#include "log.h"
#include "move_source.h"
#include "pool.h"

struct client_working {
	struct list in_client;
	struct pool_job *job;
	struct shard *shard;
	uint64_t client;
	loop_fn *fn;
	client_worked_fn *told;
	void *arg;
};

static struct shard *shard_of_loop(struct backend *b, const struct loop *loop)
{
	for (size_t i = 0; i < b->loops.count; i++) {
		if (b->shards[i].loop == loop)
			return &b->shards[i];
	}
	return NULL;
}

bool client_enter(struct client *c, struct backend *b, struct conn *conn)
{
	c->backend = b;
	c->conn = conn;
	c->id = conn_id(conn);
	c->shard = shard_of_loop(b, conn_loop(conn));
	assert(c->shard != NULL);
	list_init(&c->jobs);
	(void)map_put_u64(&c->shard->clients, c->id, c);
	return !c->shard->is_ending;
}

void client_leave(struct client *c)
{
	struct list *m;

	while ((m = list_shift(&c->jobs)) != NULL)
		pool_cancel(LIST_OBJECT(m, struct client_working, in_client)->job);
	loop_step_cancel(&c->step);
	client_watch(c, 0);
	move_source_left(c->backend->move_source, c->id);
	(void)map_take_u64(&c->shard->clients, c->id);
	c->conn = NULL;
}

struct submission *submission_new(struct client *c)
{
	struct submission *s = must_calloc(1, sizeof(*s));

	s->shard = c->shard;
	s->client = c->id;
	s->began_ns = clock_mono_ns();
	return s;
}

void submission_free(struct submission *s)
{
	(void)inflight_set(&s->shard->backend->inflight, &s->share, 0);
	buffer_fini(&s->body);
	arena_fini(&s->arena);
	free(s);
}

void submission_answer(void *arg)
{
	struct submission *s = arg;
	struct client *c = map_get_u64(&s->shard->clients, s->client);

	if (c != NULL) {
		const struct crash_suspect outer = crash_enter(c->shard, c->id);

		c->waiting--;
		if (c->class->committed != NULL)
			c->class->committed(c, s);
		s->answered(c, s);
		crash_leave(outer);
	}
	submission_free(s);
}

struct operation_id client_next_operation(struct client *c)
{
	struct operation_id id = { .number = 0 };

	if (c->has_operation) {
		id = c->operation;
		c->operation.step++;
	}
	return id;
}

void client_submit(struct client *c, struct submission *s, submission_fn *answered)
{
	upload_pace_note_write(&c->backend->upload_pace, bytes_of(c->class->user != NULL ? c->class->user(c) : NULL),
	                       loop_now_ms(c->shard->loop));
	s->intent.operation = client_next_operation(c);
	if (s->intent.origin == NULL && s->intent.op != INTENT_STORE) /* flags are not traced */
		s->intent.origin = client_origin(c, &s->arena);
	s->answered = answered;
	s->request.intent = &s->intent;
	s->request.arena = &s->arena;
	s->request.done = submission_answer;
	s->request.arg = s;
	c->waiting++;
	backend_submit(c->backend, &s->request);
}

struct client_repair {
	struct member_repair repair;
	struct shard *shard;
	uint64_t client;
	client_told_fn *told;
};

/* loop_fn on the client's loop. */
static void repair_back(void *arg)
{
	struct client_repair *m = arg;
	struct client *c = map_get_u64(&m->shard->clients, m->client);

	if (!m->repair.is_repaired)
		atomic_store(&m->shard->backend->has_lasting_damage, true);
	if (c != NULL) {
		c->waiting--;
		m->told(c, m->repair.is_repaired);
	}
	free(m);
}

void client_repair(struct client *c, lsn_t lsn, client_told_fn *told)
{
	struct client_repair *m = must_calloc(1, sizeof(*m));
	struct local_member *d;

	*m = (struct client_repair){ { .lsn = untagged(lsn), .done = repair_back, .arg = m }, c->shard, c->id, told };
	c->waiting++;
	(void)pthread_rwlock_rdlock(&c->backend->member_lock);
	d = atomic_load(&c->backend->local_member);
	if (d != NULL)
		member_repair(d, partition_of(lsn), &m->repair);
	else
		loop_post(loop_current(), repair_back, m);
	(void)pthread_rwlock_unlock(&c->backend->member_lock);
}

/* loop_fn on a pool thread. */
static void working(void *arg)
{
	const struct client_working *w = arg;
	const struct crash_suspect outer = crash_enter(w->shard, w->client);

	w->fn(w->arg);
	crash_leave(outer);
}

/* loop_fn on the client's loop. */
static void worked(void *arg)
{
	struct client_working *w = arg;
	struct client *c = map_get_u64(&w->shard->clients, w->client);
	const struct crash_suspect outer = crash_enter(w->shard, w->client);

	list_remove(&w->in_client);
	if (c != NULL)
		c->waiting--;
	w->told(c, w->arg);
	crash_leave(outer);
	free(w);
}

void client_work(struct client *c, loop_fn *fn, client_worked_fn *told, void *arg)
{
	struct client_working *w = must_alloc(sizeof(*w));
	const char *user = c->class->user != NULL ? c->class->user(c) : NULL;

	*w = (struct client_working){ .shard = c->shard, .client = c->id, .fn = fn, .told = told, .arg = arg };
	list_push(&c->jobs, &w->in_client);
	c->waiting++;
	w->job = pool_run(c->shard->loop, POOL_COMMAND, bytes_of(user), working, worked, w);
}

void client_over_quota(const struct client *c, const char *protocol, const char *user, struct bytes mailbox)
{
	atomic_fetch_add(&c->backend->counters.over_quota, 1);
	log_event(LOG_DEBUG, "backend.quota.exceeded", LOG_STR("protocol", protocol), LOG_U64("conn", c->id),
	          LOG_STR("user", user), LOG_BYTES("mbox", mailbox));
}
