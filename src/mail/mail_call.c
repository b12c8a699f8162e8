/* mail_call.c - a client has a list of its calls, so that it can detach them when it leaves. */
#include "mail_call.h"

#include <stdlib.h>

#include "alloc.h"
#include "crash.h"

struct mail_result mail_result_of(const struct submission *sub)
{
	struct mail_result r = { .intent = &sub->intent, .answer = &sub->request.answer };

	(void)mail_request_succeeded(&sub->request, &r.error);
	return r;
}

static void report_submission(struct client *c, struct submission *sub)
{
	const struct mail_result r = mail_result_of(sub);

	sub->done(c, &r);
}

void mail_submit(const struct mail_user *u, struct submission *sub, mail_done_fn *done)
{
	sub->done = done;
	client_submit(u->client, sub, report_submission);
}

void mail_refuse(const struct mail_user *u, const struct mail_error *e, mail_done_fn *done)
{
	struct mail_call *call = mail_call_new(sizeof(*call), u, done);

	call->result.error = *e;
	mail_call_end(call);
}

void *mail_call_new(size_t size, const struct mail_user *u, mail_done_fn *done)
{
	struct mail_call *call = must_calloc(1, size);

	call->user = *u;
	call->user.names.user = arena_copy(&call->arena, u->names.user);
	call->loop = u->client->shard->loop;
	call->done = done;
	list_push(&u->client->calls, &call->in_client);
	u->client->waiting++;
	return call;
}

static void detach_call(struct mail_call *call)
{
	call->is_resent = client_will_resend(call->user.client);
	client_end_wait(call->user.client);
	call->user.client = NULL;
	list_remove(&call->in_client);
}

void mail_call_detach_all(struct client *c)
{
	while (!list_is_empty(&c->calls))
		detach_call(LIST_OBJECT(c->calls.next, struct mail_call, in_client));
}

void mail_call_drop(struct mail_call *call)
{
	if (call->user.client != NULL)
		detach_call(call);
	arena_fini(&call->arena);
	free(call);
}

static void deliver_result(void *arg)
{
	struct mail_call *call = arg;
	struct client *c = call->user.client;

	if (c != NULL) {
		struct crash_scope scope;

		crash_enter_client(&scope, c);
		detach_call(call);
		call->done(c, &call->result);
		crash_leave(&scope);
	}
	mail_call_drop(call);
}

void mail_call_end(struct mail_call *call)
{
	loop_post(call->loop, deliver_result, call);
}

void mail_call_abandon(struct mail_call *call)
{
	if (call->user.client == NULL)
		return;
	mail_refuse(&call->user, &call->result.error, call->done);
	detach_call(call);
}

bool mail_call_is_wanted(struct mail_call *call)
{
	return (call->user.client != NULL && !call->user.client->is_closing) ||
	       mail_fail(&call->result.error, MAIL_ABORTED, "the session has ended");
}

struct store_view *mail_call_view(struct mail_call *call)
{
	struct fault why;
	struct store_view *v = mail_view(&call->user, &why);

	if (v == NULL)
		(void)mail_fail_with(&call->result.error, &why);
	return v;
}
