/* dir_inboxes.c - the queue of users whose account and INBOX have to be compared. A round checks some of them, and the
 * next one begins when all its updates have ended, so a user's checks never overlap. */
#include <stdlib.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "location.h"
#include "log.h"
#include "record_store.h"

#define POLL_MS 20
/* Cyrus renames a mailbox with DELETE, RESERVE and ACTIVATE on a connection of its own. A deletion therefore counts
 * only when the connection ends, or after this time. */
#define CYRUS_RENAME_MS 1000
#define EXPECTATION_MS 10000
#define MAX_EXPECTATIONS 1000
/* In etcd each update is a transaction, and the update of a job has to wait for those of a round. */
#define MAX_ETCD_UPDATES 16

struct inbox_check {
	struct list in_queue;
	struct dir_accounts *accounts;
	struct arena arena;
	struct bytes user, new_user;
	struct bytes deleted_at; /* the server of the deleted record; empty: any */
	struct inbox_events events;
	uint64_t due_ms;  /* 0: it is in the queue */
	uint64_t session; /* that deleted the INBOX, and may yet reserve a new name */
	bool has_failed;
	struct inbox_plan plan;
};

/* A rename or deletion that is not a job. */
struct expectation {
	char *to; /* empty for a deletion */
	uint64_t until_ms;
};

static void free_check(struct inbox_check *k)
{
	arena_fini(&k->arena);
	free(k);
}

static void schedule(struct dir_accounts *a, struct inbox_check *k, uint64_t delay_ms)
{
	struct list *due = k->events.is_deleted ? &a->urgent : &a->queue;

	list_remove(&k->in_queue);
	k->due_ms = delay_ms > 0 ? loop_now_ms(a->dir->loop) + delay_ms : 0;
	list_push(delay_ms == 0 ? due : k->session != 0 ? &a->deleting : &a->delayed, &k->in_queue);
	accounts_wake(a, k->session != 0 && delay_ms > 0 ? POLL_MS : delay_ms);
}

static struct inbox_check *add_check(struct dir_accounts *a, struct bytes user, uint64_t delay_ms)
{
	struct inbox_check *k = map_get(&a->checks, user);

	if (k == NULL) {
		k = must_calloc(1, sizeof(*k));
		k->accounts = a;
		k->user = arena_copy(&k->arena, user);
		list_init(&k->in_queue);
		(void)map_put(&a->checks, user, k);
		schedule(a, k, delay_ms);
	} else if (delay_ms == 0 && k->due_ms != 0 && k->session == 0) {
		schedule(a, k, 0);
	}
	return k;
}

void inboxes_check(struct dir_accounts *a, struct bytes user, uint64_t delay_ms)
{
	if (a->checks.n >= ACCOUNTS_MAX_QUEUED || !a->are_kept)
		a->scan.is_wanted = true;
	else
		(void)add_check(a, user, delay_ms);
}

void inboxes_check_owner(struct dir_accounts *a, struct bytes mailbox)
{
	struct buffer user = { 0 };

	if (inbox_owner(mailbox, &user))
		inboxes_check(a, buffer_bytes(&user), 0);
	buffer_fini(&user);
}

static struct inbox_check *check_of(struct dir_accounts *a, struct bytes inbox)
{
	struct buffer user = { 0 };
	struct inbox_check *k;

	(void)inbox_owner(inbox, &user);
	k = add_check(a, buffer_bytes(&user), 0);
	buffer_fini(&user);
	return k;
}

static void set_new_user(struct inbox_check *k, struct bytes inbox)
{
	struct buffer user = { 0 };

	(void)inbox_owner(inbox, &user);
	k->new_user = arena_adopt(&k->arena, &user);
}

/* Renames and deletions without a job. */

void inboxes_follow(struct dir_accounts *a, struct bytes from, struct bytes to)
{
	struct inbox_check *k = check_of(a, from);

	k->events.is_deleted = k->events.is_announced = true;
	set_new_user(k, to);
	k->session = 0;
	schedule(a, k, 0);
}

static void drop_expectation(struct dir_accounts *a, struct bytes from)
{
	struct expectation *e = map_take(&a->expected, from);

	if (e == NULL)
		return;
	inboxes_check_owner(a, bytes_of(e->to));
	free(e->to);
	free(e);
}

void dir_accounts_expect(struct directory *d, struct bytes from, struct bytes to)
{
	struct dir_accounts *a = d->accounts;
	struct expectation *e;

	if (a == NULL || !a->are_kept || a->expected.n >= MAX_EXPECTATIONS)
		return;
	drop_expectation(a, from);
	e = must_alloc(sizeof(*e));
	*e = (struct expectation){ bytes_to_str(to), loop_now_ms(d->loop) + EXPECTATION_MS };
	(void)map_put(&a->expected, from, e);
	accounts_wake(a, EXPECTATION_MS);
}

