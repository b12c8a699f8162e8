/* admin_role.c - reads and writes the role in an account's record. */
#include "admin_role.h"

#include "account_ending.h"
#include "account_login.h"
#include "record_labels.h"
#include "registry.h"

bool account_is_admin(const struct account *a)
{
	return json_get_flag(a->record, "admin");
}

bool account_set_admin(struct registry_txn *t, struct account *a, bool is_admin)
{
	json_t *record;

	if (account_is_admin(a) == is_admin)
		return false;
	record = account_edit(t, a);
	registry_set_flag(record, "admin", is_admin);
	account_end_access(t, a, ENDS_SESSIONS | ENDS_TOKENS);
	account_from_record(a->id, record, a);
	return true;
}

bool admin_role_has(struct registry_txn *t, const struct config *config, struct bytes name)
{
	struct account a;

	return login_account_find(t, config, name, &a) && account_is_admin(&a);
}

bool admin_role_is_held(const struct config *config, struct bytes name)
{
	struct registry_txn *t = registry_read();
	const bool is_held = admin_role_has(t, config, name);

	registry_end(&t);
	return is_held;
}

static bool add_role_holder(void *names, struct bytes id, struct bytes record)
{
	if (REGISTRY_RAW_HAS(record, "admin", "true") && !REGISTRY_RAW_HAS(record, "state", "\"deleted\"")) {
		struct buffer scratch = { 0 };
		const struct bytes name = REGISTRY_RAW_TEXT(record, "name", &scratch);

		(void)json_array_append_new(names, json_stringn((const char *)name.p, name.n));
		buffer_fini(&scratch);
	}
	return true;
}

json_t *admin_role_holders(struct registry_txn *t)
{
	json_t *names = json_array();

	registry_find(t, &(struct registry_query){ .kind = ACCOUNT_RECORDS, .label = BYTES_LIT(LABEL_ADMINS) },
	              add_role_holder, names);
	return names;
}
