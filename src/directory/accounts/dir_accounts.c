/* dir_accounts.c - one job of the runner drives the work. Each part compares the directory with the registry and
 * repairs the difference, so it can be repeated after a crash, and by several mupdate servers concurrently. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "dir_accounts_private.h"
#include "forgetting.h"
#include "log.h"
#include "runner.h"

#define MAX_NEWS_BYTES (4u << 20)
#define RECENT_FAILURE_MS (3 * ACCOUNTS_RETRY_MS)

static struct runner_job accounts_job;

struct update {
	struct dir_accounts *accounts;
	registry_update_fn *fn;
	registry_done_fn *done;
	void *arg;
	bool has_failed;
	struct fault why;
};

bool accounts_are_ready(const struct dir_accounts *a)
{
	return a->are_kept && a->has_been_current && registry_can_update();
}

/* Long work leaves a pause between its steps. */
void accounts_wake(struct dir_accounts *a, uint64_t delay_ms)
{
	runner_wake(&accounts_job, delay_ms == 0 && a->is_working ? 1 : delay_ms);
}

/* Updates. */

static bool decide_update(void *arg, struct registry_txn *t, struct fault *why)
{
	struct update *u = arg;

	return u->fn(u->arg, t, why);
}

static void end_update(void *arg)
{
	struct update *u = arg;

	if (u->has_failed && u->why.kind == FAULT_OPERATOR)
		log_event(LOG_WARNING, "directory.account.unwritten", LOG_FAULT(&u->why));
	if (u->has_failed && (u->why.kind == FAULT_OPERATOR || u->why.kind == FAULT_TRANSIENT)) {
		u->accounts->failure = u->why;
		u->accounts->failing_until_ms = clock_mono_ms() + RECENT_FAILURE_MS;
	}
	u->done(u->arg, u->has_failed ? &u->why : NULL);
	accounts_wake(u->accounts, u->has_failed ? ACCOUNTS_RETRY_MS : 0);
	loop_release(u->accounts->dir->loop);
	free(u);
}

static void on_updated(void *arg, const struct fault *why)
{
	struct update *u = arg;

	u->has_failed = why != NULL;
	if (why != NULL)
		u->why = *why;
	loop_post(u->accounts->dir->loop, end_update, u);
}

void accounts_update(struct dir_accounts *a, registry_update_fn *fn, registry_done_fn *done, void *arg)
{
	struct update *u = must_alloc(sizeof(*u));

	*u = (struct update){ .accounts = a, .fn = fn, .done = done, .arg = arg };
	loop_hold(a->dir->loop);
	registry_update(decide_update, on_updated, u);
}

/* Changes of the registry. */

static void note_account(struct dir_accounts *a, struct bytes id)
{
	struct registry_txn *t = registry_read();
	struct account account;

	/* The delay lets a restore create the INBOX of the account that it has revived. */
	if (account_by_id(t, id, &account) && account.state != ACCOUNT_DELETED)
		inboxes_check(a, bytes_of(account.name), ACCOUNTS_RETRY_MS);
	registry_end(&t);
}

static void note_key(struct dir_accounts *a, struct bytes key)
{
	const struct bytes name = bytes_from(key, bytes_find(key, '/') + 1);

	if (bytes_starts(key, BYTES_LIT(JOB_RECORDS)))
		jobs_track(a, name);
	else if (bytes_starts(key, BYTES_LIT(BUSY_RECORDS)))
		inboxes_check(a, name, 0);
	else if (bytes_starts(key, BYTES_LIT(ACCOUNT_RECORDS)))
		note_account(a, name);
	else if (bytes_starts(key, BYTES_LIT(PURGE_RECORDS)))
		a->purges.is_due = true;
	else if (bytes_starts(key, BYTES_LIT(FORGETTING_RECORDS)))
		a->forgetting.has_news = true;
}

static bool concerns_site(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT(DAEMON_RECORDS)) || bytes_equal_str(key, SITE_RECORDS SITE_ID_RECORD) ||
	       bytes_starts(key, BYTES_LIT(NAMING_RECORDS)) || bytes_starts(key, BYTES_LIT(SERVER_RECORDS)) ||
	       bytes_equal_str(key, SITE_RECORDS SITE_WALL_RECORD);
}

static void note_site(struct dir_accounts *a)
{
	struct registry_txn *t = registry_read();
	const bool are_kept = accounts_are_kept(t);

	registry_end(&t);
	if (are_kept && !a->are_kept)
		a->are_kept = a->scan.is_wanted = true;
	dir_status_changed(a->dir);
}

void accounts_read_news(struct dir_accounts *a)
{
	struct registry_news *n = &a->news;
	struct buffer keys;
	bool has_site_changed;

	(void)pthread_mutex_lock(&n->lock);
	keys = n->keys;
	n->keys = (struct buffer){ 0 };
	has_site_changed = n->has_become_current;
	if (!a->has_been_current)
		a->current_since_ms = loop_now_ms(a->dir->loop);
	a->has_been_current = a->has_been_current || n->has_become_current;
	a->scan.is_wanted = a->scan.is_wanted || (n->has_become_current && !a->scan.is_resumed) || n->has_overflowed;
	a->scan.is_resumed = a->scan.is_resumed && !n->has_become_current;
	a->purges.is_due = a->purges.is_due || n->has_become_current;
	n->is_posted = n->has_become_current = n->has_overflowed = false;
	(void)pthread_mutex_unlock(&n->lock);
	for (struct bytes rest = buffer_bytes(&keys); rest.n > 0;) {
		const struct bytes key = bytes_cut(&rest, '\n');

		note_key(a, key);
		has_site_changed = has_site_changed || concerns_site(key);
	}
	buffer_fini(&keys);
	if (has_site_changed)
		note_site(a);
}

