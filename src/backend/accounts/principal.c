/* principal.c - finds principals in the registry. */
#include "principal.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <xxhash.h>

#include "group.h"
#include "jmap_json.h"
#include "mail_mailbox.h"
#include "map.h"
#include "registry.h"
#include "user_name.h"

#define CACHED_DOMAIN_HASHES 256

struct bytes principal_id_of(struct registry_txn *t, const struct config *config, struct bytes identifier)
{
	struct buffer id = { 0 }, scratch = { 0 };
	struct account account;
	const char *kept;

	if (!user_name_is_acl_keyword(identifier) &&
	    account_by_name(t, config, names_decode_user(identifier, &scratch), &account)) {
		buffer_add_str(&id, account.id);
	} else if (identifier.n <= PRINCIPAL_MAX_NAMED_IDENTIFIER) {
		buffer_clear(&scratch);
		user_name_canonical(config, user_name_short(config, identifier), &scratch);
		principal_add_named_id(&id, buffer_bytes(&scratch));
	}
	kept = registry_copy(t, buffer_bytes(&id));
	buffer_fini(&id);
	buffer_fini(&scratch);
	return bytes_of(kept);
}

bool principal_is_user(struct bytes id)
{
	return id.n == ACCOUNT_ID_LENGTH && id.p[0] != 'N';
}

static bool find_user_principal(struct registry_txn *t, const struct mail_user *u, struct principal *p)
{
	struct account account;

	return account_by_id(t, p->id, &account) && principal_of_account(u->server->cfg, u->names.user, &account, p);
}

static bool find_group_principal(struct registry_txn *t, const struct mail_user *u, struct principal *p)
{
	const struct bytes hex = bytes_from(p->id, 1);
	uint8_t identifier[PRINCIPAL_MAX_NAMED_IDENTIFIER];

	if (hex.n / 2 > sizeof(identifier) || !bytes_read_hex(hex, identifier, hex.n / 2) ||
	    !mail_acl_is_identifier(bytes_make(identifier, hex.n / 2)))
		return false;
	p->name = p->identifier = bytes_of(registry_copy(t, bytes_make(identifier, hex.n / 2)));
	p->is_group = true;
	if (!bytes_equal(principal_id_of(t, u->server->cfg, p->identifier), p->id))
		return false;
	if (!bytes_starts(p->identifier, BYTES_LIT(PRINCIPAL_GROUP_PREFIX)))
		return bytes_equal_str(p->identifier, "anyone");
	p->name = bytes_from(p->identifier, strlen(PRINCIPAL_GROUP_PREFIX));
	return p->name.n > 0 && principal_is_in_domain_of(u->server->cfg, u->names.user, p->name) &&
	       !acl_is_unknown_group(u->server->names.groups, p->identifier);
}

bool principal_find(struct registry_txn *t, const struct mail_user *u, struct bytes id, struct principal *p)
{
	if (!jmap_is_id(id))
		return false;
	*p = (struct principal){ .id = bytes_of(registry_copy(t, id)) };
	return principal_is_user(id) ? find_user_principal(t, u, p) : find_group_principal(t, u, p);
}

const char *principal_type(const struct principal *p)
{
	return p->is_group ? "group" : p->is_room ? "location" : "individual";
}

/* Whether TEXT can stand in an addr-spec without quotes. */
static bool is_plain_address(struct bytes text)
{
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] > '~' || strchr(" \"(),:;<>[\\]", text.p[i]) != NULL)
			return false;
		if (text.p[i] == '.' && (i == 0 || i + 1 == text.n || text.p[i + 1] == '.' || text.p[i + 1] == '@'))
			return false;
	}
	return bytes_find(text, '@') == bytes_rfind(text, '@');
}

bool principal_email(const struct config *config, const struct principal *p, struct buffer *to)
{
	const char *domain = config_string(config, "defaultdomain");
	const bool has_domain = bytes_find(p->identifier, '@') < p->identifier.n;

	if (p->is_group || (!has_domain && domain == NULL) || !is_plain_address(p->identifier))
		return false;
	buffer_add(to, p->identifier);
	if (!has_domain)
		buffer_addf(to, "@%s", domain);
	return true;
}

/* ---- the hash of a domain's principals; like the registry, its cache belongs to the process ---- */

static pthread_once_t principal_watch_once = PTHREAD_ONCE_INIT;
static _Atomic uint64_t principal_generation = 1;
static pthread_mutex_t domain_hashes_lock = PTHREAD_MUTEX_INITIALIZER;
static struct domain_hash {
	uint64_t domain, generation, hash;
} domain_hashes[CACHED_DOMAIN_HASHES];

static void on_principal_changed(void *arg, struct bytes name)
{
	principal_generation++;
}

static void watch_principals(void)
{
	registry_watch(ACCOUNT_RECORDS, on_principal_changed, NULL);
	registry_watch(GROUP_RECORDS, on_principal_changed, NULL);
}

static void hash_principal(void *arg, const struct principal *p)
{
	const struct bytes parts[] = { p->id, p->identifier, p->name };
	uint64_t hash = p->is_room;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		hash = XXH3_64bits_withSeed(parts[i].p, parts[i].n, hash);
	*(uint64_t *)arg += hash; /* members list them in different orders */
}

static bool compute_principals_hash(const struct mail_user *u, uint64_t *hash_r)
{
	struct registry_txn *t = registry_read();
	bool ok;

	*hash_r = 0;
	principals_each(t, u->server->cfg, u->names.user, BYTES_NONE, hash_principal, hash_r);
	ok = !registry_has_failed(t, NULL);
	registry_end(&t);
	return ok;
}

bool principals_hash(const struct mail_user *u, uint64_t *hash_r)
{
	const uint64_t domain = map_hash(user_name_domain(u->server->cfg, u->names.user));
	struct domain_hash *cached = &domain_hashes[domain % CACHED_DOMAIN_HASHES];
	uint64_t generation;
	bool is_cached;

	if (!registry_suits(REGISTRY_TO_READ))
		return false;
	pthread_once(&principal_watch_once, watch_principals);
	generation = principal_generation; /* before the records are read */
	pthread_mutex_lock(&domain_hashes_lock);
	is_cached = cached->domain == domain && cached->generation == generation;
	*hash_r = cached->hash;
	pthread_mutex_unlock(&domain_hashes_lock);
	if (is_cached)
		return true;
	if (!compute_principals_hash(u, hash_r))
		return false;
	pthread_mutex_lock(&domain_hashes_lock);
	*cached = (struct domain_hash){ domain, generation, *hash_r };
	pthread_mutex_unlock(&domain_hashes_lock);
	return true;
}
