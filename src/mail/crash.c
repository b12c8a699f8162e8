/* crash.c - the report uses the connection's ordinary functions, which are not async-signal-safe. The process ends in
 * any case, and an alarm ends it if the crashed thread holds a lock that they need. */
#include "crash.h"

#include <time.h>

#include "log.h"
#include "mail_client.h"

#define LOOP_PATIENCE_MS 1000 /* how long a pool thread waits for the client's loop */

/* Outlives the handler, since the loop may run late. */
static thread_local struct crash_report {
	struct shard *shard;
	uint64_t client;
	atomic_bool is_done;
} thread_report;

/* loop_fn on the client's loop. */
static void send_report(void *arg)
{
	struct crash_report *r = arg;
	const struct client *c = map_get_u64(&r->shard->clients, r->client);
	struct intent_origin origin = { 0 };

	if (c != NULL && c->class->crash_reply != NULL) {
		if (c->class->writes_whole_replies)
			conn_mark_boundary(c->conn);
		conn_write_last(c->conn, bytes_of(c->class->crash_reply));
		c->class->describe(c, &origin);
		log_event(LOG_ERROR, "backend.command.crashed", LOG_U64("conn", c->id), LOG_BYTES("user", origin.user),
		          LOG_BYTES("command", origin.via));
	}
	atomic_store(&r->is_done, true);
}

static void report_suspect(struct suspect_scope *scope)
{
	const struct crash_scope *s = (const struct crash_scope *)scope;
	const struct timespec one_ms = { .tv_nsec = 1000000 };

	thread_report.shard = s->shard;
	thread_report.client = s->client;
	if (s->shard->loop == loop_current())
		send_report(&thread_report);
	else
		loop_post(s->shard->loop, send_report, &thread_report);
	for (unsigned ms = 0; ms < LOOP_PATIENCE_MS && !atomic_load(&thread_report.is_done); ms++)
		(void)nanosleep(&one_ms, NULL);
}

void crash_enter(struct crash_scope *s, struct shard *shard, uint64_t client, const struct suspect *suspect)
{
	s->shard = shard;
	s->client = client;
	suspect_enter(&s->scope, suspect, shard->loop == loop_current() ? WAITS_FOR_LOCKS : WAITS_FOR_ANYTHING);
	s->scope.report = report_suspect;
}

void crash_enter_client(struct crash_scope *s, const struct client *c)
{
	crash_enter(s, c->shard, c->id, &c->suspect);
}

void crash_leave(struct crash_scope *s)
{
	suspect_leave(&s->scope);
}
