/* session_account.c - an id that this backend does not know is newer than its registry, and is accepted. */
#include "session_account.h"

#include "account.h"
#include "registry.h"

#define ACCOUNT_WORD "account="

bool session_account_is_named(struct bytes word)
{
	return bytes_starts(word, BYTES_LIT(ACCOUNT_WORD));
}

bool session_account_is_outdated(const struct config *config, const char *user, struct bytes word)
{
	const struct bytes id = bytes_from(word, sizeof(ACCOUNT_WORD) - 1);
	struct account owner, former;
	struct registry_txn *t;
	bool is;

	if (!session_account_is_named(word) || registry_is_stuck())
		return false;
	t = registry_read();
	is = account_by_name(t, config, bytes_of(user), &owner) && !bytes_equal_str(id, owner.id) &&
	     account_by_id(t, id, &former);
	registry_end(&t);
	return is;
}
