/* outbox_calls.c - the requests that a job's turn sends to the writer, the directory and other servers. */
#include "clock.h"
#include "directory_find.h"
#include "loop_wait.h"
#include "outbox_private.h"
#include "server_addresses.h"
#include "thread.h"
#include "user_jobs.h"

#define PEER_CALL_SLOW_MS 2000
#define PEER_CALL_MAX_AT_ONCE (LANE_WORKERS / 2)
#define PEER_CALL_WAIT_MS 5
#define PEER_CALL_PAUSE_FACTOR 3 /* times the duration of a slow failure */
#define NO_SPACE_PAUSE_MS 1000
#define NO_SPACE_SLICE_MS 100

struct intent_answer outbox_commit(struct outbox *o, size_t partition, struct intent *in, struct arena *a)
{
	return blocking_commit(o->backend, o->loop, partition, in, a);
}

struct intent_answer outbox_commit_with_space(struct outbox *o, size_t partition, struct intent *in, struct arena *a)
{
	for (;;) {
		const struct intent_answer answer = outbox_commit(o, partition, in, a);

		if (answer.result != STORE_NO_SPACE || o->is_stopping)
			return answer;
		for (unsigned ms = 0; ms < NO_SPACE_PAUSE_MS && !o->is_stopping; ms += NO_SPACE_SLICE_MS)
			thread_sleep_us(1000 * NO_SPACE_SLICE_MS);
	}
}

enum attempt outbox_locate(struct outbox *o, struct bytes mailbox, struct arena *a, const char **server_r,
                           struct fault *why)
{
	struct member_directory_request r = { .verb = MEMBER_FIND, .name = mailbox };

	*server_r = arena_str(a, blocking_call_directory(o->backend, o->loop, &r, a).server);
	if (directory_find_is_certain(o->backend, &r))
		return r.is_found ? ATTEMPT_DONE : ATTEMPT_NO_MAILBOX;
	(void)fault_set(why, FAULT_TRANSIENT, "%s",
	                r.outcome == MUPDATE_OUTCOME_OK ? "a server has not reported its mailboxes yet"
	                                                : "the mupdate server does not answer");
	return ATTEMPT_LATER;
}

struct change_call {
	struct user_jobs *jobs;
	struct bytes mailbox;
	bool is_changing;
};

static void run_change_call(void *arg)
{
	struct change_call *c = arg;

	c->is_changing = user_jobs_is_changing(c->jobs, c->mailbox);
}

bool outbox_name_is_stable(struct outbox *o, struct bytes mailbox, struct arena *a, struct fault *why)
{
	struct change_call c = { .jobs = o->backend->user_jobs, .mailbox = mailbox };
	const char *server;

	/* The directory's answer follows all jobs that it has announced so far. */
	if (outbox_locate(o, mailbox, a, &server, why) == ATTEMPT_LATER)
		return false;
	loop_call(o->loop, run_change_call, &c);
	return !c.is_changing || fault_set(why, FAULT_TRANSIENT, "the user is being renamed or deleted");
}

/* The calls with a timeout to one address. Without a limit, a master that hangs would occupy all workers. */
struct called_master {
	unsigned calls;
	uint64_t last_began_ms, paused_until_ms;
};

/* Wait until a further call may begin. NULL: the master is slow or silent. */
static struct called_master *take_turn_at_master(struct outbox *o, const char *address)
{
	for (;; thread_sleep_us(1000 * PEER_CALL_WAIT_MS)) {
		struct called_master *m;
		bool is_free, is_slow;
		uint64_t now;

		(void)pthread_mutex_lock(&o->lock);
		now = clock_mono_ms();
		m = map_get(&o->called_masters, bytes_of(address));
		if (m == NULL) {
			m = arena_zalloc(&o->arena, sizeof(*m));
			(void)map_put(&o->called_masters, bytes_of(address), m);
		}
		is_free = now >= m->paused_until_ms && m->calls < PEER_CALL_MAX_AT_ONCE;
		is_slow = now < m->paused_until_ms || now - m->last_began_ms >= PEER_CALL_SLOW_MS;
		if (is_free) {
			m->calls++;
			m->last_began_ms = now;
		}
		(void)pthread_mutex_unlock(&o->lock);
		if (is_free || is_slow || o->is_stopping)
			return is_free ? m : NULL;
	}
}

static void end_turn_at_master(struct outbox *o, struct called_master *m, uint64_t began_ms, bool is_answered)
{
	const uint64_t now = clock_mono_ms(), duration = now - began_ms;

	(void)pthread_mutex_lock(&o->lock);
	m->calls--;
	if (!is_answered && duration >= PEER_CALL_SLOW_MS)
		m->paused_until_ms = now + PEER_CALL_PAUSE_FACTOR * duration;
	(void)pthread_mutex_unlock(&o->lock);
}

enum attempt outbox_call_server(struct outbox *o, struct server_call *call, struct arena *a, struct fault *why)
{
	char address[SERVICE_ADDRESS_MAX + 1];
	struct called_master *master = NULL;
	uint64_t began_ms;
	bool is_answered;

	if (!server_addresses_find(o->backend->server_addresses, call->server, address)) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s has no master", call->server);
		return ATTEMPT_LATER;
	}
	if (call->timeout_ms > 0 && (master = take_turn_at_master(o, address)) == NULL) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s has not answered an earlier call", call->server);
		return ATTEMPT_LATER;
	}
	began_ms = clock_mono_ms();
	call->is_stopping = &o->is_broken_off;
	is_answered = blocking_call_server(o->backend, o->loop, address, call, a, why);
	if (master != NULL)
		end_turn_at_master(o, master, began_ms, is_answered);
	return is_answered ? ATTEMPT_DONE : ATTEMPT_UNKNOWN;
}

/* The directory shows the next attempt whether a mailbox is gone or has only moved. An older server, which does not
 * know the command, may be upgraded by then. */
static enum attempt result_of_xfile(const struct server_call *call)
{
	if (bytes_equal_str(call->code, "CANNOT") || bytes_equal_str(call->code, "TOOBIG"))
		return ATTEMPT_REFUSED;
	if (bytes_equal_str(call->code, "NONEXISTENT"))
		return ATTEMPT_NO_MAILBOX;
	return call->is_ok ? ATTEMPT_DONE : ATTEMPT_LATER;
}

enum attempt outbox_xfile(struct outbox *o, const char *server, const struct bytes *words, size_t count,
                          struct buffer *answer, struct fault *why)
{
	struct server_call call = { .server = server, .command = "XFILE", .words = words, .count = count };
	struct arena a = { 0 };
	enum attempt result = outbox_call_server(o, &call, &a, why);

	if (result == ATTEMPT_DONE)
		result = result_of_xfile(&call);
	if (answer != NULL)
		buffer_add(answer, call.text);
	arena_fini(&a);
	return result;
}
