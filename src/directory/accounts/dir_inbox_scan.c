/* dir_inbox_scan.c - all INBOXes and accounts are checked in the background when the registry has become current.
 *
 * A difference that cannot be repaired yet, usually because a server has not reported, is deferred. A report then
 * causes only those users to be checked again, unless there were too many to remember. */
#include "dir_accounts_private.h"
#include "json.h"
#include "log.h"
#include "missing.h"
#include "record_store.h"

#define STEP_RECORDS 2048
#define STATUS_MAX_COUNTED 1000
#define STATUS_MAX_NAMED 5

/* The values of dir_accounts.reports. */
static char has_reported, has_reported_part, was_given_up;

/* A deferred user has the bits of the servers that they wait for. Servers may share a bit, which costs a few checks. */
static uintptr_t server_bit(struct bytes lower_case_name)
{
	return (uintptr_t)1 << map_hash(lower_case_name) % (8 * sizeof(uintptr_t));
}

void scan_defer(struct dir_accounts *a, struct bytes user, struct bytes one, struct bytes other, size_t limit)
{
	const struct bytes servers[] = { one, other };
	uintptr_t bits = (uintptr_t)map_get(&a->scan.deferred, user);
	const bool fits = bits != 0 || a->scan.deferred.n < limit;
	struct buffer name = { 0 };

	for (size_t i = 0; i < 2; i++) {
		if (servers[i].n == 0)
			continue;
		buffer_clear(&name);
		buffer_add(&name, servers[i]);
		bytes_lower(name.p, servers[i]);
		bits |= server_bit(buffer_bytes(&name));
		if (!fits)
			(void)map_put(&a->scan.overflowed, buffer_bytes(&name), a);
	}
	if (fits)
		(void)map_put(&a->scan.deferred, user, (void *)(bits != 0 ? bits : UINTPTR_MAX));
	buffer_fini(&name);
}

void scan_settle(struct dir_accounts *a, struct bytes user)
{
	(void)map_take(&a->scan.deferred, user);
}

void scan_note_report(struct dir_accounts *a, const struct dir_change *c)
{
	if (!c->is_ok)
		return;
	/* The records of held names may be from an old copy of the directory. A full report follows. */
	if (c->is_partial) {
		if (map_get(&a->reports, c->server) != &has_reported)
			(void)map_put(&a->reports, c->server, &has_reported_part);
		return;
	}
	(void)map_put(&a->reports, c->server, c->member.n > 0 ? &has_reported : &was_given_up);
	a->scan.reported |= server_bit(c->server);
	a->scan.is_wanted = a->scan.is_wanted || map_get(&a->scan.overflowed, c->server) != NULL;
	accounts_wake(a, 0);
}

struct server_facts scan_server_facts(struct dir_accounts *a, struct bytes server)
{
	const struct server *s = node_table_server(&a->dir->nodes, server, false);
	const char *report = s != NULL ? map_get(&a->reports, bytes_of(s->name)) : NULL;
	const bool is_awaited = s != NULL && dir_is_awaited(a->dir, s);
	/* Cyrus reports only when it starts. */
	const bool is_foreign = s == NULL || s->is_foreign || (s->epoch == 0 && list_is_empty(&s->members));

	return (struct server_facts){
		.is_foreign = is_foreign,
		.is_reported = !is_awaited && (is_foreign || report == &has_reported),
		.is_complete = !is_awaited && (is_foreign || (report != NULL && report != &has_reported_part) ||
		                               !dir_is_configured(a->dir, s->name)),
		.is_partial = !is_awaited && report == &has_reported_part,
	};
}

static void remember_position(struct dir_accounts *a, struct bytes key)
{
	buffer_clear(&a->scan.at);
	buffer_add(&a->scan.at, key);
}

/* Returns whether more follow. */
static bool scan_mailboxes(struct dir_accounts *a)
{
	struct record_cursor c;
	struct record record;
	struct bytes name;
	struct kv_txn *t = kv_read(a->dir->kv, NULL);
	size_t records = 0, inboxes = 0;
	bool has_more;

	if (t == NULL)
		return true;
	record_cursor_open(t, buffer_bytes(&a->scan.at), false, &c);
	while ((has_more = record_cursor_get(&c, &name, &record)) && records++ < STEP_RECORDS &&
	       inboxes < ACCOUNTS_ROUND) {
		if (record.state == RECORD_ACTIVE && job_is_inbox(name)) {
			inboxes_check_owner(a, name);
			inboxes++;
		}
		record_cursor_next(&c);
	}
	if (has_more)
		remember_position(a, name);
	(void)record_cursor_close(&c);
	kv_end(&t);
	return has_more;
}

