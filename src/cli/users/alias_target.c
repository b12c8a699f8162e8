/* alias_target.c - a record has the ids of users and the internal names of folders. */
#include "alias_target.h"

#include "names.h"

const char *alias_target_kind(enum target_kind kind)
{
	static const char *const kinds[TARGET_KINDS] = { "user", "folder", "alias", "forward" };

	return kinds[kind];
}

static bool add_account_name(struct registry_txn *t, struct bytes id, struct buffer *to)
{
	const json_t *record = registry_peek(t, ACCOUNT_RECORDS, id);
	struct account account;

	account_from_record("", record, &account);
	buffer_add(to, account.name[0] != '\0' ? bytes_of(account.name) : id);
	return record != NULL && account.state != ACCOUNT_DELETED;
}

bool alias_target_name(struct registry_txn *t, const struct config *config, enum target_kind kind, struct bytes value,
                       struct buffer *to)
{
	struct names names = names_of(config, BYTES_NONE, true);

	names.is_utf8 = true;
	if (kind == TARGET_ACCOUNT)
		return add_account_name(t, value, to);
	if (kind == TARGET_FOLDER)
		names_to_external(&names, value, to);
	else
		buffer_add(to, value);
	return kind != TARGET_ALIAS || registry_peek(t, ALIAS_RECORDS, value) != NULL;
}
