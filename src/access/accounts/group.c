/* group.c - looks up groups and their members in the registry. */
#include "group.h"

#include "account_login.h"
#include "registry.h"
#include "user_name.h"

struct bytes group_name(struct registry_txn *t, const struct config *config, struct bytes given)
{
	struct buffer name = { 0 };

	user_name_canonical(config, user_name_short(config, given), &name);
	return bytes_of(registry_adopt(t, &name));
}

struct bytes group_member_name(struct registry_txn *t, const json_t *group, const char *account)
{
	struct buffer name = { 0 };

	buffer_addf(&name, "%s/%s", json_get_text(group, "id"), account);
	return bytes_of(registry_adopt(t, &name));
}

const json_t *group_find(struct registry_txn *t, const struct config *config, struct bytes given)
{
	return given.n <= GROUP_MAX_NAME ? registry_peek(t, GROUP_RECORDS, group_name(t, config, given)) : NULL;
}

struct member_walk {
	struct registry_txn *t;
	group_member_fn *fn;
	void *arg;
};

static bool report_group_member(void *arg, struct bytes name, struct bytes record)
{
	const struct member_walk *w = arg;

	(void)record;
	return w->fn(w->arg, registry_copy(w->t, bytes_from(name, bytes_find(name, '/') + 1)));
}

void group_each_member(struct registry_txn *t, const json_t *group, group_member_fn *fn, void *arg)
{
	struct member_walk w = { t, fn, arg };

	if (group != NULL)
		registry_list_raw(t, MEMBER_RECORDS, group_member_name(t, group, ""), BYTES_NONE, report_group_member,
		                  &w);
}

bool group_exists(const struct config *config, struct bytes group)
{
	struct registry_txn *t = registry_read();
	const bool exists = group_find(t, config, group) != NULL;

	registry_end(&t);
	return exists;
}

bool group_has_member(const struct config *config, struct bytes group, struct bytes user, bool if_unknown)
{
	struct registry_txn *t;
	const json_t *record;
	struct account account;
	bool has;

	t = registry_read();
	record = group_find(t, config, group);
	has = record != NULL && login_account_find(t, config, user, &account) &&
	      registry_peek(t, MEMBER_RECORDS, group_member_name(t, record, account.id)) != NULL;
	if (!registry_is_certain(t, REGISTRY_TO_READ))
		has = if_unknown;
	registry_end(&t);
	return has;
}
