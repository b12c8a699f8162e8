/* permit_watch.c - the lock guards only the marks of the buckets and the list of tables. A login takes no lock. */
#include "permit_watch.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "audit_event.h"
#include "clock.h"
#include "conn_certificate.h"
#include "domain.h"
#include "factors.h"
#include "file_watch.h"
#include "list.h"
#include "log.h"
#include "loop_beat.h"
#include "registry.h"
#include "separation.h"
#include "ticket_store.h"

/* Domains have buckets of their own, so that an account never shares one with all sessions of a large domain. */
#define ACCOUNT_BUCKETS 2048
#define DOMAIN_BUCKETS 256
#define PERMIT_BUCKETS (ACCOUNT_BUCKETS + DOMAIN_BUCKETS)
#define PERMIT_SLICE_NS 1000000
#define PERMIT_TICK_MS 500
#define PERMIT_ALERT_TICKS 4 /* after an event; users_version() checks its file only once a second */
#define PERMIT_RESTING_MS 5000

const struct permit_record permit_records[] = {
	{ ACCOUNT_RECORDS, PERMIT_BY_ACCOUNT_ID },
	{ LOGIN_RECORDS, PERMIT_BY_ACCOUNT_ID },
	{ NAME_RECORDS, PERMIT_BY_USER_NAME },
	{ DOMAIN_RECORDS, PERMIT_BY_DOMAIN },
	{ ADMIN_FACTOR_RECORDS, PERMIT_BY_FACTOR_OWNER },
	{ SITE_RECORDS, PERMIT_BY_FACTOR_RULE },
	{ 0 },
};

struct permit_link {
	struct list in_bucket;
	struct permit_watch *watch;
};

struct permit_watch {
	struct permit *permit;
	struct permit_session session;
	struct list in_queue;
	struct permit_link links[]; /* for the account and the domain of the holder, and then of the user */
};

struct permit_table {
	struct permit_table *next;
	struct loop *loop;
	struct list buckets[PERMIT_BUCKETS];
	struct list due, undecided;
	atomic_bool has_undecided;
	/* Under the lock. */
	bool is_marked[PERMIT_BUCKETS];
	bool is_awake, retries;
};

static struct {
	const struct config *config;
	struct users *users;
	struct tls_context *tls;
	struct loop *home;
	struct timer *tick;
	unsigned alert_ticks;
	struct file_watch *users_file;
	uint64_t users_version;
	pthread_mutex_t lock;
	struct permit_table *tables;
} permit_watches = { .lock = PTHREAD_MUTEX_INITIALIZER };

static thread_local struct permit_table *own_permits;

/* ---- the buckets ---- */

static size_t bucket_of_account(struct bytes id_or_name)
{
	return map_hash(id_or_name) % ACCOUNT_BUCKETS;
}

static size_t bucket_of_domain(struct bytes domain)
{
	return ACCOUNT_BUCKETS + map_hash(domain) % DOMAIN_BUCKETS;
}

static size_t count_permit_links(const struct permit *p)
{
	return p->user.name != NULL ? 4 : 2;
}

static void link_party(struct permit_link links[2], const struct permit_party *party)
{
	const struct bytes given = domain_of_user(permit_watches.config, bytes_of(party->name));
	const struct bytes key = bytes_of(party->account[0] != '\0' ? party->account : party->name);
	struct buffer domain = { 0 };

	list_push(&own_permits->buckets[bucket_of_account(key)], &links[0].in_bucket);
	if (given.n > 0 && domain_normalize(given, &domain, NULL))
		list_push(&own_permits->buckets[bucket_of_domain(buffer_bytes(&domain))], &links[1].in_bucket);
	buffer_fini(&domain);
}

static void link_permit_watch(struct permit_watch *w)
{
	link_party(w->links, &w->permit->holder);
	if (w->permit->user.name != NULL)
		link_party(w->links + 2, &w->permit->user);
}

