/* fe_dav_calls.c - the calls of one request to the masters of its collections. */
#include <string.h>

#include "account.h"
#include "account_history.h"
#include "arena_grow.h"
#include "fe_dav_request.h"
#include "http_message.h"

#define DAV_MAX_CONCURRENT_CALLS 6

/* Empty for a tree without an account. */
static const char *account_id_of_tree(struct fe_dav_request *r, struct bytes mailbox)
{
	struct registry_txn *t;
	struct account account;
	const char *id = "";

	if (names_is_owner(&r->names, mailbox, r->names.user))
		return r->user.id;
	t = registry_read();
	if (history_holder(t, r->fe->config, mailbox, &account))
		id = arena_str(&r->arena, bytes_of(account.id));
	registry_end(&t);
	return id;
}

struct fe_dav_call *fe_dav_add_call(struct fe_dav_request *r, struct bytes mailbox, const char *method,
                                    json_t *arguments)
{
	r->calls = arena_grow(&r->arena, r->calls, r->call_count, &r->call_cap, sizeof(*r->calls));
	r->calls[r->call_count] = (struct fe_dav_call){
		.call = { .method = method, .arguments = fe_dav_keep(r, arguments), .mailbox = mailbox },
		.request = r,
	};
	return &r->calls[r->call_count++];
}

struct fe_dav_call *fe_dav_add_request(struct fe_dav_request *r, const struct dav_head *head)
{
	struct fe_dav_call *c = fe_dav_add_call(r, head->target.mailbox, DAV_CALL, dav_head_write(head));

	c->call.data = r->body;
	c->call.changes = !bytes_has_word(BYTES_LIT("GET HEAD PROPFIND REPORT"), bytes_of(head->method));
	c->is_essential = true;
	return c;
}

void fe_dav_free_calls(struct fe_dav_request *r)
{
	for (size_t i = 0; i < r->call_count; i++) {
		fe_call_send_cancel(&r->calls[i].sender);
		buffer_fini(&r->calls[i].data);
	}
	(void)fe_call_charge(&r->user, &r->share, 0);
}

/* ---- sending ---- */

static void fail_dav_call(struct fe_dav_call *c, unsigned status, const char *why)
{
	c->failure = status;
	c->why = why;
	buffer_fini(&c->data);
}

static void read_method_error(struct fe_dav_call *c)
{
	const struct bytes type = json_get_bytes(c->result, "type");
	const struct bytes description = json_get_bytes(c->result, "description");

	if (bytes_equal_str(type, "unknownMethod"))
		fail_dav_call(c, 503, "The collection's server runs a release without DAV, and must be upgraded.");
	else
		fail_dav_call(c, fe_call_status_of_error(type),
		              arena_str(&c->request->arena, description.n > 0 ? description : type));
}

/* A single response is handed to the connection immediately, which counts it. */
static void charge_dav_reply(struct fe_dav_request *r, struct fe_dav_call *c, size_t bytes)
{
	if (r->call_count == 1)
		return;
	if (!c->is_essential && r->reply_bytes + bytes > DAV_MAX_RESPONSE_BYTES)
		fail_dav_call(c, 507, "The response would be too large.");
	else if (!fe_call_charge(&r->user, &r->share, r->reply_bytes + bytes))
		fail_dav_call(c, 503, r->share.refusal);
	else
		r->reply_bytes += bytes;
}

static void start_dav_calls(struct fe_dav_request *r);

static void receive_dav_reply(void *arg, struct call_reply *reply)
{
	struct call_response *last = &reply->responses[reply->count - 1];
	struct fe_dav_call *c = arg;
	struct fe_dav_request *r = c->request;

	c->sender = NULL;
	r->running_calls--;
	c->data = reply->data;
	reply->data = (struct buffer){ 0 };
	charge_dav_reply(r, c, last->arguments.n + c->data.n);
	if (c->failure == 0 && c->wants_text && !call_is_error(last)) {
		buffer_fini(&c->data);
		c->data = last->arguments;
		last->arguments = (struct buffer){ 0 };
	} else if (c->failure == 0) {
		c->result = fe_dav_keep(r, call_response_parse(last));
		if (call_is_error(last))
			read_method_error(c);
	}
	if (c->is_essential && c->failure >= 500)
		r->calls_deadline_ms = 0;
	start_dav_calls(r);
}

static void start_dav_calls(struct fe_dav_request *r)
{
	while (r->started_calls < r->call_count && r->running_calls < DAV_MAX_CONCURRENT_CALLS) {
		struct fe_dav_call *c = &r->calls[r->started_calls++];

		if (loop_now_ms(r->user.shard->loop) >= r->calls_deadline_ms) {
			fail_dav_call(c, 503, "A server has not answered in time.");
			continue;
		}
		c->call.account_id = account_id_of_tree(r, c->call.mailbox);
		c->sender = fe_call_send(&r->user, &c->call, receive_dav_reply, c);
		r->running_calls++;
	}
	if (r->running_calls == 0)
		r->stage(r);
}

void fe_dav_send_calls(struct fe_dav_request *r, fe_dav_stage *next)
{
	r->stage = next;
	r->calls_deadline_ms = loop_now_ms(r->user.shard->loop) + FRONTEND_PATIENCE_MS;
	start_dav_calls(r);
}

/* ---- responses ---- */

unsigned fe_dav_status_of(const struct fe_dav_call *c)
{
	int64_t status;

	if (c->failure != 0)
		return c->failure;
	return jmap_read_int(json_object_get(c->result, "status"), 200, &status) && status < 600 ? (unsigned)status
	                                                                                         : 500;
}

void fe_dav_pass_on_first(struct fe_dav_request *r)
{
	struct fe_dav_call *c = &r->calls[0];
	const char *name;
	json_t *value;

	if (c->failure != 0) {
		fe_dav_refuse(r, c->failure, NULL, c->why);
		return;
	}
	json_object_foreach (json_object_get(c->result, "fields"), name, value) {
		if (http_is_token(bytes_of(name)))
			http_add_field(r->x, name, jmap_bytes(value));
	}
	buffer_fini(&r->out);
	r->out = c->data;
	c->data = (struct buffer){ 0 };
	r->status = fe_dav_status_of(c);
	r->type = NULL;
	fe_dav_finish(r);
}
