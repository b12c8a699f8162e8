/* quota_setter.c - gives this server's accounts the quotas that have changed in LDAP or SQL (source_account.h). An
 * account's `quota_due` is cleared after the journal has the quota, so the next master repeats what a failover has
 * interrupted. */
#include "background.h"
#include "domain.h"
#include "new_accounts.h"
#include "registry.h"

struct due_quota {
	struct backend *backend;
	char id[ACCOUNT_ID_LENGTH + 1];
	uint64_t source_kb;
	struct arena arena;
	struct intent intent;
};

static struct new_accounts *due_quotas;

extern struct background_job quota_setter;

/* If the source's quota has changed again, the account is in the set again. */
static bool clear_quota_due(void *arg, struct registry_txn *t, struct fault *why)
{
	struct due_quota *s = arg;
	struct account a;

	(void)why;
	if (new_accounts_find(due_quotas, t, bytes_of(s->id), &a) &&
	    json_get_number(a.record, "source_quota_kb") == s->source_kb)
		registry_set_flag(account_edit(t, &a), "quota_due", false);
	return true;
}

/* The root's other limits are kept. False: it cannot be read. */
static bool prepare_quota(struct due_quota *s, struct registry_txn *t, const struct account *a)
{
	const struct config *config = s->backend->cfg;
	const struct names names = names_of(config, BYTES_NONE, true);
	struct intent_set_quota *set = &s->intent.set_quota;
	uint64_t kb = json_get_number(a->record, "source_quota_kb");
	struct quota old;
	struct fault why;
	struct store_view *v = backend_view(s->backend, &why);
	enum store_result result;

	s->source_kb = kb;
	if (kb == 0)
		kb = json_get_number(domain_find(t, domain_of_user(config, bytes_of(a->name))), "user_quota_kb");
	if (kb == 0)
		kb = config_number(config, "autocreate_quota");
	s->intent = (struct intent){ .op = INTENT_SET_QUOTA };
	set->name = names_inbox_in(&s->arena, &names, bytes_of(a->name));
	result = v == NULL ? STORE_FAILED : store_view_quota(v, set->name, &old, &why);
	if (result == STORE_OK)
		set->limits = old.limits;
	set->limits.is_limited[QUOTA_STORAGE] = kb > 0;
	set->limits.limit[QUOTA_STORAGE] = kb;
	store_view_close(&v);
	return result == STORE_OK || result == STORE_NO_MAILBOX;
}

static bool set_due_quota(struct task *t, struct due_quota *s)
{
	struct registry_txn *txn = registry_read();
	struct account a;
	const bool is_due = new_accounts_find(due_quotas, txn, bytes_of(s->id), &a);
	bool ok = is_due && prepare_quota(s, txn, &a);

	registry_end(&txn);
	ok = ok && task_commit(t, PARTITION_NONE, s->intent).result == STORE_OK &&
	     task_update_registry(t, clear_quota_due, s);
	arena_fini(&s->arena);
	return ok || !is_due;
}

static bool set_due_quotas(struct task *t)
{
	struct due_quota s = { .backend = t->backend };

	while (new_accounts_take(due_quotas, s.id)) {
		if (!registry_can_update() || !set_due_quota(t, &s)) {
			new_accounts_put_back(due_quotas, bytes_of(s.id));
			return false;
		}
	}
	return true;
}

static void watch_due_quotas(struct backend *b)
{
	due_quotas = new_accounts_watch_quotas(b->server, background_wake_now, &quota_setter);
}

struct background_job quota_setter = {
	.name = "quota-setter",
	.init = watch_due_quotas,
	.run = set_due_quotas,
	.on_new_term = true,
};
