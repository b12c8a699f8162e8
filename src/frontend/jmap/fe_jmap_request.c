/* fe_jmap_request.c - runs the calls of a request one after the other, each in a new turn of the loop.
 *
 * Between calls, advance_request() does all parsing of JSON. For a large request it runs on the pool. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_jmap.h"
#include "jmap_request.h"
#include "pool.h"

struct fe_jmap_request {
	struct fe_caller user;
	fe_jmap_done_fn *fn;
	void *arg;
	bool is_admitted;
	unsigned status;
	struct buffer body; /* the problem, or the Response */

	struct buffer text; /* until it is parsed */
	bool is_parsed, has_call;
	struct jmap_request request;

	struct pool_job *job; /* has the fields from STATUS to REQUEST to itself */
	bool is_cancelled;    /* during JOB */
	struct inflight_share share;
	struct fe_call_accounts accounts;
	bool has_refreshed; /* ACCOUNTS */

	struct fe_pause pause;
	struct fe_call_lookup *lookup;
	struct fe_call_sender *sender;
	struct fe_jmap_invocation invocation;
};

static struct fe_jmap_request *request_of_invocation(struct fe_jmap_invocation *i)
{
	return LIST_OBJECT(i, struct fe_jmap_request, invocation);
}

void fe_jmap_run_cancel(struct fe_jmap_request **request)
{
	struct fe_jmap_request *r = *request;

	if (r == NULL)
		return;
	*request = NULL;
	if (r->job != NULL) {
		r->is_cancelled = true;
		pool_cancel(r->job);
		return;
	}
	if (r->invocation.cancel != NULL)
		r->invocation.cancel(r->invocation.cancel_arg);
	fe_call_send_cancel(&r->sender);
	fe_call_lookup_cancel(&r->lookup);
	fe_pause_cancel(&r->pause);
	if (r->is_admitted)
		fe_call_dismiss(&r->user, FE_CALL_REQUEST);
	(void)fe_call_charge(&r->user, &r->share, 0);
	fe_call_accounts_fini(&r->accounts);
	jmap_request_fini(&r->request);
	buffer_fini(&r->text);
	buffer_fini(&r->body);
	free(r);
}

/* The request is freed first, so that the callback can start another one in its place. */
static void complete_jmap_request(struct fe_jmap_request *r)
{
	fe_jmap_done_fn *fn = r->fn;
	void *arg = r->arg;
	const unsigned status = r->status;
	struct buffer body = r->body;

	r->body = (struct buffer){ 0 };
	fe_jmap_run_cancel(&r);
	fn(arg, status, &body);
	buffer_fini(&body);
}

static void set_unavailable(struct fe_jmap_request *r, const char *detail)
{
	json_t *problem = json_pack("{s:s,s:i,s:s}", "type", "about:blank", "status", 503, "detail", detail);

	r->status = 503;
	jmap_json_write(&r->body, problem);
	json_decref(problem);
}

/* ---- for methods ---- */

void fe_jmap_respond(struct fe_jmap_invocation *i, const char *name, json_t *arguments)
{
	struct buffer text = { 0 };

	jmap_json_write(&text, arguments);
	json_decref(arguments);
	jmap_request_add(&request_of_invocation(i)->request, name != NULL ? name : i->method, &text);
}

void fe_jmap_pass_on(struct fe_jmap_invocation *i, struct call_response *response)
{
	jmap_request_add(&request_of_invocation(i)->request, response->name, &response->arguments);
}

void fe_jmap_fail(struct fe_jmap_invocation *i, const char *type, const char *format, ...)
{
	struct buffer description = { 0 };
	va_list ap;

	va_start(ap, format);
	buffer_vaddf(&description, format, ap);
	va_end(ap);
	buffer_add_u8(&description, '\0');
	jmap_request_fail(&request_of_invocation(i)->request, type, (const char *)description.p);
	buffer_fini(&description);
}

void fe_jmap_finish(struct fe_jmap_invocation *i)
{
	i->cancel = NULL;
	fe_pause_for(&request_of_invocation(i)->pause, 0);
}

/* ---- calls ---- */

static void pass_reply_on(void *arg, struct call_reply *reply)
{
	struct fe_jmap_request *r = arg;

	r->sender = NULL;
	for (size_t i = 0; i < reply->count; i++)
		fe_jmap_pass_on(&r->invocation, &reply->responses[i]);
	fe_jmap_finish(&r->invocation);
}

void fe_jmap_forward(struct fe_jmap_invocation *i)
{
	struct fe_jmap_request *r = request_of_invocation(i);
	const struct fe_call call = { .account_id = i->account->id,
		                      .method = i->method,
		                      .arguments = i->arguments,
		                      .using = i->using,
		                      .created_ids = i->created_ids,
		                      .changes = r->request.method->changes,
		                      .accounts = i->accounts };

	r->sender = fe_call_send(i->user, &call, pass_reply_on, r);
}

static void run_current_call(struct fe_jmap_request *r);

static void adopt_accounts(struct fe_jmap_request *r, struct fe_call_accounts *accounts)
{
	fe_call_accounts_fini(&r->accounts);
	r->accounts = *accounts;
	*accounts = (struct fe_call_accounts){ 0 };
}

static void run_call_with_fresh_accounts(void *arg, struct fe_call_accounts *accounts)
{
	struct fe_jmap_request *r = arg;

	r->lookup = NULL;
	r->has_refreshed = true;
	if (accounts != NULL)
		adopt_accounts(r, accounts);
	run_current_call(r);
}

