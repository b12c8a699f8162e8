/* fe_unsigned.c - the status is read often, so the domains are counted again only after a change. */
#include "fe_unsigned.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "dkim_keys.h"
#include "domain.h"
#include "json.h"
#include "registry.h"

struct unsigned_domains {
	size_t count;
	char first[DOMAIN_MAX_LENGTH + 1];
};

struct unsigned_search {
	struct registry_txn *txn;
	struct unsigned_domains found;
};

/* A process has one frontend. */
static struct {
	atomic_bool is_outdated;
	pthread_mutex_t lock; /* guards DOMAINS */
	struct unsigned_domains domains;
} unsigned_cache = { .lock = PTHREAD_MUTEX_INITIALIZER };

static bool count_unsigned_domain(void *arg, struct bytes domain, const json_t *record)
{
	struct unsigned_search *s = arg;
	const struct dkim_keys keys = dkim_keys_read(s->txn, domain);

	if (dkim_keys_find(&keys, DKIM_ACTIVE) == NULL && s->found.count++ == 0)
		(void)snprintf(s->found.first, sizeof(s->found.first), "%.*s", BYTES_FMT(domain));
	return true;
}

static void count_unsigned_domains(void)
{
	struct unsigned_search s = { .txn = registry_read() };

	registry_list(s.txn, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, count_unsigned_domain, &s);
	if (registry_has_failed(s.txn, NULL))
		unsigned_cache.is_outdated = true;
	else
		unsigned_cache.domains = s.found;
	registry_end(&s.txn);
}

void fe_unsigned_json(struct buffer *to)
{
	struct unsigned_domains domains;

	(void)pthread_mutex_lock(&unsigned_cache.lock);
	if (registry_can_update() && atomic_exchange(&unsigned_cache.is_outdated, false))
		count_unsigned_domains();
	domains = unsigned_cache.domains;
	(void)pthread_mutex_unlock(&unsigned_cache.lock);
	if (domains.count == 0)
		return;
	json_key(to, "unsigned_domains");
	buffer_add_u8(to, '{');
	json_key_u64(to, "count", domains.count);
	json_key_string(to, "first", bytes_of(domains.first));
	buffer_add_u8(to, '}');
}

static void outdate_unsigned_domains(void *arg, struct bytes name)
{
	unsigned_cache.is_outdated = true;
}

void fe_unsigned_begin(void)
{
	registry_watch(DOMAIN_RECORDS, outdate_unsigned_domains, NULL);
	registry_watch(DKIM_RECORDS, outdate_unsigned_domains, NULL);
}