static void unlink_permit_watch(struct permit_watch *w)
{
	list_remove(&w->in_queue);
	for (size_t i = 0; i < count_permit_links(w->permit); i++)
		list_remove(&w->links[i].in_bucket);
}

static struct permit_watch *watch_of_link(struct list *m)
{
	return LIST_OBJECT(m, struct permit_link, in_bucket)->watch;
}

static void queue_permit_watch(struct list *queue, struct permit_watch *w)
{
	list_remove(&w->in_queue);
	list_push(queue, &w->in_queue);
}

/* ---- judging ---- */

static void alert_permit_watches(void *arg)
{
	if (permit_watches.tick != NULL && permit_watches.alert_ticks == 0)
		timer_start_on_beat(permit_watches.tick, permit_watches.home, PERMIT_TICK_MS);
	permit_watches.alert_ticks = PERMIT_ALERT_TICKS;
}

static void revoke_watched_session(struct permit_watch *w, const char *reason)
{
	const struct permit *p = w->permit;
	const char *user = p->user.name != NULL ? p->user.name : p->holder.name;
	const char *peer = w->session.conn != NULL ? conn_peer(w->session.conn) : "";

	unlink_permit_watch(w);
	log_event(LOG_INFO, "login.session.revoked", LOG_STR("protocol", w->session.protocol), LOG_STR("peer", peer),
	          LOG_STR("user", user), LOG_STR("admin", p->user.name != NULL ? p->holder.name : ""),
	          LOG_STR("credential", credential_name(p->kind)), LOG_STR("why", reason));
	audit_event(&(struct audit_event){ .operation = "endSession",
	                                   .summary = "End a session",
	                                   .caller = bytes_of(p->holder.name),
	                                   .address = bytes_of(peer),
	                                   .user = bytes_of(user),
	                                   .protocol = bytes_of(w->session.protocol),
	                                   .detail = bytes_of(reason) });
	w->session.revoked(w->session.arg, reason);
}

/* The watch is linked again, because the verdict may have bound it to an account. */
static void judge_watched_session(struct permit_watch *w)
{
	struct permit_context c = { registry_read(), permit_watches.config, permit_watches.users };
	struct permit_verdict v = permit_judge(&c, w->permit);

	registry_end(&c.registry);
	if (w->permit->kind == CREDENTIAL_CERTIFICATE &&
	    conn_certificate_is_revoked(w->session.conn, permit_watches.tls))
		v = (struct permit_verdict){ PERMIT_REVOKED, "the certificate was revoked" };
	if (!permit_is_refused(v) && ticket_store_is_void(w->permit->stored_ticket))
		v = (struct permit_verdict){ PERMIT_REVOKED, "the login process has not renewed the ticket" };
	if (permit_is_refused(v)) {
		revoke_watched_session(w, v.reason);
		return;
	}
	unlink_permit_watch(w);
	link_permit_watch(w);
	if (v.state == PERMIT_UNKNOWN) {
		queue_permit_watch(&own_permits->undecided, w);
		if (!atomic_exchange(&own_permits->has_undecided, true))
			loop_post(permit_watches.home, alert_permit_watches, NULL);
	}
}

static void queue_marked_watches(struct permit_table *t)
{
	bool is_marked[PERMIT_BUCKETS], retries;

	(void)pthread_mutex_lock(&permit_watches.lock);
	memcpy(is_marked, t->is_marked, sizeof(is_marked));
	memset(t->is_marked, 0, sizeof(t->is_marked));
	retries = t->retries;
	t->is_awake = t->retries = false;
	(void)pthread_mutex_unlock(&permit_watches.lock);
	while (retries && !list_is_empty(&t->undecided))
		list_push(&t->due, list_shift(&t->undecided));
	for (size_t i = 0; i < PERMIT_BUCKETS; i++) {
		for (struct list *m = &t->buckets[i]; is_marked[i] && m->next != &t->buckets[i]; m = m->next)
			queue_permit_watch(&t->due, watch_of_link(m->next));
	}
}

