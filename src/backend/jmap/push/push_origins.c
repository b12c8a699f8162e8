/* push_origins.c - a table of the most recently used push services.
 *
 * Apple refuses a token without a contact in a public domain, and asks senders to make at most one token an hour. Users
 * choose the services, so the table is limited, and the status distinguishes failures that affect only one account. */
#include "push_origins.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "account_address.h"
#include "alloc.h"
#include "clock.h"
#include "json.h"
#include "list.h"
#include "map.h"
#include "registry.h"
#include "web_push.h"

#define MAX_KNOWN_ORIGINS 1024
#define VAPID_LIFETIME_S (12 * 3600) /* services accept up to 24 hours */
#define VAPID_REUSE_S (2 * 3600)
#define MIN_REPORTED_FAILURES 3
#define FAILURES_SHOWN_MS (2 * 3600 * 1000) /* a message is retried at least once an hour */

struct known_origin {
	struct list in_order;
	char *name;
	struct buffer token;
	int64_t signed_s;
	uint64_t signer; /* a hash of the token's key and contact */

	uint64_t failures; /* since the last success */
	uint64_t failed_ms;
	long status;
	uint64_t account; /* a hash of the root of the last failure */
	bool affects_several;
};

struct push_origins {
	const struct config *config;
	pthread_mutex_t lock; /* guards the rest */
	struct map by_name;
	struct list order; /* the least recently used is the first */
};

static void forget_oldest_origin(struct push_origins *o)
{
	struct known_origin *k = LIST_OBJECT(list_shift(&o->order), struct known_origin, in_order);

	(void)map_take(&o->by_name, bytes_of(k->name));
	buffer_fini(&k->token);
	free(k->name);
	free(k);
}

static struct known_origin *use_known_origin(struct push_origins *o, const char *name)
{
	struct known_origin *k = map_get(&o->by_name, bytes_of(name));

	if (k != NULL) {
		list_remove(&k->in_order);
	} else {
		if (o->by_name.n == MAX_KNOWN_ORIGINS)
			forget_oldest_origin(o);
		k = must_calloc(1, sizeof(*k));
		k->name = must_strdup(name);
		(void)map_put(&o->by_name, bytes_of(name), k);
	}
	list_push(&o->order, &k->in_order);
	return k;
}

/* ---- tokens ---- */

/* Returns an empty string if the site has no domain. */
static const char *push_contact_of(struct registry_txn *t, const struct config *config, struct arena *a)
{
	struct bytes address;

	if (bytes_of(config_string(config, "jmap_push_contact")).n > 0)
		return config_string(config, "jmap_push_contact");
	if (config_is_set(config, "site_domain"))
		return arena_printf(a, "mailto:postmaster@%s", config_string(config, "site_domain"));
	address = account_main_address(t, config, BYTES_LIT("postmaster"), "", a);
	return bytes_ends(address, BYTES_LIT("@")) ? "" : arena_printf(a, "mailto:%.*s", BYTES_FMT(address));
}

static void renew_vapid_token(struct known_origin *k, const json_t *key, const char *contact)
{
	const uint64_t signer = map_hash(json_get_bytes(key, "public")) ^ map_hash(bytes_of(contact));
	const int64_t now = clock_wall_s();
	struct web_push_pair pair;

	if (k->token.n > 0 && k->signer == signer && llabs(now - k->signed_s) < VAPID_REUSE_S)
		return;
	buffer_clear(&k->token);
	k->signer = signer;
	k->signed_s = now;
	if (web_push_read_pair(key, &pair))
		(void)web_push_authorization(&pair, k->name, contact[0] != '\0' ? contact : NULL,
		                             now + VAPID_LIFETIME_S, &k->token);
	explicit_bzero(&pair, sizeof(pair));
}

const char *push_origins_authorization(struct push_origins *o, const char *origin, struct arena *a)
{
	struct registry_txn *t = registry_read();
	const json_t *key = registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD));
	const char *contact = push_contact_of(t, o->config, a), *field = NULL;
	struct known_origin *k;

	(void)pthread_mutex_lock(&o->lock);
	k = use_known_origin(o, origin);
	renew_vapid_token(k, key, contact);
	if (k->token.n > 0)
		field = arena_printf(a, "Authorization: %.*s", BYTES_FMT(buffer_bytes(&k->token)));
	(void)pthread_mutex_unlock(&o->lock);
	registry_end(&t);
	return field;
}

/* ---- failures ---- */

static bool has_failed_recently(const struct known_origin *k)
{
	return clock_mono_ms() - k->failed_ms < FAILURES_SHOWN_MS;
}

/* The statuses 404 and 410 are the ordinary end of a subscription. */
void push_origins_note(struct push_origins *o, const char *origin, const char *root, long status)
{
	const uint64_t account = map_hash(bytes_of(root));
	struct known_origin *k;

	(void)pthread_mutex_lock(&o->lock);
	k = use_known_origin(o, origin);
	if (status / 100 == 2 || !has_failed_recently(k))
		k->failures = 0;
	if (status / 100 != 2 && status != 404 && status != 410) {
		k->affects_several = k->failures > 0 && (k->affects_several || k->account != account);
		k->account = account;
		k->failures++;
		k->failed_ms = clock_mono_ms();
		k->status = status;
	}
	(void)pthread_mutex_unlock(&o->lock);
}

/* Returns NULL if no service keeps failing. */
static const struct known_origin *find_worst_origin(struct push_origins *o)
{
	const struct known_origin *worst = NULL;

	LIST_EACH(m, &o->order)
	{
		const struct known_origin *k = LIST_OBJECT(m, struct known_origin, in_order);

		if (k->failures < MIN_REPORTED_FAILURES || !has_failed_recently(k))
			continue;
		if (worst == NULL ||
		    (k->affects_several != worst->affects_several ? k->affects_several : k->failures > worst->failures))
			worst = k;
	}
	return worst;
}

void push_origins_json(struct push_origins *o, struct buffer *to)
{
	const struct known_origin *k;

	(void)pthread_mutex_lock(&o->lock);
	if ((k = find_worst_origin(o)) != NULL) {
		json_key(to, "push_refused");
		buffer_add_u8(to, '{');
		json_key_string(to, "origin", bytes_of(k->name));
		json_key_u64(to, "status", (uint64_t)k->status);
		json_key_bool(to, "several_users", k->affects_several);
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&o->lock);
}

struct push_origins *push_origins_new(const struct config *config)
{
	struct push_origins *o = must_calloc(1, sizeof(*o));

	o->config = config;
	(void)pthread_mutex_init(&o->lock, NULL);
	list_init(&o->order);
	return o;
}

void push_origins_free(struct push_origins **o)
{
	while (!list_is_empty(&(*o)->order))
		forget_oldest_origin(*o);
	map_fini(&(*o)->by_name);
	(void)pthread_mutex_destroy(&(*o)->lock);
	free(*o);
	*o = NULL;
}
