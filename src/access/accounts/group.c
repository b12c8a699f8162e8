/* group.c - looks up groups and their members in the registry. */
#include "group.h"

#include "account_login.h"
#include "registry.h"
#include "user_name.h"

struct bytes group_name(struct registry_txn *t, const struct config *config, struct bytes given)
{
	struct buffer name = { 0 };
	const char *kept;

	user_name_canonical(config, user_name_short(config, given), &name);
	kept = registry_copy(t, buffer_bytes(&name));
	buffer_fini(&name);
	return bytes_of(kept);
}

struct bytes group_member_name(struct registry_txn *t, const json_t *group, const char *account)
{
	struct buffer name = { 0 };
	const char *kept;

	buffer_addf(&name, "%s/%s", registry_text(group, "id"), account);
	kept = registry_copy(t, buffer_bytes(&name));
	buffer_fini(&name);
	return bytes_of(kept);
}

static const json_t *peek_group(struct registry_txn *t, const struct config *config, struct bytes group)
{
	return group.n <= GROUP_MAX_NAME ? registry_peek(t, GROUP_RECORDS, group_name(t, config, group)) : NULL;
}

bool group_exists(const struct config *config, struct bytes group)
{
	struct registry_txn *t = registry_read();
	const bool exists = peek_group(t, config, group) != NULL;

	registry_end(&t);
	return exists;
}

bool group_has_member(const struct config *config, struct bytes group, struct bytes user, bool if_unknown)
{
	struct registry_txn *t;
	const json_t *record;
	struct account account;
	bool has;

	if (!registry_is_complete())
		return if_unknown;
	t = registry_read();
	record = peek_group(t, config, group);
	has = record != NULL && login_account_find(t, config, user, &account) &&
	      registry_peek(t, MEMBER_RECORDS, group_member_name(t, record, account.id)) != NULL;
	if (registry_has_failed(t, NULL))
		has = if_unknown;
	registry_end(&t);
	return has;
}
