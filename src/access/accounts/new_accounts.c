/* new_accounts.c - every daemon sees every account change, so records are searched as text before they are parsed. */
#include "new_accounts.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "map.h"
#include "registry.h"

struct new_accounts {
	const char *server;
	bool is_for_quotas;
	void (*wake)(void *arg);
	void *arg;
	pthread_mutex_t lock; /* guards the rest */
	struct map ids;
	/* The ids in the order of their arrival, in which neighboring records are written together. An id that is no
	 * longer in IDS is skipped. */
	struct buffer queue;
	size_t taken; /* bytes of QUEUE */
};

static bool is_waiting_account(const struct new_accounts *n, const struct account *a)
{
	return (n->is_for_quotas ? a->state == ACCOUNT_ACTIVE && json_get_flag(a->record, "quota_due")
	                         : a->state == ACCOUNT_NEW) &&
	       bytes_equal_nocase_str(bytes_of(a->server), n->server);
}

bool new_accounts_find(const struct new_accounts *n, struct registry_txn *t, struct bytes id, struct account *account_r)
{
	return account_by_id(t, id, account_r) && is_waiting_account(n, account_r);
}

/* Under the lock. Returns whether ID was in the set. */
static bool remove_id(struct new_accounts *n, struct bytes id)
{
	const bool was_there = map_take(&n->ids, id) != NULL;

	if (n->ids.n == 0) {
		buffer_fini(&n->queue);
		n->taken = 0;
	}
	return was_there;
}

/* Returns whether the set was empty. */
static bool add_id(struct new_accounts *n, struct bytes id)
{
	bool was_empty;

	(void)pthread_mutex_lock(&n->lock);
	was_empty = n->ids.n == 0;
	if (map_put(&n->ids, id, n) == NULL)
		buffer_add(&n->queue, id);
	(void)pthread_mutex_unlock(&n->lock);
	return was_empty;
}

void new_accounts_put_back(struct new_accounts *n, struct bytes id)
{
	(void)add_id(n, id);
}

static void examine_changed_account(struct new_accounts *n, struct registry_txn *t, struct bytes id)
{
	const struct bytes mark = n->is_for_quotas ? BYTES_LIT("\"quota_due\"") : BYTES_LIT("\"new\"");
	struct buffer key = { 0 }, line = { 0 };
	struct account account;

	buffer_add_str(&key, ACCOUNT_RECORDS);
	buffer_add(&key, id);
	(void)registry_export_record(t, buffer_bytes(&key), &line);
	if (bytes_search(buffer_bytes(&line), mark) < line.n && new_accounts_find(n, t, id, &account)) {
		if (add_id(n, id))
			n->wake(n->arg);
	} else {
		(void)pthread_mutex_lock(&n->lock);
		(void)remove_id(n, id);
		(void)pthread_mutex_unlock(&n->lock);
	}
	buffer_fini(&key);
	buffer_fini(&line);
}

static bool examine_tagged_account(void *arg, struct bytes id, const json_t *record)
{
	struct new_accounts *n = arg;
	struct account account;

	account_from_record("", record, &account);
	if (id.n == ACCOUNT_ID_LENGTH && is_waiting_account(n, &account) && add_id(n, id))
		n->wake(n->arg);
	return true;
}

static void on_account(void *arg, struct bytes id)
{
	struct new_accounts *n = arg;
	struct registry_txn *t = registry_read();

	if (id.n == 0)
		registry_list_tagged(t, ACCOUNT_RECORDS, bytes_of(n->is_for_quotas ? "quota_due" : "new"), BYTES_NONE,
		                     examine_tagged_account, n);
	else if (id.n == ACCOUNT_ID_LENGTH)
		examine_changed_account(n, t, id);
	registry_end(&t);
}

static struct new_accounts *watch_accounts(const char *server, bool is_for_quotas, void (*wake)(void *arg), void *arg)
{
	struct new_accounts *n = must_calloc(1, sizeof(*n));

	n->server = server;
	n->is_for_quotas = is_for_quotas;
	n->wake = wake;
	n->arg = arg;
	(void)pthread_mutex_init(&n->lock, NULL);
	registry_watch(ACCOUNT_RECORDS, on_account, n);
	return n;
}

struct new_accounts *new_accounts_watch(const char *server, void (*wake)(void *arg), void *arg)
{
	return watch_accounts(server, false, wake, arg);
}

struct new_accounts *new_accounts_watch_quotas(const char *server, void (*wake)(void *arg), void *arg)
{
	return watch_accounts(server, true, wake, arg);
}

bool new_accounts_take(struct new_accounts *n, char id_r[ACCOUNT_ID_LENGTH + 1])
{
	bool found = false;

	(void)pthread_mutex_lock(&n->lock);
	while (!found && n->taken < n->queue.n) {
		memcpy(id_r, n->queue.p + n->taken, ACCOUNT_ID_LENGTH);
		id_r[ACCOUNT_ID_LENGTH] = '\0';
		n->taken += ACCOUNT_ID_LENGTH;
		found = remove_id(n, bytes_of(id_r));
	}
	/* Accounts that are put back again and again must not make the queue grow. */
	if (n->taken > n->queue.n / 2) {
		n->queue.n -= n->taken;
		memmove(n->queue.p, n->queue.p + n->taken, n->queue.n);
		n->taken = 0;
	}
	(void)pthread_mutex_unlock(&n->lock);
	return found;
}

bool new_accounts_are_waiting(struct new_accounts *n)
{
	bool are_waiting;

	(void)pthread_mutex_lock(&n->lock);
	are_waiting = n->ids.n > 0;
	(void)pthread_mutex_unlock(&n->lock);
	return are_waiting;
}

void new_account_give_up(struct registry_txn *t, struct account *a, const char *problem)
{
	registry_set_text(account_edit(t, a), "problem", bytes_of(problem));
	account_set_home(t, a, BYTES_NONE, BYTES_NONE);
	account_set_state(t, a, ACCOUNT_EMPTY);
}
