/* site_call.c - takes a change to the registry's thread and back, until it is committed or refused. */
#include "site_call.h"

#include "mailbox_op.h"
#include "registry.h"

#define SITE_RETRY_MS 25
#define SITE_PATIENCE_MS 3000

static void start_update(void *arg);

static bool decide_update(void *arg, struct registry_txn *t, struct fault *why)
{
	struct site_call *c = arg;

	c->error.code = MAIL_OK;
	c->has_more = false;
	return c->decide(c, t) || fault_set(why, FAULT_CLIENT, "%s", c->error.why.what);
}

static void continue_call(void *arg)
{
	struct site_call *c = arg;
	struct loop *loop = c->call.loop;
	const bool is_repeated = c->error.code == MAIL_UNAVAILABLE && loop_now_ms(loop) < c->deadline_ms &&
	                         mail_call_is_wanted(&c->call);

	timer_stop(c->patience);
	if (is_repeated) {
		timer_start(c->retry, SITE_RETRY_MS, 0);
	} else if (c->error.code == MAIL_OK && c->has_more) {
		start_update(c);
	} else {
		timer_free(&c->retry);
		timer_free(&c->patience);
		c->call.result.error = c->error;
		mail_call_end(&c->call);
		loop_release(loop);
	}
}

static void update_ended(void *arg, const struct fault *why)
{
	struct site_call *c = arg;

	if (why != NULL && c->error.code == MAIL_OK && why->kind == FAULT_TRANSIENT)
		(void)mail_unavailable(&c->error, CAUSE_DIRECTORY,
		                       "the directory has not confirmed the change: try again later");
	else if (why != NULL && c->error.code == MAIL_OK)
		(void)mail_fail_with(&c->error, why);
	loop_post(c->call.loop, continue_call, c);
}

static void start_update(void *arg)
{
	struct site_call *c = arg;

	c->error.code = MAIL_OK;
	timer_start(c->patience, DIRECTORY_PATIENCE_MS, 0);
	registry_update(decide_update, update_ended, c);
}

static void update_is_late(void *arg)
{
	struct site_call *c = arg;

	(void)mail_unavailable(&c->call.result.error, CAUSE_DIRECTORY, DIRECTORY_LATE_TEXT);
	mail_call_abandon(&c->call);
}

void site_call_run(struct site_call *c, site_call_fn *decide)
{
	account_new_id(c->id);
	c->decide = decide;
	c->retry = timer_new(c->call.loop, start_update, c);
	c->patience = timer_new(c->call.loop, update_is_late, c);
	c->deadline_ms = loop_now_ms(c->call.loop) + SITE_PATIENCE_MS;
	loop_hold(c->call.loop);
	start_update(c);
}
