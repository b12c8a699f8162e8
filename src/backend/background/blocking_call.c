/* blocking_call.c - the state of each call is on the stack of the waiting thread. */
#include "blocking_call.h"

#include "clock.h"
#include "imap_peer.h"
#include "loop_wait.h"
#include "role.h"

#define PEER_CALL_LOOK_MS 100
#define PEER_CALL_MAX_LITERAL 4096

/* ---- the writer and the directory ---- */

struct blocking_request {
	struct backend *backend;
	struct completion done;
	size_t partition;
	struct member_request commit;
	struct member_directory_request *command; /* NULL: it is a commit */
};

static void begin_blocking_request(void *arg)
{
	struct blocking_request *c = arg;

	if (c->command != NULL)
		backend_call_directory(c->backend, c->command);
	else
		backend_submit_to(c->backend, c->partition, &c->commit);
}

struct intent_answer blocking_commit(struct backend *b, struct loop *loop, size_t partition, struct intent *in,
                                     struct arena *a)
{
	struct blocking_request c = { .backend = b, .partition = partition };

	c.commit = (struct member_request){ .intent = in, .arena = a, .done = completion_signal, .arg = &c.done };
	loop_wait(loop, begin_blocking_request, &c, &c.done);
	return c.commit.answer;
}

struct found_record blocking_call_directory(struct backend *b, struct loop *loop, struct member_directory_request *r,
                                            struct arena *a)
{
	struct blocking_request c = { .backend = b, .command = r };
	struct found_record found;

	r->done = completion_signal;
	r->arg = &c.done;
	loop_wait(loop, begin_blocking_request, &c, &c.done);
	r->arg = NULL;
	found.server = arena_adopt(a, &r->found_server);
	found.acl = arena_adopt(a, &r->found_acl);
	buffer_fini(&r->found_name);
	return found;
}

/* ---- another server ---- */

struct peer_call {
	struct backend *backend;
	struct completion done;
	struct server_call *request;
	const char *address;
	uint64_t began_ms;
	struct imap_peer *link;
	struct timer *timer;
	bool is_answered;
	struct arena *arena;
	struct fault *why;
};

static void end_peer_call(struct peer_call *c, bool is_answered, struct bytes text)
{
	c->is_answered = is_answered;
	(void)fault_set(c->why, FAULT_TRANSIENT, "%s: %.*s", c->request->server, BYTES_FMT(text));
	imap_peer_free(&c->link);
	timer_free(&c->timer);
	completion_signal(&c->done);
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
	end_peer_call(c, true, text);
}

static void peer_call_lost(void *arg, const char *why)
{
	struct peer_call *c = arg;

	c->link = NULL;
	end_peer_call(c, false, bytes_of(why));
}

static void look_at_peer_call(void *arg)
{
	struct peer_call *c = arg;

	if (*c->request->is_stopping)
		end_peer_call(c, false, BYTES_LIT("this member stops"));
	else if (c->request->timeout_ms > 0 && clock_mono_ms() - c->began_ms >= c->request->timeout_ms)
		end_peer_call(c, false, BYTES_LIT("it did not answer in time"));
}

static void begin_peer_call(void *arg)
{
	static const struct imap_peer_class peer_call_class = { .max_literal = PEER_CALL_MAX_LITERAL,
		                                                .ready = peer_call_ready,
		                                                .untagged = peer_call_untagged,
		                                                .answered = peer_call_answered,
		                                                .lost = peer_call_lost };
	struct peer_call *c = arg;
	const struct backend *b = c->backend;

	c->began_ms = clock_mono_ms();
	c->link = imap_peer_new(&peer_call_class, b->cfg, b->role->tls_client, c->request->server, c->address, c);
	c->timer = timer_new(loop_current(), look_at_peer_call, c);
	timer_start(c->timer, PEER_CALL_LOOK_MS, PEER_CALL_LOOK_MS);
}

bool blocking_call_server(struct backend *b, struct loop *loop, const char *address, struct server_call *call,
                          struct arena *a, struct fault *why)
{
	struct peer_call c = { .backend = b, .request = call, .address = address, .arena = a, .why = why };

	loop_wait(loop, begin_peer_call, &c, &c.done);
	return c.is_answered;
}