static bool has_data_for(const struct fe_call_account *a, const struct jmap_method *method)
{
	if (strcmp(method->capability, JMAP_URN "contacts") == 0)
		return a->has_contacts;
	return a->has_mail || bytes_starts(bytes_of(method->name), BYTES_LIT("Blob/"));
}

/* Whether the call would be refused because of an account that a newer list may have. */
static bool lacks_an_account(const struct fe_jmap_invocation *i, const struct jmap_method *method)
{
	const json_t *from = json_object_get(i->arguments, "fromAccountId");

	return i->account == NULL || !has_data_for(i->account, method) ||
	       (json_is_string(from) && fe_call_account_of(i->accounts, jmap_bytes(from)) == NULL);
}

static void run_current_call(struct fe_jmap_request *r)
{
	const struct jmap_request *q = &r->request;
	const struct bytes id = q->method->lacks_account ? bytes_of(r->user.id)
	                                                 : json_get_bytes(q->arguments, "accountId");
	fe_jmap_method_fn *own = fe_jmap_own_method(q->method->name);
	struct fe_jmap_invocation *i = &r->invocation;

	*i = (struct fe_jmap_invocation){ .user = &r->user,
		                          .accounts = &r->accounts,
		                          .account = fe_call_account_of(&r->accounts, id),
		                          .method = q->method->name,
		                          .arguments = q->arguments,
		                          .using = q->using,
		                          .created_ids = q->created_ids };
	if (!r->has_refreshed && lacks_an_account(i, q->method)) {
		r->lookup = fe_call_look_up(&r->user, true, run_call_with_fresh_accounts, r);
	} else if (!r->accounts.is_certain && lacks_an_account(i, q->method)) {
		fe_jmap_fail(i, "serverUnavailable", FE_CALL_LIST_UNCERTAIN);
		fe_jmap_finish(i);
	} else if (i->account == NULL) {
		/* RFC 9007 has its own error for this. */
		fe_jmap_fail(i,
		             strcmp(q->method->capability, JMAP_URN "mdn") == 0 ? "invalidArguments"
		                                                                : "accountNotFound",
		             "there is no such account, or it is not shared with this user");
		fe_jmap_finish(i);
	} else if (!has_data_for(i->account, q->method)) {
		fe_jmap_fail(i, "accountNotSupportedByMethod", "the account does not have the capability %s",
		             q->method->capability);
		fe_jmap_finish(i);
	} else if (!fe_call_charge(&r->user, &r->share, q->own_bytes + q->result_bytes)) {
		fe_jmap_fail(i, "serverUnavailable", "%s", r->share.refusal);
		fe_jmap_finish(i);
	} else {
		(own != NULL ? own : fe_jmap_forward)(i);
	}
}

static void advance_request(void *arg)
{
	struct fe_jmap_request *r = arg;

	if (!r->is_parsed && !jmap_request_parse(&r->request, buffer_bytes(&r->text), &r->body))
		r->status = 400;
	r->is_parsed = true;
	buffer_fini(&r->text);
	r->has_call = r->status == 200 && jmap_request_next(&r->request);
}

static void on_request_advanced(void *arg)
{
	struct fe_jmap_request *r = arg;
	char state[FE_JMAP_STATE_SIZE];

	r->job = NULL;
	if (r->is_cancelled) {
		fe_jmap_run_cancel(&r);
		return;
	}
	if (r->has_call) {
		atomic_fetch_add(&r->user.shard->fe->calls->jmap_calls, 1);
		run_current_call(r);
		return;
	}
	if (r->status == 200) {
		fe_jmap_session_state(&r->user, &r->accounts, state);
		jmap_request_write(&r->request, state, &r->body);
	}
	complete_jmap_request(r);
}

static void run_next_call(void *arg)
{
	struct fe_jmap_request *r = arg;

	if (r->status != 200) {
		complete_jmap_request(r);
	} else if (r->text.n + r->request.own_bytes + r->request.result_bytes > FE_JMAP_MAX_BYTES_ON_LOOP) {
		r->job = pool_run(r->user.shard->loop, POOL_COMMAND, bytes_of(r->user.name), advance_request,
		                  on_request_advanced, r);
	} else {
		advance_request(r);
		on_request_advanced(r);
	}
}

static void run_first_call(void *arg, struct fe_call_accounts *accounts)
{
	struct fe_jmap_request *r = arg;

	r->lookup = NULL;
	if (accounts != NULL)
		adopt_accounts(r, accounts);
	else
		set_unavailable(r, "The user's accounts cannot be read now.");
	run_next_call(r);
}

struct fe_jmap_request *fe_jmap_run(const struct fe_caller *user, struct bytes text, fe_jmap_done_fn *fn, void *arg)
{
	struct fe_jmap_request *r = must_alloc(sizeof(*r));

	*r = (struct fe_jmap_request){ .user = *user,
		                       .fn = fn,
		                       .arg = arg,
		                       .status = 200,
		                       .pause = { .fe = user->shard->fe, .fn = run_next_call, .arg = r } };
	atomic_fetch_add(&user->shard->fe->calls->requests[HTTP_JMAP], 1);
	r->is_admitted = fe_call_admit(user, FE_CALL_REQUEST, &r->body);
	if (r->is_admitted) {
		buffer_add(&r->text, text);
		r->lookup = fe_call_look_up(user, false, run_first_call, r);
	} else {
		r->status = 429;
		fe_pause_for(&r->pause, 0);
	}
	return r;
}
