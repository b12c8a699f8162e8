/* own_address.c - aliases come from the registry and from the external list ":senders". */
#include "own_address.h"

#include "lists.h"
#include "mime_syntax.h"
#include "registry.h"

enum alias_owner own_address_alias(const struct config *config, struct bytes user, struct bytes address,
                                   struct arena *a)
{
	struct registry_txn *t = registry_read();
	const enum alias_owner owner = account_alias_owner(t, config, user, address, a);

	registry_end(&t);
	return owner;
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

struct bytes own_address_main(const struct backend *b, struct registry_txn *t, struct bytes user, struct arena *a)
{
	return account_main_address(t, b->cfg, user, b->server, a);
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
