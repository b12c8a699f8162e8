/* account_address.c - follows aliases in both directions. */
#include "account_address.h"

#include "names.h"

/* False: ADDRESS is no alias. A user wins over an alias, and an alias without a domain is valid only in ours. */
static bool expand_alias_address(struct registry_txn *t, const struct config *config, struct bytes address,
                                 struct address_targets *targets)
{
	const struct bytes key = address_key(config, address, targets->arena), name = alias_find(t, key);
	struct account account;

	if (name.n == 0 || address_account(t, config, address, &account) ||
	    (name.n < key.n && !address_domain_is_ours(t, config, address_split(key).domain)))
		return false;
	(void)alias_expand(t, name, targets, NULL);
	return true;
}

enum alias_owner account_alias_owner(struct registry_txn *t, const struct config *config, struct bytes user,
                                     struct bytes address, struct arena *a)
{
	struct address_targets targets = { .arena = a };

	if (!expand_alias_address(t, config, address, &targets))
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

struct address_collection {
	struct registry_txn *txn;
	const struct config *config;
	struct arena *arena;
	struct bytes user, *at;
	size_t count;
};

/* An alias for every domain is listed in that of the main address. A catch-all is no address. */
static bool collect_alias_address(void *arg, struct bytes name)
{
	struct address_collection *c = arg;
	const size_t at = bytes_rfind(name, '@');
	const struct bytes address = at < name.n ? arena_copy(c->arena, name)
	                                         : bytes_of(arena_printf(c->arena, "%.*s@%.*s", BYTES_FMT(name),
	                                                                 BYTES_FMT(address_split(c->at[0]).domain)));

	if (at > 0 && account_alias_owner(c->txn, c->config, c->user, address, c->arena) == ALIAS_OF_USER)
		c->at[c->count++] = address;
	return c->count < ACCOUNT_MAX_LISTED_ADDRESSES;
}

size_t account_addresses(struct registry_txn *t, const struct config *config, const struct account *account,
                         struct arena *a, struct bytes **list_r)
{
	struct address_collection c = { t, config, a, arena_copy(a, bytes_of(account->name)), .count = 1 };

	c.at = *list_r = arena_array(a, ACCOUNT_MAX_LISTED_ADDRESSES, sizeof(*c.at));
	c.at[0] = account_main_address(t, config, c.user, account->server, a);
	aliases_of_account(t, bytes_of(account->id), collect_alias_address, &c);
	return c.count;
}

bool account_at_address(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                        struct account *account)
{
	const struct bytes domain = address_split(address).domain;
	struct address_targets targets = { .arena = a };

	if (domain.n == 0 || address.n > ADDRESS_MAX_LENGTH)
		return false;
	if (address_account(t, config, address, account))
		return address_domain_is_ours(t, config, domain) ||
		       bytes_equal_nocase(domain, address_split(account_main_address(t, config, bytes_of(account->name),
		                                                                     account->server, a))
		                                          .domain);
	return expand_alias_address(t, config, address, &targets) && targets.count == 1 &&
	       targets.at[0].kind == TARGET_ACCOUNT && account_by_id(t, bytes_of(targets.at[0].value), account);
}
