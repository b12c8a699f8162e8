/* client.c - the clients of a shard, and the ways of their requests to the writer's thread and back. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "cause_line.h"
#include "clock.h"
#include "crash.h"
#include "mail_call.h"
#include "mail_client.h"
#include "pool.h"
#include "test_points.h"

/* How long a dismissed client still waits for its commit, for the disk may hang. */
#define NOTICE_MS 5000

struct client_working {
	struct list in_client;
	struct pool_job *job;
	struct shard *shard;
	uint64_t client;
	loop_fn *fn;
	client_worked_fn *told;
	void *arg;
	struct suspect suspect;
	uint8_t suspect_text[];
};

static size_t suspect_text_size(const struct client *c)
{
	return c->suspect.user.n + c->suspect.what.n;
}

/* Work on another thread may outlive its client. TEXT has suspect_text_size() bytes. */
static struct suspect copy_suspect(const struct client *c, uint8_t *text)
{
	struct suspect s = c->suspect;

	if (s.user.n > 0)
		s.user.p = memcpy(text, s.user.p, s.user.n);
	if (s.what.n > 0)
		s.what.p = memcpy(text + s.user.n, s.what.p, s.what.n);
	return s;
}

void client_init(struct client *c, struct shard *s, uint64_t id)
{
	c->shard = s;
	c->id = id;
	list_init(&c->jobs);
	list_init(&c->calls);
	(void)map_put_u64(&s->clients, id, c);
}

void client_fini(struct client *c)
{
	struct list *m;

	while ((m = list_shift(&c->jobs)) != NULL)
		pool_cancel(LIST_OBJECT(m, struct client_working, in_client)->job);
	mail_call_detach_all(c);
	loop_step_cancel(&c->step);
	timer_free(&c->position_wait.timer);
	client_watch(c, 0);
	(void)map_take_u64(&c->shard->clients, c->id);
	c->conn = NULL;
}

void client_end_wait(struct client *c)
{
	assert(c->waiting > 0); /* else an operation has completed twice */
	c->waiting--;
}

void client_leave_after_command(struct client *c)
{
	test_reached("client.leaves_after_command");
	c->is_leaving = true;
	conn_set_deadline(c->conn, NOTICE_MS);
}

bool client_will_resend(const struct client *c)
{
	return c->is_leaving && c->notice != NOTICE_USER && c->has_operation;
}

bool client_charge(struct client *c, struct inflight_share *share, uint64_t n, struct mail_error *e)
{
	if (c->conn != NULL ? conn_charge(c->conn, share, n) : inflight_set(&c->shard->server->inflight, share, n))
		return true;
	(void)mail_fail(e, MAIL_LIMIT, "%s", share->refusal);
	return fault_set_cause(&e->why, inflight_cause(share->refusal));
}

static bool can_report_cause(const struct client *c)
{
	if (!c->wants_causes || c->conn == NULL)
		return false;
	return c->class->is_in_reply == NULL || !c->class->is_in_reply(c);
}

void client_report_wait(struct client *c, enum cause cause)
{
	if (!can_report_cause(c))
		return;
	cause_line_send(c->conn, CAUSE_LINE_WAIT, cause);
	conn_mark_boundary(c->conn);
}

void client_report_cause(struct client *c, enum cause cause)
{
	if (can_report_cause(c))
		cause_line_send(c->conn, CAUSE_LINE_ERROR, cause);
}

struct submission *submission_new(struct client *c)
{
	struct submission *s = must_calloc(1, sizeof(*s) + suspect_text_size(c));

	s->request.suspect = copy_suspect(c, (uint8_t *)(s + 1));
	s->shard = c->shard;
	s->client = c->id;
	s->began_ns = clock_mono_ns();
	return s;
}

void submission_free(struct submission *s)
{
	(void)inflight_set(&s->shard->server->inflight, &s->share, 0);
	buffer_fini(&s->body);
	arena_fini(&s->arena);
	free(s);
}

