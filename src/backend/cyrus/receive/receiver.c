/* receiver.c - a command's thread, and how it has the client's loop work for it. */
#include "receiver_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "blocking_call.h"
#include "log.h"
#include "loop_wait.h"
#include "thread.h"

bool receiver_refuse(struct receiver *r, const char *code, const char *fmt, ...)
{
	struct buffer text = { 0 };
	va_list ap;

	if (r->code != NULL)
		return false;
	va_start(ap, fmt);
	buffer_vaddf(&text, fmt, ap);
	va_end(ap);
	r->code = code;
	(void)fault_set(&r->why, FAULT_CLIENT, "%.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return false;
}

bool receiver_warn(struct bytes name, const char *what)
{
	log_event(LOG_WARNING, "csync.item.differs", LOG_BYTES("mbox", name), LOG_STR("why", what));
	return true;
}

struct bytes receiver_keep(struct receiver *r, struct buffer *b)
{
	const struct bytes kept = arena_copy(&r->arena, buffer_bytes(b));

	buffer_fini(b);
	return kept;
}

struct store_view *receiver_view(struct receiver *r)
{
	struct fault why;

	if (r->view == NULL && (r->view = backend_view(r->backend, &why)) == NULL)
		(void)receiver_refuse(r, NO_FAILED, "%s", why.what);
	return r->view;
}

/* ---- the connection ---- */

static void settle_connection(struct receiver *r)
{
	if (r->client != NULL) {
		conn_consume(r->client->conn, r->input.n - cursor_left(&r->unread));
		if (r->output.n > 0)
			conn_write(r->client->conn, buffer_bytes(&r->output));
	}
	buffer_clear(&r->input);
	buffer_fini(&r->output);
	r->unread = cursor_of(BYTES_LIT(""));
}

bool receiver_takes_input(struct receiver *r)
{
	if (r == NULL || r->running == NULL)
		return false;
	if (r->wants_input && (r->client == NULL || conn_input(r->client->conn).n > 0)) {
		if (r->client != NULL) {
			buffer_add(&r->input, conn_input(r->client->conn));
			r->unread = cursor_of(buffer_bytes(&r->input));
		}
		r->wants_input = false;
		completion_signal(&r->has_input);
	}
	return true;
}

static void ask_for_input(void *arg)
{
	struct receiver *r = arg;

	settle_connection(r);
	r->wants_input = true;
	(void)receiver_takes_input(r);
}

enum csync_event receiver_read(struct receiver *r)
{
	if (r->replay != NULL)
		return r->event = dump_replay_next(r);
	while ((r->event = csync_read(&r->reader, &r->unread)) == CSYNC_MORE || r->event == CSYNC_GO_AHEAD) {
		if (r->event == CSYNC_GO_AHEAD)
			buffer_add_str(&r->output, "+ go ahead\r\n");
		store_view_close(&r->view);
		loop_wait(r->loop, ask_for_input, r, &r->has_input);
		if (r->input.n == 0)
			r->reader.problem = "the connection has ended";
	}
	if (r->event == CSYNC_BAD) {
		r->is_over = true;
		(void)receiver_refuse(r, "IMAP_PROTOCOL_ERROR", "at byte %llu: %s",
		                      (unsigned long long)r->reader.offset, r->reader.problem);
	}
	return r->event;
}

/* ---- the writer and the directory ---- */

/* A deleted mailbox whose time is over can be purged as soon as it has its name, and then needs no attributes. */
static bool was_purged_meanwhile(const struct intent *in, enum store_result result)
{
	return result == STORE_NO_MAILBOX && in->op == INTENT_ATTRIBUTE &&
	       names_is_deleted(in->attribute.name, NULL, NULL);
}

bool receiver_submit(struct receiver *r, size_t partition, struct intent *in, struct bytes name,
                     struct intent_answer *answer_r)
{
	struct arena a = { 0 };
	struct intent_answer answer;

	/* Nothing is decided on a look-up that has failed. */
	if (r->code != NULL)
		return false;
	in->needs_in_sync = true; /* the sender may remove its copy, and salvage leaves standby copies out */
	store_view_close(&r->view);
	answer = blocking_commit(r->backend, r->loop, partition, in, &a);
	if (answer.result == STORE_CONFLICT)
		(void)receiver_refuse(r, NO_CONFLICT, "%.*s: %.*s", BYTES_FMT(name), BYTES_FMT(answer.taken_by));
	else if (answer.result != STORE_OK && !was_purged_meanwhile(in, answer.result))
		(void)receiver_refuse(r, NO_FAILED, "%.*s cannot be stored: %s", BYTES_FMT(name),
		                      store_result_name(answer.result));
	if (answer_r != NULL)
		*answer_r = answer;
	arena_fini(&a);
	return r->code == NULL;
}

bool receiver_import(struct receiver *r, const struct copy *c, struct intent_import *in, struct intent_answer *answer_r)
{
	const size_t partition = c->id != 0 ? partition_of(c->id) : store_set_find(r->backend->stores, in->partition);

	in->name = c->stored;
	in->exists = c->exists;
	return receiver_submit(r, partition, &(struct intent){ .op = INTENT_IMPORT, .import = in }, c->name, answer_r);
}

static bool wait_for_directory(struct receiver *r, struct member_directory_request *q, struct bytes *server_r)
{
	struct found_record found;

	store_view_close(&r->view);
	found = blocking_call_directory(r->backend, r->loop, q, &r->arena);
	if (server_r != NULL)
		*server_r = found.server;
	return q->outcome == MUPDATE_OUTCOME_OK ||
	       receiver_refuse(r, NO_FAILED, "%.*s: the directory: %s", BYTES_FMT(q->name),
	                       q->outcome == MUPDATE_OUTCOME_LOST ? "it cannot be reached" : q->text);
}

bool receiver_tell(struct receiver *r, enum member_directory_verb verb, const struct copy *c)
{
	struct member_directory_request q = {
		.verb = verb, .name = c->name, .acl = c->acl, .partition = partition_of(c->id)
	};

	return wait_for_directory(r, &q, NULL);
}

bool receiver_deactivate_at(struct receiver *r, struct bytes name, struct bytes server)
{
	struct member_directory_request q = { .verb = MEMBER_DEACTIVATE, .name = name, .options = server };

	return wait_for_directory(r, &q, NULL);
}

bool receiver_locate_server(struct receiver *r, struct bytes name, enum elsewhere *where_r, struct bytes *server_r)
{
	struct member_directory_request q = { .verb = MEMBER_FIND, .name = name };
	const bool ok = wait_for_directory(r, &q, server_r);

	*where_r = q.is_found ? ACTIVE_ELSEWHERE : q.is_reserved ? RESERVED_ELSEWHERE : NOT_ELSEWHERE;
	return ok;
}

bool receiver_locate(struct receiver *r, struct bytes name, enum elsewhere *where_r)
{
	return receiver_locate_server(r, name, where_r, NULL);
}

/* ---- life ---- */

struct receiver *receiver_new(struct client *c, bool is_tagged, receiver_done_fn *done)
{
	struct receiver *r = must_alloc(sizeof(*r));

	*r = (struct receiver){ .backend = backend_of(c->shard),
		                .loop = c->shard->loop,
		                .is_tagged = is_tagged,
		                .client = c,
		                .done = done };
	r->reader.max_bytes = RECEIVER_LINE_MAX;
	r->unread = cursor_of(BYTES_LIT(""));
	r->writer = (struct csync_writer){ .out = &r->output, .is_server = true };
	r->names = names_of(backend_of(c->shard)->cfg, BYTES_NONE, true);
	spool_init(&r->spool, backend_of(c->shard)->own.at[0].dir);
	return r;
}

void receiver_free(struct receiver **rp)
{
	struct receiver *r = *rp;

	if (r == NULL)
		return;
	*rp = NULL;
	r->client = NULL;
	if (receiver_takes_input(r))
		return;
	hold_release(r);
	dumps_clear(r);
	spool_clear(&r->spool);
	buffer_fini(&r->input);
	buffer_fini(&r->doubted);
	buffer_fini(&r->xfer.root);
	buffer_fini(&r->xfer.source);
	free(r);
}

static void end_receiving(void *arg)
{
	struct receiver *r = arg;

	timer_free(&r->running);
	settle_connection(r);
	if (r->client != NULL)
		r->done(r->client, r->is_over);
	else
		receiver_free(&r);
}

static void join_receiver(void *arg)
{
	(void)pthread_join(((struct receiver *)arg)->thread, NULL);
	end_receiving(arg);
}

static void *run_receiver(void *arg)
{
	struct receiver *r = arg;

	receive_command(r);
	store_view_close(&r->view);
	csync_reader_fini(&r->reader);
	arena_fini(&r->arena);
	loop_post(r->loop, join_receiver, r);
	return NULL;
}

static void keep_receiving(void *arg)
{
	(void)arg;
}

void receiver_begin(struct receiver *r)
{
	r->running = timer_new(r->loop, keep_receiving, r);
	timer_start(r->running, UINT32_MAX, UINT32_MAX);
	if (thread_start(&r->thread, "receiver", run_receiver, r, NULL))
		return;
	buffer_add_str(&r->output, "* BYE too many senders at once\r\n");
	r->is_over = true;
	loop_post(r->loop, end_receiving, r);
}

bool receiver_has_dumps(const struct receiver *r)
{
	return r != NULL && r->dumps.n > 0;
}

bool receiver_leave(struct receiver *r)
{
	if (r == NULL || r->held.n == 0)
		return false;
	r->is_leaving = true;
	receiver_begin(r);
	return true;
}
