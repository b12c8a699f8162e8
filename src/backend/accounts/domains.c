/* domains.c - the registry's thread keeps the quotas current, and a thread of its own counts and publishes. */
#include "domains.h"

#include <stdlib.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "domain_count.h"
#include "domain_usage.h"
#include "registry.h"
#include "sieve_records.h"
#include "store_quotas.h"
#include "strict_accounts.h"
#include "thread.h"
#include "user_name.h"

_Static_assert(PARTITIONS_MAX <= STORE_QUOTAS_MAX_PARTITIONS, "quotas must cover all partitions");

#define ROUND_S 1
#define SMALL_CHANGE_MS 30000 /* the delay before a change that does not matter is published */
#define MIN_SHARES 16

struct domain_quota {
	char *root;
	struct domain_usage published;
	uint64_t differs_since_ms; /* the count differs from the published figure; 0: it does not */
};

struct domains {
	struct backend *backend;
	struct domain_count *count;
	struct domain_watch *admins;
	struct store_quotas hook;
	atomic_bool has_quotas;
	atomic_size_t open_updates;
	pthread_t thread;
	bool has_thread;

	pthread_mutex_t lock;
	pthread_cond_t woken;
	bool is_stopping;
	struct map quotas; /* struct domain_quota, by domain; none is removed */
};

/* ---- enforcing ---- */

bool domains_quota(struct domains *d, struct bytes domain, struct quota *q_r)
{
	struct domain_usage usage = { 0 };
	const struct domain_quota *q;

	(void)pthread_mutex_lock(&d->lock);
	q = map_get(&d->quotas, domain);
	if (q != NULL)
		usage = q->published;
	(void)pthread_mutex_unlock(&d->lock);
	if (!usage.is_limited)
		return false;
	(void)domain_count_bytes(d->count, domain, &usage.here);
	*q_r = (struct quota){ .root = bytes_of(q->root),
		               .limits.is_limited[QUOTA_STORAGE] = true,
		               .limits.limit[QUOTA_STORAGE] = usage.limit_kb,
		               .used[QUOTA_STORAGE] = usage.here + usage.elsewhere };
	return true;
}

bool domains_quota_of(struct domains *d, struct bytes mailbox, struct quota *q_r)
{
	struct buffer domain = { 0 };
	const bool has = atomic_load(&d->has_quotas) && !bytes_equal_str(mailbox, OUTBOX_NAME) &&
	                 domain_of_mailbox(d->backend->cfg, mailbox, &domain) &&
	                 domains_quota(d, buffer_bytes(&domain), q_r);

	buffer_fini(&domain);
	return has;
}

static bool quota_for_writer(void *arg, struct bytes mailbox, struct quota *q_r)
{
	return domains_quota_of(arg, mailbox, q_r);
}

/* ---- following the registry ---- */

struct quota_load {
	struct domains *domains;
	struct registry_txn *txn;
};

/* NAME is that of a domain or of a usage record. */
static bool load_quota(void *arg, struct bytes name, const json_t *record)
{
	const struct quota_load *load = arg;
	struct domains *d = load->domains;
	const struct bytes domain = domain_usage_domain(name);
	const struct domain_usage usage = domain_usage_read(load->txn, domain, bytes_of(d->backend->server));
	struct domain_quota *q;

	if (registry_has_failed(load->txn, NULL))
		return false;
	(void)pthread_mutex_lock(&d->lock);
	q = map_get(&d->quotas, domain);
	if (q == NULL && (usage.is_limited || usage.here > 0)) {
		q = must_calloc(1, sizeof(*q));
		q->root = must_printf("@%.*s", BYTES_FMT(domain));
		(void)map_put(&d->quotas, domain, q);
		atomic_store(&d->has_quotas, true);
	}
	if (q != NULL)
		q->published = usage;
	(void)pthread_mutex_unlock(&d->lock);
	return true;
}

static void load_quotas(struct domains *d, const char *kind, struct bytes name)
{
	struct quota_load load = { d, registry_read() };

	if (name.n > 0)
		(void)load_quota(&load, name, NULL);
	else
		registry_list(load.txn, kind, BYTES_NONE, BYTES_NONE, load_quota, &load);
	registry_end(&load.txn);
}