static void expire_expectations(struct dir_accounts *a)
{
	MAP_EACH (entry, &a->expected) {
		if (((const struct expectation *)entry.value)->until_ms <= loop_now_ms(a->dir->loop))
			drop_expectation(a, entry.key);
		else
			accounts_wake(a, ACCOUNTS_RETRY_MS);
	}
}

/* Whether an existing account is about to get INBOX by a rename. */
static bool is_expected(const struct dir_accounts *a, struct bytes inbox)
{
	MAP_EACH (entry, &a->expected) {
		if (bytes_equal_str(inbox, ((const struct expectation *)entry.value)->to))
			return true;
	}
	return false;
}

bool inboxes_is_rename(struct dir_accounts *a, uint64_t session, struct bytes inbox)
{
	LIST_EACH(at, &a->deleting)
	{
		if (LIST_OBJECT(at, struct inbox_check, in_queue)->session == session)
			return true;
	}
	return is_expected(a, inbox);
}

static void note_deletion(struct dir_accounts *a, const struct dir_change *c)
{
	const struct bytes server = location_of(c->before.location).server;
	const struct expectation *e = map_get(&a->expected, c->name);
	struct inbox_check *k = check_of(a, c->name);

	/* An administrator who removes the record of a Roost server has not deleted the user. */
	if (c->server.n == 0 && !scan_server_facts(a, server).is_foreign)
		return;
	k->events.is_deleted = true;
	k->deleted_at = arena_copy(&k->arena, server);
	if (!c->has_joined) {
		k->session = c->session;
		schedule(a, k, CYRUS_RENAME_MS);
	} else if (e != NULL) {
		inboxes_follow(a, c->name, bytes_of(e->to));
		drop_expectation(a, c->name);
	} else {
		schedule(a, k, 0);
	}
}

/* The write C follows its session's deletion of an INBOX. */
static void end_deletion(struct dir_accounts *a, const struct dir_change *c)
{
	LIST_EACH(at, &a->deleting)
	{
		struct inbox_check *k = LIST_OBJECT(at, struct inbox_check, in_queue);

		if (k->session != c->session)
			continue;
		if (c->command == RECORD_RESERVE && c->is_ok && job_is_inbox(c->name) &&
		    location_same_server(location_of(c->location).server, k->deleted_at))
			set_new_user(k, c->name);
		k->session = 0;
		schedule(a, k, 0);
	}
}

enum admission inboxes_admit_name(struct dir_accounts *a, struct bytes user)
{
	struct inbox_check *k = map_get(&a->checks, user);

	if (k == NULL || !k->events.is_deleted)
		return map_get(&a->ending, user) != NULL ? ADMISSION_HELD : ADMISSION_GRANTED;
	if (k->has_failed || !accounts_are_ready(a))
		return ADMISSION_REFUSED;
	k->session = 0;
	if (k->due_ms != 0)
		schedule(a, k, 0);
	return ADMISSION_HELD;
}

/* Cyrus may log in as an administrator, and also activates the mailboxes that it has transferred. */
static bool is_activation(struct dir_accounts *a, const struct dir_change *c)
{
	if (c->command != RECORD_ACTIVATE || c->after.state != RECORD_ACTIVE)
		return false;
	if (c->before.state == RECORD_ACTIVE && location_equal(c->before.location, c->location))
		return false;
	if (c->server.n > 0)
		return c->before.state != RECORD_ACTIVE;
	return scan_server_facts(a,
	                         location_of(c->before.state != RECORD_NONE ? c->before.location : c->location).server)
	        .is_foreign;
}

static void defer_owner(struct dir_accounts *a, const struct dir_change *c)
{
	struct buffer user = { 0 };

	if (c->is_changed &&
	    (c->before.state != c->after.state || !bytes_equal(c->before.location, c->after.location)) &&
	    job_is_inbox(c->name) && inbox_owner(c->name, &user))
		scan_defer(a, buffer_bytes(&user), location_of(c->before.location).server,
		           location_of(c->after.location).server, ACCOUNTS_MAX_DEFERRED_WITH_WRITES);
	buffer_fini(&user);
}

/* A check can see a committed deletion before the loop receives it. It must not take that INBOX for a missing one,
 * because the account would then follow neither a rename nor the deletion. */