static void on_news(void *arg)
{
	accounts_wake(arg, 0);
}

static bool add_job_key(void *keys, struct bytes id, const json_t *record)
{
	(void)record;
	buffer_addf(keys, JOB_RECORDS "%.*s\n", BYTES_FMT(id));
	return true;
}

/* On the registry's thread. */
static void on_registry_changed(void *arg, struct bytes key)
{
	struct dir_accounts *a = arg;
	struct registry_news *n = &a->news;
	const bool is_user = bytes_starts(key, BYTES_LIT(ACCOUNT_RECORDS)) ||
	                     bytes_starts(key, BYTES_LIT(BUSY_RECORDS));
	struct buffer keys = { 0 };

	if (key.n == 0) {
		struct registry_txn *t = registry_read();

		registry_list(t, JOB_RECORDS, BYTES_NONE, BYTES_NONE, add_job_key, &keys);
		registry_end(&t);
	} else if (is_user || concerns_site(key) || bytes_starts(key, BYTES_LIT(JOB_RECORDS)) ||
	           bytes_starts(key, BYTES_LIT(PURGE_RECORDS)) || bytes_starts(key, BYTES_LIT(FORGETTING_RECORDS))) {
		buffer_addf(&keys, "%.*s\n", BYTES_FMT(key));
	} else {
		return;
	}
	(void)pthread_mutex_lock(&n->lock);
	if (is_user && n->keys.n > MAX_NEWS_BYTES)
		n->has_overflowed = true;
	else
		buffer_add(&n->keys, buffer_bytes(&keys));
	n->has_become_current = n->has_become_current || key.n == 0;
	if (!n->is_posted)
		loop_post(a->dir->loop, on_news, a);
	n->is_posted = true;
	(void)pthread_mutex_unlock(&n->lock);
	buffer_fini(&keys);
}

/* Sessions that wait. */

void accounts_hold(struct dir_accounts *a, struct dir_session *s)
{
	s->is_awaiting_registry = true;
	s->writes++;
	buffer_add(&a->held, bytes_make(&s->id, sizeof(s->id)));
	accounts_wake(a, ACCOUNTS_RETRY_MS);
}

static void release_sessions(struct dir_accounts *a)
{
	struct buffer held = a->held;
	const struct bytes ids = buffer_bytes(&held);

	a->held = (struct buffer){ 0 };
	for (size_t at = 0; at < ids.n; at += sizeof(uint64_t)) {
		struct dir_session *s;
		uint64_t id;

		memcpy(&id, ids.p + at, sizeof(id));
		if ((s = dir_session_find(a->dir, id)) == NULL)
			continue;
		s->is_awaiting_registry = false;
		s->writes--;
		dir_session_resume(s);
	}
	buffer_fini(&held);
}

/* Sessions wait for this, so a run does not wait for its updates. The following runs report their failures. */
static void work(struct runner_job *job)
{
	struct dir_accounts *a = job->arg;

	a->is_working = true;
	accounts_read_news(a);
	if (a->has_been_current && registry_can_update())
		site_work(a);
	if (accounts_are_ready(a)) {
		(void)jobs_sync(a, false);
		lost_moves_work(a);
		purges_work(a);
		forgetting_work(a);
		inboxes_work(a);
		events_work(a);
	}
	release_sessions(a);
	a->is_working = false;
	if (clock_mono_ms() < a->failing_until_ms)
		runner_fail(job, &a->failure);
}

static struct runner_job accounts_job = {
	.name = "directory-accounts",
	.processes = RUNS_IN_DIRECTORY,
	.run = work,
	.runs_offline = true,
};

/* Events of the directory. */

void dir_accounts_noted(struct directory *d, struct dir_change *c)
{
	struct dir_accounts *a = d->accounts;

	if (a == NULL)
		return;
	if (c->kind == CHANGE_RECORD)
		inboxes_noted(a, c);
	else if (c->kind == CHANGE_TOLD)
		scan_note_report(a, c);
	else if (c->kind >= CHANGE_JOB && c->kind != CHANGE_MOVE_ROW)
		jobs_noted(a, c);
}

void dir_accounts_daemons_changed(struct directory *d)
{
	if (d->accounts == NULL)
		return;
	d->accounts->have_daemons_changed = d->accounts->events.is_due = true;
	accounts_wake(d->accounts, 0);
}

void dir_accounts_forget_reports(struct directory *d)
{
	if (d->accounts != NULL)
		map_fini(&d->accounts->reports);
}

void dir_accounts_start(struct directory *d)
{
	struct dir_accounts *a = must_calloc(1, sizeof(*a));

	a->dir = d;
	a->events.started_us = (uint64_t)clock_wall_us();
	list_init(&a->queue);
	list_init(&a->urgent);
	list_init(&a->delayed);
	list_init(&a->deleting);
	(void)pthread_mutex_init(&a->news.lock, NULL);
	d->accounts = a;
	note_site(a);
	scan_resume(a);
	registry_watch("", on_registry_changed, a);
	runner_start((struct runner_job *const[]){ &accounts_job, NULL }, d->loop, a);
}

void dir_accounts_free(struct directory *d)
{
	struct dir_accounts *a = d->accounts;

	if (a == NULL)
		return;
	inboxes_fini(a);
	jobs_fini(a);
	scan_fini(a);
	contests_fini(a);
	buffer_fini(&a->held);
	buffer_fini(&a->seat.user);
	buffer_fini(&a->news.keys);
	(void)pthread_mutex_destroy(&a->news.lock);
	free(a);
	d->accounts = NULL;
}