static void judge_due_watches(void *table);

/* Under the lock. */
static void wake_permit_table(struct permit_table *t)
{
	if (!t->is_awake)
		loop_post(t->loop, judge_due_watches, t);
	t->is_awake = true;
}

static void wake_own_permits(void)
{
	(void)pthread_mutex_lock(&permit_watches.lock);
	wake_permit_table(own_permits);
	(void)pthread_mutex_unlock(&permit_watches.lock);
}

/* The latest is judged first, so that a revocation does not wait for a check of all sessions. */
static void judge_due_watches(void *table)
{
	const uint64_t until_ns = clock_mono_ns() + PERMIT_SLICE_NS;
	struct permit_table *t = table;

	queue_marked_watches(t);
	while (!list_is_empty(&t->due)) {
		judge_watched_session(LIST_OBJECT(t->due.prev, struct permit_watch, in_queue));
		if (clock_mono_ns() >= until_ns) {
			wake_own_permits();
			break;
		}
	}
}

/* ---- watches ---- */

static void make_own_permits(void)
{
	struct permit_table *t = must_calloc(1, sizeof(*t));

	t->loop = loop_current();
	for (size_t i = 0; i < PERMIT_BUCKETS; i++)
		list_init(&t->buckets[i]);
	list_init(&t->due);
	list_init(&t->undecided);
	(void)pthread_mutex_lock(&permit_watches.lock);
	t->next = permit_watches.tables;
	permit_watches.tables = own_permits = t;
	(void)pthread_mutex_unlock(&permit_watches.lock);
}

void permit_watch_check(struct permit_watch *w)
{
	queue_permit_watch(&own_permits->due, w);
	wake_own_permits();
}

/* The loop handles a change during the login in a later turn, when the watch exists, unless it had no table yet. */
struct permit_watch *permit_watch_start(struct permit *p, const struct permit_session *session)
{
	struct permit_watch *w = must_alloc(sizeof(*w) + count_permit_links(p) * sizeof(w->links[0]));
	const bool is_first = own_permits == NULL;

	if (is_first)
		make_own_permits();
	w->permit = p;
	w->session = *session;
	list_init(&w->in_queue);
	for (size_t i = 0; i < count_permit_links(p); i++) {
		list_init(&w->links[i].in_bucket);
		w->links[i].watch = w;
	}
	link_permit_watch(w);
	if (is_first)
		permit_watch_check(w);
	return w;
}

void permit_watch_stop(struct permit_watch **w)
{
	if (*w == NULL)
		return;
	unlink_permit_watch(*w);
	free((*w)->permit);
	free(*w);
	*w = NULL;
}

void permit_watches_list(struct map *accounts)
{
	for (size_t i = 0; own_permits != NULL && i < ACCOUNT_BUCKETS; i++) {
		LIST_EACH(m, &own_permits->buckets[i])
		{
			const char *id = permit_person(permit_watches.config, watch_of_link(m)->permit)->account;

			if (id[0] != '\0')
				(void)map_put(accounts, bytes_of(id), accounts);
		}
	}
}

void permit_watches_end(const char *account, const char *reason)
{
	struct list ending;

	if (own_permits == NULL)
		return;
	list_init(&ending);
	LIST_EACH(m, &own_permits->buckets[bucket_of_account(bytes_of(account))])
	{
		if (strcmp(permit_person(permit_watches.config, watch_of_link(m)->permit)->account, account) == 0)
			queue_permit_watch(&ending, watch_of_link(m));
	}
	while (!list_is_empty(&ending))
		revoke_watched_session(LIST_OBJECT(list_shift(&ending), struct permit_watch, in_queue), reason);
}

/* ---- changes ---- */

static void mark_permit_buckets(size_t first, size_t count)
{
	(void)pthread_mutex_lock(&permit_watches.lock);
	for (struct permit_table *t = permit_watches.tables; t != NULL; t = t->next) {
		memset(t->is_marked + first, true, count);
		wake_permit_table(t);
	}
	(void)pthread_mutex_unlock(&permit_watches.lock);
}

