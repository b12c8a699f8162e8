/* domains.c - the registry's thread keeps the quotas current, and a background job counts and publishes. */
#include "domains.h"

#include <stdlib.h>

#include "admins_with_mail.h"
#include "alloc.h"
#include "background.h"
#include "clock.h"
#include "domain_count.h"
#include "domain_usage.h"
#include "quota.h"
#include "registry.h"
#include "sieve_records.h"
#include "store_quotas.h"
#include "strict_accounts.h"
#include "user_name.h"

static_assert(PARTITIONS_MAX <= STORE_QUOTAS_MAX_PARTITIONS, "quotas must cover all partitions");

#define SMALL_CHANGE_MS 30000 /* the delay before a change that does not matter is published */
#define DOMAIN_COUNT_MS 1000  /* after a change */
#define DOMAIN_RESTING_MS 60000
#define MIN_SHARES 16

extern struct background_job domain_usage;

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

	pthread_mutex_t lock;
	struct map quotas; /* struct domain_quota, by domain; none is removed */
};

static uint64_t all_domain_bytes(struct domain_bytes bytes)
{
	return bytes.mail + bytes.hidden;
}

/* ---- enforcing ---- */

static bool read_domain_quota(struct domains *d, struct bytes domain, bool counts_hidden, struct quota *q_r)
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
		               .used[QUOTA_STORAGE] = usage.here.mail + usage.elsewhere.mail };
	if (counts_hidden)
		q_r->used[QUOTA_STORAGE] += usage.here.hidden + usage.elsewhere.hidden;
	return true;
}

static bool read_domain_quota_of(struct domains *d, struct bytes mailbox, bool counts_hidden, struct quota *q_r)
{
	struct buffer domain = { 0 };
	const bool has = atomic_load(&d->has_quotas) && !bytes_equal_str(mailbox, OUTBOX_NAME) &&
	                 domain_of_mailbox(d->backend->cfg, mailbox, &domain) &&
	                 read_domain_quota(d, buffer_bytes(&domain), counts_hidden, q_r);

	buffer_fini(&domain);
	return has;
}

bool domains_quota(struct domains *d, struct bytes domain, struct quota *q_r)
{
	return read_domain_quota(d, domain, false, q_r);
}

bool domains_quota_of(struct domains *d, struct bytes mailbox, struct quota *q_r)
{
	return read_domain_quota_of(d, mailbox, false, q_r);
}

bool domains_have_hidden_room(struct domains *d, struct bytes root, uint64_t size)
{
	const uint64_t more[QUOTA_RESOURCES] = { [QUOTA_STORAGE] = size };
	struct quota q;

	return !read_domain_quota_of(d, root, true, &q) || !quota_is_exceeded_by(&q, more);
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
	if (q == NULL && (usage.is_limited || all_domain_bytes(usage.here) > 0)) {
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
	background_wake(&domain_usage, DOMAIN_COUNT_MS);
}

static void on_usage_record(void *arg, struct bytes name)
{
	load_quotas(arg, USAGE_RECORDS, name);
	background_wake(&domain_usage, DOMAIN_COUNT_MS);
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
		struct domain_bytes bytes;
		bool is_new;
	} at[REGISTRY_MAX_KEYS];
};

static void add_publication(struct domains *d, struct publication **list, struct bytes domain,
                            struct domain_bytes bytes, bool is_new)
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

static uint64_t distance(uint64_t a, uint64_t b)
{
	return a > b ? a - b : b - a;
}

/* Whether the other servers need to know that this one has BYTES now. All unpublished changes together stay below half
 * of the distance to the limit, so they cannot hide that it was crossed. */
