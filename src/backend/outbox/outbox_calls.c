/* outbox_calls.c - a thread of the outbox has a loop ask the writer, the directory or another server, and waits. */
#include "clock.h"
#include "directory_find.h"
#include "imap_peer.h"
#include "outbox_private.h"
#include "role.h"
#include "server_addresses.h"
#include "user_jobs.h"

#define PEER_CALL_LOOK_MS 100
#define PEER_CALL_MAX_LITERAL 4096
#define PEER_CALL_SLOW_MS 2000
#define PEER_CALL_MAX_AT_ONCE (LANE_WORKERS / 2)
#define PEER_CALL_WAIT_MS 5
#define PEER_CALL_PAUSE_FACTOR 3 /* times the duration of a slow failure */
#define NO_SPACE_PAUSE_MS 1000

void call_on_loop(struct outbox *o, loop_fn *begin, struct loop_call *c)
{
	c->outbox = o;
	(void)sem_init(&c->is_over, 0, 0);
	loop_post(o->backend->shards[0].loop, begin, c);
	while (sem_wait(&c->is_over) != 0)
		;
	(void)sem_destroy(&c->is_over);
}

void end_loop_call(void *arg)
{
	(void)sem_post(&((struct loop_call *)arg)->is_over);
}

struct commit_call {
	struct loop_call call;
	size_t partition;
	struct member_request request;
};

static void begin_commit_call(void *arg)
{
	struct commit_call *c = arg;

	backend_submit_to(c->call.outbox->backend, c->partition, &c->request);
}

struct intent_answer outbox_commit(struct outbox *o, size_t partition, struct intent *in, struct arena *a)
{
	struct commit_call c = { .partition = partition,
		                 .request = { .intent = in, .arena = a, .done = end_loop_call, .arg = &c } };

	call_on_loop(o, begin_commit_call, &c.call);
	return c.request.answer;
}

struct intent_answer outbox_commit_with_space(struct outbox *o, size_t partition, struct intent *in, struct arena *a)
{
	for (;;) {
		const struct intent_answer answer = outbox_commit(o, partition, in, a);

		if (answer.result != STORE_NO_SPACE || o->is_stopping)
			return answer;
		outbox_sleep(o, o->wakes, NO_SPACE_PAUSE_MS);
	}
}

struct locate_call {
	struct loop_call call;
	struct member_directory_request request;
};

static void begin_locate_call(void *arg)
{
	struct locate_call *c = arg;

	backend_call_directory(c->call.outbox->backend, &c->request);
}

enum attempt outbox_locate(struct outbox *o, struct bytes mailbox, struct arena *a, const char **server_r,
                           struct fault *why)
{
	struct locate_call c = { .request = {
					 .verb = MEMBER_FIND, .name = mailbox, .done = end_loop_call, .arg = &c } };

	call_on_loop(o, begin_locate_call, &c.call);
	*server_r = arena_str(a, buffer_bytes(&c.request.found_server));
	buffer_fini(&c.request.found_name);
	buffer_fini(&c.request.found_server);
	buffer_fini(&c.request.found_acl);
	if (directory_find_is_certain(o->backend, &c.request))
		return c.request.is_found ? ATTEMPT_DONE : ATTEMPT_NO_MAILBOX;
	(void)fault_set(why, FAULT_TRANSIENT, "%s",
	                c.request.outcome == MUPDATE_OUTCOME_OK ? "a server has not reported its mailboxes yet"
	                                                        : "the mupdate server does not answer");
	return ATTEMPT_LATER;
}

struct change_call {
	struct loop_call call;
	struct bytes mailbox;
	bool is_changing;
};

static void run_change_call(void *arg)
{
	struct change_call *c = arg;

	c->is_changing = user_jobs_is_changing(c->call.outbox->backend->user_jobs, c->mailbox);
	end_loop_call(c);
}

bool outbox_name_is_stable(struct outbox *o, struct bytes mailbox, struct arena *a, struct fault *why)
{
	struct change_call c = { .mailbox = mailbox };
	const char *server;

	/* The directory's answer follows all jobs that it has announced so far. */
	if (outbox_locate(o, mailbox, a, &server, why) == ATTEMPT_LATER)
		return false;
	call_on_loop(o, run_change_call, &c.call);
	return !c.is_changing || fault_set(why, FAULT_TRANSIENT, "the user is being renamed or deleted");
}

