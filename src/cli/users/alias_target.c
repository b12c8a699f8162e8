/* alias_target.c - a record has the ids of users and the internal names of folders. */
#include "alias_target.h"

#include "cluster.h"
#include "daemon_features.h"
#include "names.h"
#include "user_name.h"

const char *alias_target_kind(enum target_kind kind)
{
	static const char *const kinds[TARGET_KINDS] = { "user",  "folder", "alias",  "forward",
		                                         "group", "domain", "discard" };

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
	if (kind == TARGET_GROUP) {
		buffer_add_str(to, GROUP_TARGET_PREFIX);
		buffer_add(to, target_group_name(value));
		return target_group(t, value) != NULL;
	}
	if (kind == TARGET_DOMAIN)
		buffer_add_u8(to, '@');
	if (kind == TARGET_FOLDER)
		names_to_external(&names, value, to);
	else
		buffer_add(to, value);
	return kind != TARGET_ALIAS || registry_peek(t, ALIAS_RECORDS, value) != NULL;
}

bool alias_check_daemons(const struct config *config, enum target_kind kind, struct fault *why)
{
	if (kind == TARGET_DISCARD)
		return daemon_features_check(config, NAMING_KNOWS_DISCARDS, "an alias can discard mail", why);
	if (kind != TARGET_GROUP && kind != TARGET_DOMAIN)
		return true;
	return daemon_features_check(config, NAMING_KNOWS_GROUPS_AND_DOMAINS, "a group or a domain can be a target",
	                             why);
}

bool alias_check_no_inbox(const struct config *config, struct bytes name, struct fault *why)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 }, inbox = { 0 };
	struct cluster_record found = { .exists = false };
	bool ok = true;

	names_recipient(config, NULL, name, false, &user, &inbox);
	if (user.n > 0) {
		names_inbox(&names, buffer_bytes(&user), &inbox);
		ok = cluster_look_up(config, buffer_bytes(&inbox), &found, why);
	}
	if (found.exists)
		ok = fault_set(why, FAULT_CLIENT, "%.*s is the address of the user %.*s, so it cannot be an alias",
		               BYTES_FMT(name), BYTES_FMT(buffer_bytes(&user)));
	buffer_fini(&user);
	buffer_fini(&inbox);
	return ok;
}