void permit_watches_check_all(void)
{
	mark_permit_buckets(0, ACCOUNT_BUCKETS);
}

static void check_permits_of_account(void *arg, struct bytes name)
{
	if (name.n > 0)
		mark_permit_buckets(bucket_of_account(name), 1);
}

static void check_permits_of_domain(void *arg, struct bytes name)
{
	if (name.n > 0)
		mark_permit_buckets(bucket_of_domain(name), 1);
	else
		permit_watches_check_all();
}

static void check_every_permit(void *arg, struct bytes name)
{
	permit_watches_check_all();
}

static void check_permits_of_site(void *arg, struct bytes name)
{
	if (bytes_equal_str(name, SITE_FACTOR_RECORD))
		permit_watches_check_all();
}

static void (*const permit_checks[PERMIT_RECORD_NAMES])(void *arg, struct bytes name) = {
	[PERMIT_BY_ACCOUNT_ID] = check_permits_of_account, [PERMIT_BY_USER_NAME] = check_permits_of_account,
	[PERMIT_BY_DOMAIN] = check_permits_of_domain,      [PERMIT_BY_FACTOR_OWNER] = check_every_permit,
	[PERMIT_BY_FACTOR_RULE] = check_permits_of_site,
};

/* A file that cannot be watched is polled. */
static void plan_permit_tick(bool has_new_users)
{
	const char *path = users_path(permit_watches.users);

	if (has_new_users)
		permit_watches.alert_ticks = PERMIT_ALERT_TICKS;
	if (permit_watches.alert_ticks > 0 && file_watch_add(permit_watches.users_file, path, FILE_WATCH_CONTENT))
		permit_watches.alert_ticks--;
	timer_start_on_beat(permit_watches.tick, permit_watches.home,
	                    permit_watches.alert_ticks > 0 ? PERMIT_TICK_MS : PERMIT_RESTING_MS);
}

static void tick_permit_watches(void *arg)
{
	const uint64_t version = users_version(permit_watches.users);

	plan_permit_tick(version != permit_watches.users_version);
	if (version != permit_watches.users_version)
		permit_watches_check_all();
	permit_watches.users_version = version;
	(void)pthread_mutex_lock(&permit_watches.lock);
	for (struct permit_table *t = permit_watches.tables; t != NULL; t = t->next) {
		if (atomic_exchange(&t->has_undecided, false)) {
			t->retries = true;
			wake_permit_table(t);
		}
	}
	(void)pthread_mutex_unlock(&permit_watches.lock);
}

/* The login process has already waited for the change to be complete. */
static void read_masked_users(void *arg)
{
	users_check_now(permit_watches.users);
	alert_permit_watches(NULL);
	timer_start(permit_watches.tick, 0, 0);
}

/* ---- life ---- */

void permit_watches_open(struct loop *home, const struct config *config, struct users *users, struct tls_context *tls)
{
	permit_watches.config = config;
	permit_watches.users = users;
	permit_watches.tls = tls;
	permit_watches.tick = timer_new(home, tick_permit_watches, NULL);
	permit_watches.home = home;
	permit_watches.users_file =
		file_watch_new(home, has_login_process(config) ? read_masked_users : alert_permit_watches, NULL);
	plan_permit_tick(true);
	for (const struct permit_record *r = permit_records; r->kind != NULL; r++)
		registry_watch(r->kind, permit_checks[r->name], NULL);
}

void permit_watches_stop(void)
{
	timer_free(&permit_watches.tick);
	file_watch_free(&permit_watches.users_file);
}

void permit_watches_close(void)
{
	while (permit_watches.tables != NULL) {
		struct permit_table *t = permit_watches.tables;

		permit_watches.tables = t->next;
		free(t);
	}
	own_permits = NULL;
}