struct peer_call {
	struct loop_call call;
	struct server_call *request;
	char address[SERVICE_ADDRESS_MAX + 1];
	uint64_t began_ms;
	struct imap_peer *link;
	struct timer *timer;
	enum attempt result;
	struct arena *arena;
	struct fault *why;
};

static void end_peer_call(struct peer_call *c, enum attempt result, struct bytes text)
{
	c->result = result;
	(void)fault_set(c->why, FAULT_TRANSIENT, "%s: %.*s", c->request->server, BYTES_FMT(text));
	imap_peer_free(&c->link);
	timer_free(&c->timer);
	end_loop_call(c);
}

static void peer_call_ready(void *arg)
{
	struct peer_call *c = arg;

	imap_peer_command(c->link, c->request->command, c->request->words, c->request->count);
}

static void peer_call_untagged(void *arg, const struct imap_response *r)
{
	struct peer_call *c = arg;
	struct buffer literal = imap_peer_detach_literal(c->link);

	(void)r;
	if (literal.n > 0)
		c->request->literal = arena_copy(c->arena, buffer_bytes(&literal));
	buffer_fini(&literal);
}

static void peer_call_answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct peer_call *c = arg;

	c->request->is_ok = is_ok;
	c->request->code = arena_copy(c->arena, code);
	c->request->text = arena_copy(c->arena, text);
	end_peer_call(c, ATTEMPT_DONE, text);
}

static void peer_call_lost(void *arg, const char *why)
{
	struct peer_call *c = arg;

	c->link = NULL;
	end_peer_call(c, ATTEMPT_UNKNOWN, bytes_of(why));
}

static void look_at_peer_call(void *arg)
{
	struct peer_call *c = arg;

	if (c->call.outbox->is_broken_off)
		end_peer_call(c, ATTEMPT_UNKNOWN, BYTES_LIT("this member stops"));
	else if (c->request->timeout_ms > 0 && clock_mono_ms() - c->began_ms >= c->request->timeout_ms)
		end_peer_call(c, ATTEMPT_UNKNOWN, BYTES_LIT("it did not answer in time"));
}

static void begin_peer_call(void *arg)
{
	static const struct imap_peer_class peer_call_class = { .max_literal = PEER_CALL_MAX_LITERAL,
		                                                .ready = peer_call_ready,
		                                                .untagged = peer_call_untagged,
		                                                .answered = peer_call_answered,
		                                                .lost = peer_call_lost };
	struct peer_call *c = arg;
	const struct backend *b = c->call.outbox->backend;

	c->link = imap_peer_new(&peer_call_class, b->cfg, b->role->tls_client, c->address, c);
	c->timer = timer_new(loop_current(), look_at_peer_call, c);
	timer_start(c->timer, PEER_CALL_LOOK_MS, PEER_CALL_LOOK_MS);
}

/* The calls with a timeout to one address. Without a limit, a master that hangs would occupy all workers. */
struct called_master {
	unsigned calls;
	uint64_t last_began_ms, paused_until_ms;
};

/* Wait until a further call may begin. NULL: the master is slow or silent. */
static struct called_master *take_turn_at_master(struct outbox *o, const char *address)
{
	for (;; outbox_sleep(o, o->wakes, PEER_CALL_WAIT_MS)) {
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

static void end_turn_at_master(struct outbox *o, struct called_master *m, const struct peer_call *c)
{
	const uint64_t now = clock_mono_ms(), duration = now - c->began_ms;

	(void)pthread_mutex_lock(&o->lock);
	m->calls--;
	if (c->result == ATTEMPT_UNKNOWN && duration >= PEER_CALL_SLOW_MS)
		m->paused_until_ms = now + PEER_CALL_PAUSE_FACTOR * duration;
	(void)pthread_mutex_unlock(&o->lock);
}

enum attempt outbox_call_server(struct outbox *o, struct server_call *call, struct arena *a, struct fault *why)
{
	struct peer_call c = { .request = call, .result = ATTEMPT_LATER, .arena = a, .why = why };
	struct called_master *master = NULL;

	if (!server_addresses_find(o->backend->server_addresses, call->server, c.address)) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s has no master", call->server);
		return ATTEMPT_LATER;
	}
	if (call->timeout_ms > 0 && (master = take_turn_at_master(o, c.address)) == NULL) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s has not answered an earlier call", call->server);
		return ATTEMPT_LATER;
	}
	c.began_ms = clock_mono_ms();
	call_on_loop(o, begin_peer_call, &c.call);
	if (master != NULL)
		end_turn_at_master(o, master, &c);
	return c.result;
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