struct account_step {
	struct dir_accounts *accounts;
	struct kv_txn *records;
	struct buffer inbox;
	size_t count;
};

/* The accounts for which this is true were checked with the mailboxes. */
static bool has_inbox(struct account_step *step, const char *user)
{
	struct record record;

	buffer_clear(&step->inbox);
	inbox_name(bytes_of(user), true, &step->inbox);
	return record_get(step->records, buffer_bytes(&step->inbox), &record) == KV_OK && record.state == RECORD_ACTIVE;
}

static bool check_account(void *arg, struct bytes id, const json_t *record)
{
	struct account_step *step = arg;
	struct account account;

	account_from_record("", record, &account);
	if (account.state == ACCOUNT_ACTIVE && !has_inbox(step, account.name))
		inboxes_check(step->accounts, bytes_of(account.name), 0);
	remember_position(step->accounts, id);
	return ++step->count < ACCOUNTS_ROUND;
}

/* Returns whether more may follow. */
static bool scan_accounts(struct dir_accounts *a)
{
	struct account_step step = { .accounts = a, .records = kv_read(a->dir->kv, NULL) };
	struct registry_txn *t;

	if (step.records == NULL)
		return true;
	t = registry_read();
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, bytes_of(registry_copy(t, buffer_bytes(&a->scan.at))),
	              check_account, &step);
	registry_end(&t);
	kv_end(&step.records);
	buffer_fini(&step.inbox);
	return step.count == ACCOUNTS_ROUND;
}

bool scan_has_work(const struct dir_accounts *a)
{
	return a->scan.phase != SCAN_IDLE || a->scan.is_wanted || a->scan.reported != 0;
}

static void check_deferred(struct dir_accounts *a)
{
	MAP_EACH (entry, &a->scan.deferred) {
		if (((uintptr_t)entry.value & a->scan.reported) != 0)
			inboxes_check(a, entry.key, 0);
	}
	a->scan.reported = 0;
}

void scan_work(struct dir_accounts *a)
{
	if (a->scan.reported != 0) {
		check_deferred(a);
		return;
	}
	if (a->scan.phase == SCAN_IDLE && a->scan.is_wanted) {
		map_fini(&a->scan.deferred);
		map_fini(&a->scan.overflowed);
		a->scan.is_wanted = false;
		a->scan.phase = SCAN_MAILBOXES;
	}
	if (a->scan.phase == SCAN_IDLE || (a->scan.phase == SCAN_MAILBOXES ? scan_mailboxes(a) : scan_accounts(a)))
		return;
	a->scan.phase = a->scan.phase == SCAN_MAILBOXES ? SCAN_ACCOUNTS : SCAN_IDLE;
	buffer_clear(&a->scan.at);
	if (a->scan.phase == SCAN_IDLE)
		log_event(LOG_INFO, "directory.accounts.scanned", LOG_U64("deferred", a->scan.deferred.n));
}

void scan_fini(struct dir_accounts *a)
{
	map_fini(&a->reports);
	map_fini(&a->scan.deferred);
	map_fini(&a->scan.overflowed);
	buffer_fini(&a->scan.at);
}

struct missing_summary {
	struct buffer *to;
	size_t count;
};

static bool summarize(void *arg, const struct account *account, uint64_t since_us)
{
	struct missing_summary *summary = arg;

	(void)since_us;
	if (summary->count++ < STATUS_MAX_NAMED) {
		json_sep(summary->to);
		json_add_text(summary->to, bytes_of(account->name));
	}
	return summary->count < STATUS_MAX_COUNTED;
}

void dir_accounts_missing_json(struct buffer *to)
{
	struct missing_summary summary = { to, 0 };
	struct registry_txn *t = registry_read();

	json_key(to, "missing_accounts");
	buffer_add_str(to, "{\"names\":[");
	accounts_list_missing(t, summarize, &summary);
	buffer_add_u8(to, ']');
	json_key_u64(to, "count", summary.count);
	json_key_bool(to, "more", summary.count == STATUS_MAX_COUNTED);
	buffer_add_u8(to, '}');
	registry_end(&t);
}
