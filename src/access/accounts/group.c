/* group.c - looks up groups and their members in the registry. */
#include "group.h"

#include "account_login.h"
#include "registry.h"
#include "registry_tags.h"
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

struct own_group_walk {
	struct registry_txn *t;
	const char *account;
	struct bytes id; /* of the group that is looked for; empty: any */
	registry_list_fn *fn;
	void *arg;
	bool wants_more;
};

static bool report_own_group(void *arg, struct bytes name, const json_t *group)
{
	struct own_group_walk *w = arg;

	if ((w->id.n == 0 || bytes_equal(json_get_bytes(group, "id"), w->id)) &&
	    registry_peek(w->t, MEMBER_RECORDS, group_member_name(w->t, group, w->account)) != NULL)
		w->wants_more = w->fn(w->arg, name, group);
	return w->wants_more;
}

static bool follow_membership(void *arg, struct bytes name, const json_t *record)
{
	struct own_group_walk *w = arg;

	(void)record;
	w->id = bytes_cut(&name, '/');
	registry_list_tagged(w->t, GROUP_RECORDS, w->id, BYTES_NONE, report_own_group, w);
	return w->wants_more;
}

void group_each_of_account(struct registry_txn *t, const char *account, registry_list_fn *fn, void *arg)
{
	struct own_group_walk w = { .t = t, .account = account, .fn = fn, .arg = arg, .wants_more = true };

	if (registry_has_tags(t))
		registry_list_tagged(t, MEMBER_RECORDS, bytes_of(account), BYTES_NONE, follow_membership, &w);
	else
		registry_list(t, GROUP_RECORDS, BYTES_NONE, BYTES_NONE, report_own_group, &w);
}

static bool append_group_name(void *to, struct bytes name, const json_t *group)
{
	(void)group;
	buffer_add(to, name);
	buffer_add_u8(to, '\t');
	return true;
}

bool group_list_of_user(const struct config *config, struct bytes user, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	const bool can_list = registry_has_tags(t);
	struct account account;

	if (can_list && login_account_find(t, config, user, &account))
		group_each_of_account(t, account.id, append_group_name, to);
	registry_end(&t);
	return can_list;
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