void submission_answer(void *arg)
{
	struct submission *s = arg;
	struct client *c = map_get_u64(&s->shard->clients, s->client);

	if (c != NULL) {
		struct crash_scope scope;

		crash_enter_client(&scope, c);
		client_end_wait(c);
		if (c->class->committed != NULL)
			c->class->committed(c, s);
		s->answered(c, s);
		crash_leave(&scope);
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
	upload_pace_note_write(&c->shard->server->upload_pace,
	                       bytes_of(c->class->user != NULL ? c->class->user(c) : NULL),
	                       loop_now_ms(c->shard->loop));
	s->intent.operation = client_next_operation(c);
	s->intent.session = c->id;
	if (s->intent.origin == NULL && s->intent.op != INTENT_STORE) /* flags are not traced */
		s->intent.origin = client_origin(c, &s->arena);
	s->answered = answered;
	s->request.intent = &s->intent;
	s->request.arena = &s->arena;
	s->request.done = submission_answer;
	s->request.arg = s;
	c->waiting++;
	c->shard->server->driver->submit(c->shard->server, &s->request);
}

struct client_repair {
	struct member_repair repair;
	struct shard *shard;
	uint64_t client;
	client_told_fn *told;
	void *arg;
	bool *is_lost_r;
};

/* loop_fn on the client's loop. */
static void repair_back(void *arg)
{
	struct client_repair *m = arg;
	struct client *c = map_get_u64(&m->shard->clients, m->client);

	if (!m->repair.is_repaired)
		atomic_store(&m->shard->server->has_lasting_damage, true);
	if (c != NULL)
		client_end_wait(c);
	if (m->is_lost_r != NULL)
		*m->is_lost_r = m->repair.is_lost;
	m->told(c, m->repair.is_repaired, m->arg);
	free(m);
}

void client_repair(struct client *c, lsn_t lsn, client_told_fn *told, void *arg)
{
	client_repair_or_confirm(c, lsn, NULL, told, arg);
}

void client_repair_or_confirm(struct client *c, lsn_t lsn, bool *is_lost_r, client_told_fn *told, void *arg)
{
	struct client_repair *m = must_calloc(1, sizeof(*m));
	struct mail_server *server = c->shard->server;

	*m = (struct client_repair){
		{ .lsn = untagged(lsn), .done = repair_back, .arg = m }, c->shard, c->id, told, arg, is_lost_r
	};
	c->waiting++;
	server->driver->repair(server, partition_of(lsn), &m->repair);
}

/* loop_fn on a pool thread. */
static void working(void *arg)
{
	const struct client_working *w = arg;
	struct crash_scope scope;

	crash_enter(&scope, w->shard, w->client, &w->suspect);
	w->fn(w->arg);
	crash_leave(&scope);
}

/* loop_fn on the client's loop. */
static void worked(void *arg)
{
	struct client_working *w = arg;
	struct client *c = map_get_u64(&w->shard->clients, w->client);
	struct crash_scope scope;

	crash_enter(&scope, w->shard, w->client, c != NULL ? &c->suspect : NULL);
	list_remove(&w->in_client);
	if (c != NULL)
		client_end_wait(c);
	w->told(c, w->arg);
	crash_leave(&scope);
	free(w);
}

static const char *pool_share_of(const struct client *c)
{
	if (c->class->pool_share != NULL)
		return c->class->pool_share(c);
	return c->class->user != NULL ? c->class->user(c) : NULL;
}

static struct pool_job *start_job(struct client *c, enum pool_class class, loop_fn *fn, client_worked_fn *told,
                                  void *arg)
{
	struct client_working *w = must_alloc(sizeof(*w) + suspect_text_size(c));

	*w = (struct client_working){ .shard = c->shard, .client = c->id, .fn = fn, .told = told, .arg = arg };
	w->suspect = copy_suspect(c, w->suspect_text);
	list_push(&c->jobs, &w->in_client);
	c->waiting++;
	w->job = pool_run(c->shard->loop, class, bytes_of(pool_share_of(c)), working, worked, w);
	return w->job;
}

void client_work(struct client *c, loop_fn *fn, client_worked_fn *told, void *arg)
{
	(void)start_job(c, POOL_COMMAND, fn, told, arg);
}

struct pool_job *client_read(struct client *c, loop_fn *fn, client_worked_fn *done, void *arg)
{
	return start_job(c, POOL_READ, fn, done, arg);
}

struct pool_job *client_read_archive(struct client *c, loop_fn *fn, client_worked_fn *done, void *arg)
{
	client_report_wait(c, CAUSE_ARCHIVE);
	return start_job(c, POOL_ARCHIVE, fn, done, arg);
}
