/* dir_purges.c - continues the purges that the registry lists, one update at a time. */
#include <stdlib.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "purge_steps.h"

struct purge_update {
	struct dir_accounts *accounts;
	char *id;
};

static bool find_first_purge(void *arg, struct bytes id, struct bytes record)
{
	struct purge_update *u = arg;

	u->id = bytes_to_str(id);
	return false;
}

static bool decide_purge(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct purge_update *u = arg;

	purge_continue(t, u->accounts->dir->config, bytes_of(u->id));
	return true;
}

static void end_purge_update(void *arg, const struct fault *why)
{
	struct purge_update *u = arg;

	u->accounts->purges.retry_ms = loop_now_ms(u->accounts->dir->loop) + (why != NULL ? ACCOUNTS_RETRY_MS : 0);
	u->accounts->purges.is_due = true;
	free(u->id);
	free(u);
}

void purges_work(struct dir_accounts *a)
{
	struct purge_update found = { .accounts = a }, *u;
	struct registry_txn *t;

	if (!a->purges.is_due)
		return;
	if (loop_now_ms(a->dir->loop) < a->purges.retry_ms) {
		accounts_wake(a, ACCOUNTS_RETRY_MS);
		return;
	}
	t = registry_read();
	registry_list_raw(t, PURGE_RECORDS, BYTES_NONE, BYTES_NONE, find_first_purge, &found);
	registry_end(&t);
	a->purges.is_due = false;
	if (found.id == NULL)
		return;
	u = must_alloc(sizeof(*u));
	*u = found;
	a->purges.retry_ms = UINT64_MAX;
	accounts_update(a, decide_purge, end_purge_update, u);
}
