/* outbox_calls.c - a thread of the outbox has a loop ask the writer, the directory or another server, and waits. */
#include "imap_peer.h"
#include "outbox_private.h"
#include "role.h"
#include "server_addresses.h"
#include "user_jobs.h"

#define XFILE_LOOK_MS 100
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
	if (c.request.outcome == MUPDATE_OUTCOME_OK)
		return c.request.is_found ? ATTEMPT_DONE : ATTEMPT_NO_MAILBOX;
	(void)fault_set(why, FAULT_TRANSIENT, "the mupdate server does not answer");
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

struct xfile_call {
	struct loop_call call;
	const char *server;
	char address[SERVICE_ADDRESS_MAX + 1];
	const struct bytes *words;
	size_t count;
	struct imap_peer *link;
	struct timer *timer;
	enum attempt result;
	struct buffer *answer;
	struct fault *why;
};

static void end_xfile_call(struct xfile_call *c, enum attempt result, struct bytes text)
{
	c->result = result;
	(void)fault_set(c->why, FAULT_TRANSIENT, "%s: %.*s", c->server, BYTES_FMT(text));
	imap_peer_free(&c->link);
	timer_free(&c->timer);
	end_loop_call(c);
}

static void xfile_link_ready(void *arg)
{
	struct xfile_call *c = arg;

	imap_peer_command(c->link, "XFILE", c->words, c->count);
}

/* Whether a mailbox is gone, or has only moved, the directory tells the next attempt. An older server, which does not
 * know the command, may be upgraded by then. */
static void xfile_link_answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct xfile_call *c = arg;
	enum attempt result = is_ok ? ATTEMPT_DONE : ATTEMPT_LATER;

	if (bytes_equal_str(code, "CANNOT") || bytes_equal_str(code, "TOOBIG"))
		result = ATTEMPT_REFUSED;
	else if (bytes_equal_str(code, "NONEXISTENT"))
		result = ATTEMPT_NO_MAILBOX;
	if (c->answer != NULL)
		buffer_add(c->answer, text);
	end_xfile_call(c, result, text);
}

static void xfile_link_lost(void *arg, const char *why)
{
	struct xfile_call *c = arg;

	c->link = NULL;
	end_xfile_call(c, ATTEMPT_UNKNOWN, bytes_of(why));
}

static void look_at_xfile_call(void *arg)
{
	struct xfile_call *c = arg;

	if (c->call.outbox->is_broken_off)
		end_xfile_call(c, ATTEMPT_UNKNOWN, BYTES_LIT("this member stops"));
}

static void begin_xfile_call(void *arg)
{
	static const struct imap_peer_class xfile_class = { .ready = xfile_link_ready,
		                                            .answered = xfile_link_answered,
		                                            .lost = xfile_link_lost };
	struct xfile_call *c = arg;
	const struct backend *b = c->call.outbox->backend;

	c->link = imap_peer_new(&xfile_class, b->cfg, b->role->tls_client, c->address, c);
	c->timer = timer_new(loop_current(), look_at_xfile_call, c);
	timer_start(c->timer, XFILE_LOOK_MS, XFILE_LOOK_MS);
}

enum attempt outbox_xfile(struct outbox *o, const char *server, const struct bytes *words, size_t count,
                          struct buffer *answer, struct fault *why)
{
	struct xfile_call c = {
		.server = server, .words = words, .count = count, .result = ATTEMPT_LATER, .answer = answer, .why = why
	};

	if (server_addresses_find(o->backend->server_addresses, server, c.address))
		call_on_loop(o, begin_xfile_call, &c.call);
	else
		(void)fault_set(why, FAULT_TRANSIENT, "%s has no master", server);
	return c.result;
}