static void on_domain_record(void *arg, struct bytes name)
{
	load_quotas(arg, DOMAIN_RECORDS, name);
}

static void on_usage_record(void *arg, struct bytes name)
{
	load_quotas(arg, USAGE_RECORDS, name);
}

/* The rights and mailbox names of a session are chosen at its login. */
static void on_admin_changed(void *arg, struct bytes user)
{
	backend_end_user(arg, user);
}

/* ---- publishing ---- */

/* One update of the registry: figures, or domains to create. */
struct publication {
	struct domains *domains;
	struct publication *next;
	struct arena arena;
	size_t count;
	struct {
		struct bytes domain;
		uint64_t bytes;
		bool is_new;
	} at[REGISTRY_MAX_KEYS];
};

static void add_publication(struct domains *d, struct publication **list, struct bytes domain, uint64_t bytes,
                            bool is_new)
{
	struct publication *p = *list;

	if (p == NULL || p->count == REGISTRY_MAX_KEYS) {
		p = must_calloc(1, sizeof(*p));
		p->domains = d;
		p->next = *list;
		*list = p;
	}
	p->at[p->count].domain = arena_copy(&p->arena, domain);
	p->at[p->count].bytes = bytes;
	p->at[p->count++].is_new = is_new;
}

static bool write_publication(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct publication *p = arg;

	for (size_t i = 0; i < p->count; i++) {
		if (p->at[i].is_new)
			domain_ensure(t, p->at[i].domain);
		else
			domain_usage_write(t, p->at[i].domain, bytes_of(p->domains->backend->server), p->at[i].bytes);
	}
	return true;
}

/* After a failure the figures still differ from the records, so the next round sends them again. */
static void publication_done(void *arg, const struct fault *why)
{
	struct publication *p = arg;

	for (size_t i = 0; why != NULL && i < p->count; i++) {
		if (p->at[i].is_new)
			domain_count_put_back(p->domains->count, p->at[i].domain);
	}
	atomic_fetch_sub(&p->domains->open_updates, 1);
	arena_fini(&p->arena);
	free(p);
}

