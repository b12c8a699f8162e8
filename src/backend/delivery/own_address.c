/* own_address.c - aliases come from the registry and from the external list ":senders". */
#include "own_address.h"

#include "address.h"
#include "lists.h"
#include "mime_syntax.h"
#include "registry.h"

enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a)
{
	const struct bytes key = address_key(config, address, a);
	struct address_targets targets = { .arena = a };
	struct registry_txn *t = registry_read();
	const struct bytes name = alias_find(t, key);
	struct account account;
	const bool is_alias = name.n > 0 && !address_account(t, config, address, &account) &&
	                      (name.n == key.n || address_domain_is_ours(t, config, address_split(key).domain));

	if (is_alias)
		(void)alias_expand(t, name, &targets, NULL);
	registry_end(&t);
	for (size_t i = 0; i < targets.count; i++) {
		if (names_same_user(config, bytes_of(targets.at[i].user), user))
			return ALIAS_OF_USER;
	}
	return is_alias ? ALIAS_OF_OTHERS : NOT_AN_ALIAS;
}

static bool is_in_senders_list(struct backend *b, struct bytes user, struct bytes address, struct arena *a,
                               struct fault *why)
{
	struct bytes members;

	if (!lists_members(b, user, BYTES_LIT(":senders"), a, &members, why))
		return false;
	while (members.n > 0) {
		if (bytes_equal_nocase(mime_take_line(&members, NULL), address))
			return true;
	}
	return false;
}

bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a)
{
	struct fault why;

	return is_in_senders_list(b, user, address, a, &why);
}

static bool copy_first_domain(void *to, struct bytes name, const json_t *record)
{
	(void)record;
	buffer_add(to, name);
	return false;
}

struct bytes own_address_main(const struct backend *b, struct registry_txn *t, struct bytes user, struct arena *a)
{
	struct buffer domain = { 0 };
	const char *address;

	if (bytes_find(user, '@') < user.n)
		return user;
	buffer_add(&domain, bytes_of(config_string(b->cfg, "defaultdomain")));
	if (domain.n == 0)
		registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, copy_first_domain, &domain);
	if (domain.n == 0)
		buffer_add_str(&domain, b->server);
	address = arena_printf(a, "%.*s@%.*s", BYTES_FMT(user), BYTES_FMT(buffer_bytes(&domain)));
	buffer_fini(&domain);
	return bytes_of(address);
}

bool own_address_is_same(struct bytes a, struct bytes b)
{
	const struct address x = address_split(a), y = address_split(b);

	return bytes_equal_nocase(x.local, y.local) && bytes_equal_nocase(x.domain, y.domain);
}

/* The main address can be another account's if it differs from that in its case, or has a borrowed domain. */
static bool is_address_of_account(struct backend *b, struct bytes user, const char *id, struct bytes address,
                                  struct arena *a)
{
	struct registry_txn *t = registry_read();
	const struct bytes own = own_address_main(b, t, user, a), domain = address_split(address).domain;
	struct account account;
	bool is_own = bytes_equal_nocase(address, own);

	if (address_account(t, b->cfg, address, &account))
		is_own = bytes_equal_str(bytes_of(account.id), id) &&
		         (bytes_equal_nocase(domain, address_split(own).domain) ||
		          address_domain_is_ours(t, b->cfg, domain));
	registry_end(&t);
	return is_own;
}

bool own_address_is_allowed(struct backend *b, struct bytes user, const char *id, struct bytes address,
                            struct fault *why)
{
	struct arena a = { 0 };
	const bool is_allowed = is_address_of_account(b, user, id, address, &a) ||
	                        own_address_alias(b->cfg, user, address, &a) == ALIAS_OF_USER ||
	                        is_in_senders_list(b, user, address, &a, why);

	arena_fini(&a);
	return is_allowed;
}