static void track_deletion(struct dir_accounts *a, const struct dir_change *c, bool is_pending)
{
	struct buffer user = { 0 };

	if (c->command == RECORD_DELETE && job_is_inbox(c->name) && inbox_owner(c->name, &user)) {
		if (is_pending)
			(void)map_put(&a->submitted_deletions, buffer_bytes(&user), a);
		else
			(void)map_take(&a->submitted_deletions, buffer_bytes(&user));
	}
	buffer_fini(&user);
}

void dir_accounts_submitting(struct directory *d, const struct dir_change *c)
{
	if (d->accounts != NULL)
		track_deletion(d->accounts, c, true);
}

void inboxes_noted(struct dir_accounts *a, const struct dir_change *c)
{
	track_deletion(a, c, false);
	if (!a->are_kept || c->is_ignored)
		return;
	/* The mupdate server that has received a write looks after the account. If it fails, its clients report here.
	 */
	if (c->session == 0) {
		defer_owner(a, c);
		return;
	}
	end_deletion(a, c);
	if (!job_is_inbox(c->name))
		return;
	if (!c->is_ok) {
		contests_note_refusal(a, c);
	} else if (c->is_report && !scan_server_facts(a, c->server).is_reported) {
		defer_owner(a, c);
	} else if (c->is_report || a->checks.n >= ACCOUNTS_MAX_QUEUED) {
		inboxes_check_owner(a, c->name);
	} else if (c->command == RECORD_DELETE && c->before.state == RECORD_ACTIVE) {
		note_deletion(a, c);
	} else if (is_activation(a, c)) {
		check_of(a, c->name)->events.is_activated = true;
	} else if (c->command != RECORD_RESERVE) {
		inboxes_check_owner(a, c->name);
	}
}

/* Rounds. */

/* The mupdate server's configuration need not have `virtdomains`, so both forms of the name are tried. False: the
 * directory cannot be read. */
static bool find_inbox(struct kv_txn *kv, struct inbox_check *k, struct inbox_facts *f, bool *has_job_r)
{
	const int forms = bytes_find(k->user, '@') < k->user.n ? 2 : 1;
	struct buffer name = { 0 };
	struct job job;
	bool ok = true;

	for (int i = 0; ok && i < forms && f->record.state == RECORD_NONE; i++) {
		buffer_clear(&name);
		inbox_name(k->user, i == 0, &name);
		f->mailbox = arena_copy(&k->arena, buffer_bytes(&name));
		ok = record_get(kv, f->mailbox, &f->record) == KV_OK && job_get(kv, f->mailbox, &job) == KV_OK;
		*has_job_r = *has_job_r || (ok && job.id.n > 0);
	}
	buffer_fini(&name);
	if (ok)
		f->record = (struct record){ f->record.state, arena_copy(&k->arena, f->record.location), BYTES_NONE };
	return ok;
}

static void make_plan(struct dir_accounts *a, struct kv_txn *kv, struct inbox_check *k)
{
	struct inbox_facts f = { .user = k->user, .events = k->events, .new_user = k->new_user };
	struct registry_txn *t;
	struct account account;
	struct bytes home = BYTES_NONE;
	bool has_job = false;

	k->plan = (struct inbox_plan){ .action = INBOX_KEEP };
	if (!find_inbox(kv, k, &f, &has_job) || has_job || is_expected(a, f.mailbox)) {
		scan_defer(a, k->user, BYTES_NONE, BYTES_NONE, ACCOUNTS_MAX_DEFERRED);
		return;
	}
	t = registry_read();
	f.server = scan_server_facts(a, location_of(f.record.location).server);
	if (account_by_exact_name(t, k->user, &account)) {
		home = bytes_of(account.server);
		f.home = scan_server_facts(a, home);
		if ((contests_await_home(a, k->user, home, &f.record) ||
		     map_get(&a->submitted_deletions, k->user) != NULL) &&
		    f.record.state == RECORD_NONE) {
			f.home.is_complete = false;
			inboxes_check(a, k->user, ACCOUNTS_RETRY_MS);
		}
		if (k->deleted_at.n > 0 && !location_same_server(k->deleted_at, home))
			f.events.is_deleted = false;
	}
	k->plan = inbox_plan_make(t, &f);
	if (registry_has_failed(t, NULL))
		k->plan = (struct inbox_plan){ .action = INBOX_KEEP };
	if (k->plan.action != INBOX_KEEP || k->plan.is_settled)
		scan_settle(a, k->user);
	else
		scan_defer(a, k->user, home, location_of(f.record.location).server, ACCOUNTS_MAX_DEFERRED);
	registry_end(&t);
}

static bool apply_plan(void *arg, struct registry_txn *t, struct fault *why)
{
	return inbox_plan_apply(t, &((const struct inbox_check *)arg)->plan, why);
}