static uint64_t distance(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

/* Whether the other servers need to know that this one has BYTES now. All unpublished changes together stay below half
 * of the distance to the limit, so they cannot hide that it was crossed. */
static bool is_significant(const struct domain_usage *u, uint64_t bytes)
{
	const uint64_t limit = u->limit_kb > UINT64_MAX / 1024 ? UINT64_MAX : u->limit_kb * 1024;
	const uint64_t shares = 2 * (u->servers + 1) > MIN_SHARES ? 2 * (u->servers + 1) : MIN_SHARES;
	const uint64_t change = distance(bytes, u->here);

	return u->here == 0 || bytes == 0 || change >= limit / 100 ||
	       change >= distance(limit, u->here + u->elsewhere) / shares;
}

static void collect_figures(struct domains *d, struct publication **list)
{
	const uint64_t now_ms = clock_mono_ms();
	struct map_iter it = { 0 };
	struct bytes domain;
	void *value;

	(void)pthread_mutex_lock(&d->lock);
	while (map_next(&d->quotas, &it, &domain, &value)) {
		struct domain_quota *q = value;
		uint64_t bytes = 0;

		if (q->published.is_limited && !domain_count_bytes(d->count, domain, &bytes))
			continue;
		if (bytes == q->published.here) {
			q->differs_since_ms = 0;
		} else if (is_significant(&q->published, bytes) ||
		           (q->differs_since_ms != 0 && now_ms - q->differs_since_ms >= SMALL_CHANGE_MS)) {
			add_publication(d, list, domain, bytes, false);
			q->differs_since_ms = 0;
		} else if (q->differs_since_ms == 0) {
			q->differs_since_ms = now_ms;
		}
	}
	(void)pthread_mutex_unlock(&d->lock);
}

static void collect_new_domains(struct domains *d, struct publication **list)
{
	struct registry_txn *t = registry_read();
	struct buffer domain = { 0 };

	while (accounts_are_kept(t) && domain_count_take_new(d->count, &domain)) {
		if (!domain_exists(t, buffer_bytes(&domain)) &&
		    strict_check_domain(t, d->backend->cfg, buffer_bytes(&domain), NULL))
			add_publication(d, list, buffer_bytes(&domain), 0, true);
		buffer_clear(&domain);
	}
	buffer_fini(&domain);
	registry_end(&t);
}

static void publish(struct domains *d)
{
	struct publication *list = NULL;

	if (atomic_load(&d->open_updates) > 0 || !backend_may_serve(d->backend) || !registry_can_update())
		return;
	collect_figures(d, &list);
	collect_new_domains(d, &list);
	while (list != NULL) {
		struct publication *p = list;

		list = p->next;
		atomic_fetch_add(&d->open_updates, 1);
		registry_update(write_publication, publication_done, p);
	}
}

/* False: the thread is to end. */
static bool pause_for(struct domains *d, time_t seconds)
{
	struct timespec until;
	bool is_stopping;

	(void)clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += seconds;
	(void)pthread_mutex_lock(&d->lock);
	while (seconds > 0 && !d->is_stopping && pthread_cond_timedwait(&d->woken, &d->lock, &until) == 0)
		continue;
	is_stopping = d->is_stopping;
	(void)pthread_mutex_unlock(&d->lock);
	return !is_stopping;
}

static void *domains_main(void *arg)
{
	struct domains *d = arg;
	bool has_more;

	do {
		has_more = user_names_have_domains(d->backend->cfg) && domain_count_scan(d->count);
		if (!has_more)
			publish(d);
	} while (pause_for(d, has_more ? 0 : ROUND_S));
	return NULL;
}

/* ---- life ---- */

void domains_changed(struct domains *d, size_t partition, const struct store_changes *changes)
{
	domain_count_changed(d->count, partition, changes);
}

void domains_replaced(struct domains *d)
{
	domain_count_reset(d->count);
}

struct domains *domains_new(struct backend *b, struct fault *why)
{
	struct domains *d = must_calloc(1, sizeof(*d));
	pthread_condattr_t monotonic;

	d->backend = b;
	d->count = domain_count_new(b->cfg, b->stores);
	(void)pthread_mutex_init(&d->lock, NULL);
	(void)pthread_condattr_init(&monotonic);
	(void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	(void)pthread_cond_init(&d->woken, &monotonic);
	(void)pthread_condattr_destroy(&monotonic);
	load_quotas(d, DOMAIN_RECORDS, BYTES_NONE);
	d->has_thread = thread_start(&d->thread, "domains", domains_main, d, why);
	if (!d->has_thread) {
		domains_free(&d);
		return NULL;
	}
	d->hook = (struct store_quotas){ b->stores->stores, b->stores->count, quota_for_writer, d };
	for (size_t i = 0; i < b->stores->count; i++)
		store_use_quotas(b->stores->stores[i], &d->hook);
	registry_watch(DOMAIN_RECORDS, on_domain_record, d);
	registry_watch(USAGE_RECORDS, on_usage_record, d);
	d->admins = domain_watch_admins(on_admin_changed, b);
	return d;
}

void domains_join(struct domains *d)
{
	if (d == NULL || !d->has_thread)
		return;
	(void)pthread_mutex_lock(&d->lock);
	d->is_stopping = true;
	(void)pthread_cond_signal(&d->woken);
	(void)pthread_mutex_unlock(&d->lock);
	(void)pthread_join(d->thread, NULL);
	d->has_thread = false;
}

void domains_free(struct domains **d)
{
	struct map_iter it = { 0 };
	struct bytes domain;
	void *value;

	if (*d == NULL)
		return;
	domains_join(*d);
	while (map_next(&(*d)->quotas, &it, &domain, &value)) {
		free(((struct domain_quota *)value)->root);
		free(value);
	}
	map_fini(&(*d)->quotas);
	domain_watch_free(&(*d)->admins);
	domain_count_free(&(*d)->count);
	(void)pthread_cond_destroy(&(*d)->woken);
	(void)pthread_mutex_destroy(&(*d)->lock);
	free(*d);
	*d = NULL;
}
