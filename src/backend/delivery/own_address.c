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

bool own_address_is_listed(struct backend *b, struct bytes user, struct bytes address, struct arena *a)
{
	struct bytes members;
	struct fault why;

	if (!lists_members(b, user, BYTES_LIT(":senders"), a, &members, &why))
		return false;
	while (members.n > 0) {
		if (bytes_equal_nocase(mime_take_line(&members, NULL), address))
			return true;
	}
	return false;
}
