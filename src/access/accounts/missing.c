/* missing.c - the marks of missing accounts. */
#include "missing.h"

#include "registry.h"

bool account_expects_inbox(const struct config *config, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool expects = user.n > 0 && account_by_name(t, config, user, &a) && a.state != ACCOUNT_EMPTY;

	registry_end(&t);
	return expects;
}

bool account_awaits_inbox(const struct config *config, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct account a;
	const bool awaits = account_by_name(t, config, user, &a) && a.state != ACCOUNT_EMPTY &&
	                    !account_is_missing(t, &a);
	const enum certainty answer = registry_certainty(t, REGISTRY_TO_REFUSE, awaits);

	registry_end(&t);
	return answer != CERTAIN_NO;
}

bool account_is_missing(struct registry_txn *t, const struct account *a)
{
	return a->state == ACCOUNT_ACTIVE && registry_get(t, MISSING_RECORDS, bytes_of(a->id)) != NULL;
}

void account_unmark_missing(struct registry_txn *t, const struct account *a)
{
	if (registry_get(t, MISSING_RECORDS, bytes_of(a->id)) != NULL)
		registry_remove(t, MISSING_RECORDS, bytes_of(a->id));
}

struct listing {
	struct registry_txn *t;
	missing_account_fn *fn;
	void *arg;
};

static bool list_account(void *arg, struct bytes id, const json_t *mark)
{
	const struct listing *l = arg;
	const json_t *record = registry_peek(l->t, ACCOUNT_RECORDS, id);
	struct account a;

	account_from_record(registry_copy(l->t, id), record, &a);
	return record == NULL || a.state != ACCOUNT_ACTIVE || l->fn(l->arg, &a, json_get_number(mark, "since"));
}

void accounts_list_missing(struct registry_txn *t, missing_account_fn *fn, void *arg)
{
	struct listing l = { t, fn, arg };

	registry_list(t, MISSING_RECORDS, BYTES_NONE, BYTES_NONE, list_account, &l);
}
