/* quota_setter.c - one account at a time, on the first shard's loop. Its `quota_due` is cleared after the journal has
 * the quota, so the next master repeats what a failover has interrupted. */
#include "quota_setter.h"

#include <stdlib.h>

#include "alloc.h"
#include "domain.h"
#include "new_accounts.h"
#include "registry.h"

#define QUOTA_RETRY_MS 1000

struct quota_setter {
	struct backend *backend;
	struct loop *loop;
	struct new_accounts *waiting;
	struct timer *retry; /* NULL before its first use */
	bool is_stopped, is_busy;

	/* Of the account in progress. */
	char id[ACCOUNT_ID_LENGTH + 1];
	uint64_t source_kb;
	struct arena arena;
	struct intent intent;
	struct member_request request;
	bool was_recorded;
};

static void set_next_quota(void *arg);

static void pause_quota_setter(struct quota_setter *s)
{
	if (s->is_stopped)
		return;
	if (s->retry == NULL)
		s->retry = timer_new(s->loop, set_next_quota, s);
	timer_start(s->retry, QUOTA_RETRY_MS, 0);
}

static void end_quota(void *arg)
{
	struct quota_setter *s = arg;

	arena_fini(&s->arena);
	s->is_busy = false;
	if (s->was_recorded) {
		set_next_quota(s);
	} else {
		new_accounts_put_back(s->waiting, bytes_of(s->id));
		pause_quota_setter(s);
	}
}

/* If the source's quota has changed again, the account is in the set again. */
static bool clear_quota_due(void *arg, struct registry_txn *t, struct fault *why)
{
	struct quota_setter *s = arg;
	struct account a;

	(void)why;
	if (new_accounts_find(s->waiting, t, bytes_of(s->id), &a) &&
	    registry_number(a.record, "source_quota_kb") == s->source_kb)
		registry_set_flag(account_edit(t, &a), "quota_due", false);
	return true;
}

static void on_quota_recorded(void *arg, const struct fault *why)
{
	struct quota_setter *s = arg;

	s->was_recorded = why == NULL;
	loop_post(s->loop, end_quota, s);
}

static void on_quota_set(void *arg)
{
	struct quota_setter *s = arg;

	if (s->request.answer.result == STORE_OK && !s->is_stopped)
		registry_update(clear_quota_due, on_quota_recorded, s);
	else
		end_quota(s);
}

/* The root's other limits are kept. False: it cannot be read. */
static bool prepare_quota(struct quota_setter *s, struct registry_txn *t, const struct account *a)
{
	const struct config *config = s->backend->cfg;
	const struct names names = names_of(config, BYTES_NONE, true);
	struct intent_set_quota *set = &s->intent.set_quota;
	uint64_t kb = registry_number(a->record, "source_quota_kb");
	struct buffer inbox = { 0 };
	struct quota old;
	struct fault why;
	struct store_view *v = backend_view(s->backend, &why);
	enum store_result result;

	s->source_kb = kb;
	if (kb == 0)
		kb = registry_number(domain_find(t, domain_of_user(config, bytes_of(a->name))), "user_quota_kb");
	if (kb == 0)
		kb = config_number(config, "autocreate_quota");
	names_inbox(&names, bytes_of(a->name), &inbox);
	s->intent = (struct intent){ .op = INTENT_SET_QUOTA };
	set->name = arena_copy(&s->arena, buffer_bytes(&inbox));
	result = v == NULL ? STORE_FAILED : store_view_quota(v, set->name, &old, &why);
	if (result == STORE_OK)
		set->limits = old.limits;
	set->limits.is_limited[QUOTA_STORAGE] = kb > 0;
	set->limits.limit[QUOTA_STORAGE] = kb;
	store_view_close(&v);
	buffer_fini(&inbox);
	return result == STORE_OK || result == STORE_NO_MAILBOX;
}

static void set_next_quota(void *arg)
{
	struct quota_setter *s = arg;
	struct registry_txn *t;
	struct account a;
	bool is_prepared;

	if (s->is_stopped || s->is_busy || !new_accounts_are_waiting(s->waiting))
		return;
	if (!backend_may_serve(s->backend) || !registry_can_update()) {
		pause_quota_setter(s);
		return;
	}
	t = registry_read();
	while (!s->is_busy && new_accounts_take(s->waiting, s->id))
		s->is_busy = new_accounts_find(s->waiting, t, bytes_of(s->id), &a);
	is_prepared = s->is_busy && prepare_quota(s, t, &a);
	registry_end(&t);
	s->was_recorded = false;
	s->request =
		(struct member_request){ .intent = &s->intent, .arena = &s->arena, .done = on_quota_set, .arg = s };
	if (is_prepared)
		backend_submit(s->backend, &s->request);
	else if (s->is_busy)
		end_quota(s);
}

static void wake_quota_setter(void *arg)
{
	struct quota_setter *s = arg;

	loop_post(s->loop, set_next_quota, s);
}

struct quota_setter *quota_setter_new(struct backend *b)
{
	struct quota_setter *s = must_calloc(1, sizeof(*s));

	s->backend = b;
	s->loop = b->shards[0].loop;
	s->waiting = new_accounts_watch_quotas(b->server, wake_quota_setter, s);
	return s;
}

static void stop_setting_quotas(void *arg)
{
	struct quota_setter *s = arg;

	s->is_stopped = true;
	timer_free(&s->retry);
}

void quota_setter_stop(struct quota_setter *s)
{
	if (s != NULL)
		loop_post(s->loop, stop_setting_quotas, s);
}

void quota_setter_free(struct quota_setter **sp)
{
	struct quota_setter *s = *sp;

	if (s == NULL)
		return;
	*sp = NULL;
	new_accounts_free(&s->waiting);
	arena_fini(&s->arena);
	free(s);
}
