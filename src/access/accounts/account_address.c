/* account_address.c - follows aliases in both directions. */
#include "account_address.h"

#include "names.h"

/* A user wins over an alias, and an alias without a domain is valid only in ours. */
bool account_alias_targets(struct registry_txn *t, const struct config *config, struct bytes address,
                           struct address_targets *targets)
{
	const struct bytes real = address_follow_domain(t, config, address, targets->arena);
	const struct bytes key = address_key(config, real, targets->arena), name = alias_find(t, key);
	struct account account;

	if (address_account(t, config, real, &account)) {
		if (bytes_equal(real, address))
			return false;
		address_targets_add(targets, (struct address_target){ TARGET_ACCOUNT, account.id, account.name });
		return true;
	}
	if (name.n == 0 || (name.n < key.n && !address_domain_is_ours(t, config, address_split(key).domain)))
		return false;
	(void)alias_expand(t, name, targets, NULL);
	return true;
}

enum alias_owner account_alias_owner(struct registry_txn *t, const struct config *config, struct bytes user,
                                     struct bytes address, struct arena *a)
{
	struct address_targets targets = { .arena = a };

	if (!account_alias_targets(t, config, address, &targets))
		return NOT_AN_ALIAS;
	for (size_t i = 0; i < targets.count; i++) {
		if (names_same_user(config, bytes_of(targets.at[i].user), user))
			return ALIAS_OF_USER;
	}
	return ALIAS_OF_OTHERS;
}

static bool copy_first_domain(void *to, struct bytes name, const json_t *record)
{
	(void)record;
	buffer_add(to, name);
	return false;
}

struct bytes account_main_address(struct registry_txn *t, const struct config *config, struct bytes user,
                                  const char *server, struct arena *a)
{
	struct buffer domain = { 0 };
	const char *address;

	if (bytes_find(user, '@') < user.n)
		return user;
	buffer_add(&domain, bytes_of(config_string(config, "defaultdomain")));
	if (domain.n == 0)
		registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, copy_first_domain, &domain);
	if (domain.n == 0)
		buffer_add_str(&domain, server);
	address = arena_printf(a, "%.*s@%.*s", BYTES_FMT(user), BYTES_FMT(buffer_bytes(&domain)));
	buffer_fini(&domain);
	return bytes_of(address);
}

bool account_has_domain(struct registry_txn *t, const struct config *config, const struct account *account,
                        struct bytes domain, struct arena *a)
{
	struct bytes own;

	if (address_domain_is_ours(t, config, domain))
		return true;
	own = account_main_address(t, config, bytes_of(account->name), account->server, a);
	return bytes_equal_nocase(domain, address_split(own).domain);
}

/* Each text is in it once, and further ones are dropped when it is full. */
struct address_set {
	struct arena *arena;
	struct bytes at[ACCOUNT_MAX_LISTED_ADDRESSES];
	size_t count;
};

static bool add_to_address_set(void *arg, struct bytes text)
{
	struct address_set *s = arg;
	size_t i = 0;

	while (i < s->count && !bytes_equal_nocase(s->at[i], text))
		i++;
	if (i == s->count && i < ACCOUNT_MAX_LISTED_ADDRESSES)
		s->at[s->count++] = arena_copy(s->arena, text);
	return s->count < ACCOUNT_MAX_LISTED_ADDRESSES;
}

static bool add_domain_to_set(void *set, struct bytes name, const json_t *record)
{
	(void)record;
	return add_to_address_set(set, name);
}

/* Add NAME if it reaches ACCOUNT. A name without a domain gets DOMAIN. A catch-all is no address. */
static void offer_account_address(struct registry_txn *t, const struct config *config, const struct account *account,
                                  struct bytes name, struct bytes domain, struct address_set *found)
{
	const size_t at = bytes_rfind(name, '@');
	struct arena a = { 0 };
	struct account owner;

	if (at == name.n)
		name = bytes_of(arena_printf(&a, "%.*s@%.*s", BYTES_FMT(name), BYTES_FMT(domain)));
	if (at > 0 && (account_at_address(t, config, name, &a, &owner)
	                       ? bytes_equal_str(bytes_of(owner.id), account->id)
	                       : account_alias_owner(t, config, bytes_of(account->name), name, &a) == ALIAS_OF_USER))
		(void)add_to_address_set(found, name);
	arena_fini(&a);
}

size_t account_addresses(struct registry_txn *t, const struct config *config, const struct account *account,
                         struct arena *a, struct bytes **list_r)
{
	struct address_set names = { .arena = a }, domains = { .arena = a }, *found = arena_zalloc(a, sizeof(*found));
	const struct bytes user = bytes_of(account->name);

	found->arena = a;
	(void)add_to_address_set(found, account_main_address(t, config, user, account->server, a));
	(void)add_to_address_set(&domains, address_split(found->at[0]).domain);
	if (config_is_set(config, "defaultdomain"))
		(void)add_to_address_set(&domains, bytes_of(config_string(config, "defaultdomain")));
	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, add_domain_to_set, &domains);
	aliases_of_account(t, bytes_of(account->id), add_to_address_set, &names);
	for (size_t i = 0; i < names.count; i++)
		aliases_of_alias(t, names.at[i], add_to_address_set, &names);
	(void)add_to_address_set(&names, user);
	for (size_t d = 0; d < domains.count && found->count < ACCOUNT_MAX_LISTED_ADDRESSES; d++) {
		for (size_t i = 0; i < names.count; i++) {
			const struct address parts = address_split(names.at[i]);

			if (d == 0 || parts.domain.n == 0)
				offer_account_address(t, config, account, names.at[i], domains.at[d], found);
			if (parts.domain.n > 0 && bytes_equal(parts.domain, alias_domain_target(t, domains.at[d])))
				offer_account_address(t, config, account, parts.local, domains.at[d], found);
		}
	}
	*list_r = found->at;
	return found->count;
}

bool account_at_address(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                        struct account *account)
{
	const struct bytes domain = address_split(address).domain;
	struct address_targets targets = { .arena = a };

	if (domain.n == 0 || address.n > ADDRESS_MAX_LENGTH)
		return false;
	if (address_account(t, config, address, account))
		return account_has_domain(t, config, account, domain, a);
	return account_alias_targets(t, config, address, &targets) && targets.count == 1 &&
	       targets.at[0].kind == TARGET_ACCOUNT && account_by_id(t, bytes_of(targets.at[0].value), account);
}
