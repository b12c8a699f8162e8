/* fe_send_as.c - answers Postfix, the filter and webmail about users who send as other users. A copy of the registry
 * that is behind may lack a removal, so it grants nothing. */
#include "fe_send_as.h"

#include "account_address.h"
#include "account_login.h"
#include "fe_map_private.h"
#include "json_values.h"
#include "registry.h"
#include "send_as.h"

#define DEPUTIES_UNKNOWN_TEXT "the rights to send as other users are not known here now, try again later"

/* LDAP or SQL may have given the owner an address that the registry does not know. */
static bool find_resolved_owner(struct fe_lookup *l, struct registry_txn *t, struct arena *a, struct account *owner_r)
{
	if (l->has_owner)
		return account_by_name(t, l->fe->config, bytes_of(l->targets.at[0].user), owner_r);
	return l->targets.count == 1 && account_at_address(t, l->fe->config, l->form, a, owner_r);
}

enum fe_address_result fe_send_as_add_deputies(struct fe_lookup *l, struct address_targets *senders)
{
	struct registry_txn *t = registry_read();
	const size_t before = senders->count;
	struct account owner;
	bool is_certain;

	if (find_resolved_owner(l, t, senders->arena, &owner))
		send_as_add_deputies(t, l->fe->config, &owner, senders);
	if (senders->count > before)
		is_certain = registry_is_certain(t, REGISTRY_TO_ADMIT);
	else
		is_certain = !registry_has_failed(t, NULL);
	registry_end(&t);
	return is_certain ? FE_ADDRESS_FOUND : fe_address_defer(l, DEPUTIES_UNKNOWN_TEXT);
}

static bool find_owner_for_login(struct registry_txn *t, const struct config *config, struct bytes user,
                                 struct bytes address, struct account *owner_r)
{
	struct account deputy;

	if (user.n > ADDRESS_MAX_LENGTH || !login_account_find(t, config, user, &deputy))
		return false;
	return send_as_find_owner(t, config, address, &deputy, owner_r);
}

bool fe_send_as_is_unlisted_deputy(const struct config *config, struct bytes user, struct bytes address)
{
	struct registry_txn *t = registry_read();
	struct account owner;
	bool is_unlisted = false;

	if (find_owner_for_login(t, config, user, address, &owner) && send_as_has_large_groups(t, config, &owner))
		is_unlisted = registry_is_certain(t, REGISTRY_TO_ADMIT);
	registry_end(&t);
	return is_unlisted;
}

/* KEY has a user and an address, on two lines. The value is the owner of the address, if the user is their deputy. */
enum fe_address_result fe_map_deputy(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct bytes address = key;
	const struct bytes user = bytes_cut(&address, '\n');
	struct registry_txn *t = registry_read();
	struct account owner;
	bool is_certain;

	if (find_owner_for_login(t, l->fe->config, user, address, &owner))
		buffer_add_str(value, owner.name);
	is_certain = registry_is_certain(t, REGISTRY_TO_ADMIT);
	registry_end(&t);
	return is_certain ? FE_ADDRESS_FOUND : fe_address_defer(l, DEPUTIES_UNKNOWN_TEXT);
}

static json_t *describe_owners(struct registry_txn *t, const struct config *config, const struct account *deputy)
{
	struct arena a = { 0 };
	struct account *owners;
	const size_t count = send_as_owners(t, config, deputy, &a, &owners);
	json_t *list = json_array();

	for (const struct account *owner = owners; owner < owners + count; owner++) {
		const struct bytes address = account_main_address(t, config, bytes_of(owner->name), owner->server, &a);

		(void)json_array_append_new(list,
		                            json_pack("{s:s s:o s:s}", "id", owner->id, "email", jmap_string(address),
		                                      "name", json_get_text(owner->record, "display_name")));
	}
	arena_fini(&a);
	return list;
}

/* KEY is a user. The value is a JSON array of the accounts as which they may send. Webmail removes the identities that
 * it lacks, so it must be complete. */
enum fe_address_result fe_map_owners(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct registry_txn *t = registry_read();
	struct account deputy;
	const bool has_account = key.n <= ADDRESS_MAX_LENGTH && login_account_find(t, l->fe->config, key, &deputy);
	json_t *owners = has_account ? describe_owners(t, l->fe->config, &deputy) : json_array();
	const bool is_certain = registry_is_certain(t, REGISTRY_TO_REFUSE);

	registry_end(&t);
	jmap_json_write(value, owners);
	json_decref(owners);
	return is_certain ? FE_ADDRESS_FOUND : fe_address_defer(l, DEPUTIES_UNKNOWN_TEXT);
}