static bool is_significant(const struct domain_usage *u, struct domain_bytes bytes)
{
	const uint64_t limit = u->limit_kb > UINT64_MAX / 1024 ? UINT64_MAX : u->limit_kb * 1024;
	const uint64_t shares = 2 * (u->servers + 1) > MIN_SHARES ? 2 * (u->servers + 1) : MIN_SHARES;
	const uint64_t change = distance(bytes.mail, u->here.mail) + distance(bytes.hidden, u->here.hidden);

	return u->here.mail == 0 || bytes.mail == 0 || change >= limit / 100 ||
	       change >= distance(limit, u->here.mail + u->elsewhere.mail) / shares ||
	       change >= distance(limit, all_domain_bytes(u->here) + all_domain_bytes(u->elsewhere)) / shares;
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
		struct domain_bytes bytes = { 0 };

		if (q->published.is_limited && !domain_count_bytes(d->count, domain, &bytes))
			continue;
		if (bytes.mail == q->published.here.mail && bytes.hidden == q->published.here.hidden) {
			q->differs_since_ms = 0;
		} else if (is_significant(&q->published, bytes) ||
		           (q->differs_since_ms != 0 && now_ms - q->differs_since_ms >= SMALL_CHANGE_MS)) {
			add_publication(d, list, domain, bytes, false);
			q->differs_since_ms = 0;
		} else if (q->differs_since_ms == 0) {
			q->differs_since_ms = now_ms;
		}
		if (q->differs_since_ms != 0)
			background_wake(&domain_usage, q->differs_since_ms + SMALL_CHANGE_MS - now_ms);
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
			add_publication(d, list, buffer_bytes(&domain), (struct domain_bytes){ 0 }, true);
		buffer_clear(&domain);
	}
	buffer_fini(&domain);
	registry_end(&t);
}

/* After a failure the figures still differ from the records, so the next run sends them again. */
static bool publish_domains(struct task *t, struct domains *d)
{
	struct publication *list = NULL;
	bool ok = true;

	collect_figures(d, &list);
	collect_new_domains(d, &list);
	while (list != NULL) {
		struct publication *p = list;

		list = p->next;
		ok = ok && task_update_registry(t, write_publication, p);
		for (size_t i = 0; !ok && i < p->count; i++) {
			if (p->at[i].is_new)
				domain_count_put_back(d->count, p->at[i].domain);
		}
		arena_fini(&p->arena);
		free(p);
	}
	return ok;
}

static bool count_domains(struct task *t)
{
	struct backend *b = t->backend;

	if (user_names_have_domains(b->cfg))
		domain_count_scan(b->domains->count, t);
	t->tenure = backend_tenure(b);
	if (!backend_may_serve(b) || !registry_can_update())
		return background_term() == 0;
	return publish_domains(t, b->domains);
}

static uint64_t domain_interval_ms(const struct backend *b)
{
	return DOMAIN_RESTING_MS;
}

/* A replica counts too, so that it can enforce the quotas as soon as it becomes the master. */
struct background_job domain_usage = {
	.name = "domain-usage",
	.run = count_domains,
	.runs_on_replicas = true,
	.on_new_term = true,
	.on_records = SITE_RECORDS,
	.interval_ms = domain_interval_ms,
};

/* ---- life ---- */

void domains_changed(struct domains *d, size_t partition, const struct store_changes *changes)
{
	domain_count_changed(d->count, partition, changes);
	admins_with_mail_note_commit();
	if (user_names_have_domains(d->backend->cfg))
		background_wake(&domain_usage, DOMAIN_COUNT_MS);
}

void domains_replaced(struct domains *d)
{
	domain_count_reset(d->count);
	background_wake(&domain_usage, DOMAIN_COUNT_MS);
}

struct domains *domains_new(struct backend *b)
{
	struct domains *d = must_calloc(1, sizeof(*d));

	d->backend = b;
	d->count = domain_count_new(b->cfg, b->stores);
	(void)pthread_mutex_init(&d->lock, NULL);
	load_quotas(d, DOMAIN_RECORDS, BYTES_NONE);
	d->hook = (struct store_quotas){ b->stores->stores, b->stores->count, quota_for_writer, d };
	for (size_t i = 0; i < b->stores->count; i++)
		store_use_quotas(b->stores->stores[i], &d->hook);
	registry_watch(DOMAIN_RECORDS, on_domain_record, d);
	registry_watch(USAGE_RECORDS, on_usage_record, d);
	d->admins = domain_watch_admins(on_admin_changed, b);
	return d;
}

void domains_free(struct domains **d)
{
	struct map_iter it = { 0 };
	struct bytes domain;
	void *value;

	if (*d == NULL)
		return;
	while (map_next(&(*d)->quotas, &it, &domain, &value)) {
		free(((struct domain_quota *)value)->root);
		free(value);
	}
	map_fini(&(*d)->quotas);
	domain_watch_free(&(*d)->admins);
	domain_count_free(&(*d)->count);
	(void)pthread_mutex_destroy(&(*d)->lock);
	free(*d);
	*d = NULL;
}