static void retry(struct dir_accounts *a, const struct inbox_check *failed)
{
	struct inbox_check *k = add_check(a, failed->user, ACCOUNTS_RETRY_MS);

	k->events.is_activated = k->events.is_activated || failed->events.is_activated;
	if (!failed->events.is_deleted)
		return;
	k->has_failed = true;
	k->events = failed->events;
	k->new_user = arena_copy(&k->arena, failed->new_user);
	k->deleted_at = arena_copy(&k->arena, failed->deleted_at);
}

static void plan_applied(void *arg, const struct fault *why)
{
	struct inbox_check *k = arg;
	struct dir_accounts *a = k->accounts;
	const bool is_retried = why != NULL && (why->kind == FAULT_TRANSIENT || why->kind == FAULT_OPERATOR);

	a->inbox_updates--;
	(void)map_take(&a->ending, k->user);
	a->scan.has_lost_check = a->scan.has_lost_check || (why != NULL && !is_retried);
	if (is_retried)
		retry(a, k);
	else if (why != NULL)
		log_event(LOG_WARNING, "directory.account.refused", LOG_BYTES("user", k->user), LOG_FAULT(why));
	else if (k->plan.action == INBOX_MARK_MISSING)
		log_event(LOG_WARNING, "directory.account.missing", LOG_BYTES("user", k->user));
	else if (k->plan.action == INBOX_RENAME || k->plan.action == INBOX_DELETE)
		log_event(LOG_INFO, "directory.account.followed", LOG_BYTES("user", k->user),
		          LOG_BYTES("to", k->new_user));
	free_check(k);
}

static bool has_due_checks(const struct dir_accounts *a)
{
	return !list_is_empty(&a->urgent) || !list_is_empty(&a->queue);
}

static void run_round(struct dir_accounts *a)
{
	struct kv_txn *kv = kv_read(a->dir->kv, NULL);
	bool is_renaming = false;

	/* A rename ends the round, because the new name must not be adopted meanwhile. */
	for (size_t n = 0; kv != NULL && !is_renaming && n < ACCOUNTS_ROUND && has_due_checks(a); n++) {
		struct list *at = list_shift(list_is_empty(&a->urgent) ? &a->queue : &a->urgent);
		struct inbox_check *k = LIST_OBJECT(at, struct inbox_check, in_queue);

		(void)map_take(&a->checks, k->user);
		make_plan(a, kv, k);
		if (k->plan.action == INBOX_KEEP) {
			free_check(k);
			continue;
		}
		is_renaming = k->plan.action == INBOX_RENAME;
		if (k->events.is_deleted)
			(void)map_put(&a->ending, k->user, k);
		a->inbox_updates++;
		accounts_update(a, apply_plan, plan_applied, k);
		if (a->dir->etcd != NULL && a->inbox_updates == MAX_ETCD_UPDATES)
			break;
	}
	if (a->inbox_updates == 0 && (has_due_checks(a) || scan_has_work(a)))
		accounts_wake(a, kv != NULL ? 1 : ACCOUNTS_RETRY_MS);
	kv_end(&kv);
}

static void queue_due_checks(struct dir_accounts *a)
{
	const uint64_t now = loop_now_ms(a->dir->loop);

	LIST_EACH(at, &a->deleting)
	{
		struct inbox_check *k = LIST_OBJECT(at, struct inbox_check, in_queue);

		if (k->due_ms > now && dir_session_find(a->dir, k->session) != NULL) {
			accounts_wake(a, POLL_MS);
			continue;
		}
		k->session = 0;
		schedule(a, k, 0);
	}
	/* These have equal delays, and must not crowd out the checks that clients wait for. */
	for (size_t n = 0; !list_is_empty(&a->delayed); n++) {
		struct inbox_check *k = LIST_OBJECT(a->delayed.next, struct inbox_check, in_queue);

		if (k->due_ms > now || n == ACCOUNTS_ROUND / 2) {
			accounts_wake(a, k->due_ms > now ? k->due_ms - now : 1);
			return;
		}
		schedule(a, k, 0);
	}
}

void inboxes_work(struct dir_accounts *a)
{
	if (a->inbox_updates > 0)
		return;
	expire_expectations(a);
	queue_due_checks(a);
	if (list_is_empty(&a->queue))
		scan_work(a);
	run_round(a);
}

void inboxes_fini(struct dir_accounts *a)
{
	MAP_EACH (entry, &a->checks)
		free_check(entry.value);
	MAP_EACH (entry, &a->expected) {
		free(((struct expectation *)entry.value)->to);
		free(entry.value);
	}
	map_fini(&a->checks);
	map_fini(&a->expected);
	map_fini(&a->ending);
	map_fini(&a->submitted_deletions);
}
