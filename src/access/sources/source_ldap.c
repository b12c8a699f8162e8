/* source_ldap.c - users and addresses in LDAP. A password is checked by a bind as the user's entry. */
#include "clock.h"
#include "groups_ldap.h"
#include "ldap_locks.h"
#include "ldap_refusals.h"
#include "log.h"
#include "source_driver.h"

enum user_attribute { AT_NAME, AT_KEY, AT_DISPLAY_NAME, AT_QUOTA, AT_ADDRESS, AT_FORWARD, AT_COUNT };
enum policy_attribute { AT_CHANGED = AT_COUNT + LDAP_LOCKS, AT_FAILURE, AT_END };
static_assert(AT_END <= LDAP_MAX_ATTRIBUTES, "one search gets all attributes");

static const char *const attribute_keys[AT_COUNT] = {
	[AT_NAME] = "ldap_name_attribute",
	[AT_KEY] = "ldap_key_attribute",
	[AT_DISPLAY_NAME] = "ldap_display_name_attribute",
	[AT_QUOTA] = "ldap_quota_attribute",
	[AT_ADDRESS] = "ldap_address_attribute",
	[AT_FORWARD] = "ldap_forward_attribute",
};

/* NULL: the key is empty. */
static const char *attribute_name(const struct config *c, enum user_attribute at)
{
	const char *name = config_string(c, attribute_keys[at]);

	return name == NULL || name[0] == '\0' ? NULL : name;
}

static struct bytes attribute_value(const struct ldap_found *found, size_t at, int i)
{
	struct berval **values = found->attributes[at];

	return values != NULL && i < libldap.ldap_count_values_len(values)
	               ? bytes_make(values[i]->bv_val, values[i]->bv_len)
	               : BYTES_NONE;
}

static bool copy_addresses(const struct ldap_found *found, enum user_attribute at, struct source_list *to,
                           struct fault *why)
{
	for (struct berval **v = found->attributes[at]; v != NULL && *v != NULL; v++) {
		if (!source_list_add_all(to, bytes_make((*v)->bv_val, (*v)->bv_len), why))
			return false;
	}
	return true;
}

static bool has_one_value(const struct config *c, const struct ldap_found *found, enum user_attribute at,
                          struct fault *why)
{
	const int count = libldap.ldap_count_values_len(found->attributes[at]);

	return count == 1 || fault_set(why, FAULT_CLIENT, "%d values of %s (%s) are readable, instead of one", count,
	                               attribute_name(c, at), attribute_keys[at]);
}

static void copy_ldap_lock(const struct ldap_found *found, struct source_entry *e)
{
	for (size_t i = 0; i < LDAP_LOCKS; i++) {
		if (ldap_locks[i].disables(attribute_value(found, AT_COUNT + i, 0), clock_wall_s())) {
			e->is_disabled = true;
			e->has_expired = ldap_locks[i].is_expiry;
			e->disabled_by = ldap_locks[i].attribute;
			return;
		}
	}
}

static bool copy_user(const struct config *c, const struct ldap_found *found, struct source_entry *e, struct fault *why)
{
	if (!has_one_value(c, found, AT_NAME, why) || !has_one_value(c, found, AT_KEY, why) ||
	    !source_entry_set_user(e, c, attribute_value(found, AT_NAME, 0), attribute_value(found, AT_KEY, 0), why))
		return false;
	source_entry_set_display_name(e, attribute_value(found, AT_DISPLAY_NAME, 0));
	if (attribute_name(c, AT_QUOTA) != NULL && !source_entry_set_quota(e, attribute_value(found, AT_QUOTA, 0)))
		log_event(LOG_WARNING, "source.quota.ignored", LOG_STR("user", e->name));
	copy_ldap_lock(found, e);
	return copy_addresses(found, AT_ADDRESS, &e->addresses, why);
}

/* An entry that has an address need not be a user: it may only forward. */
static bool search_entry(struct ldap_client *client, bool is_address, struct bytes name, struct ldap_found *found,
                         struct source_entry *e, struct fault *why)
{
	const struct config *c = client->config;
	const char *filter_key = is_address ? "ldap_address_filter" : "ldap_filter";
	const char *attributes[LDAP_MAX_ATTRIBUTES] = {
		[AT_CHANGED] = "pwdChangedTime", [AT_FAILURE] = "pwdFailureTime"
	};

	for (enum user_attribute at = 0; at < AT_COUNT; at++)
		attributes[at] = attribute_name(c, at);
	for (size_t i = 0; i < LDAP_LOCKS; i++)
		attributes[AT_COUNT + i] = ldap_locks[i].attribute;
	if (!groups_ldap_find_entry(client, config_string(c, filter_key), name, attributes, found, why))
		return false;
	if (found->has_several)
		return fault_set(why, FAULT_CLIENT, "%s finds more than one entry", filter_key);
	if (found->dn == NULL)
		return true;
	return (((is_address && found->attributes[AT_NAME] == NULL) || copy_user(c, found, e, why)) &&
	        copy_addresses(found, AT_FORWARD, &e->targets, why)) ||
	       fault_context(why, "%s", found->dn);
}

static struct ldap_password_state password_state_of(const struct ldap_found *found)
{
	const int failures = libldap.ldap_count_values_len(found->attributes[AT_FAILURE]);

	return (struct ldap_password_state){ found->dn, attribute_value(found, AT_CHANGED, 0),
		                             attribute_value(found, AT_FAILURE, 0),
		                             attribute_value(found, AT_FAILURE, failures > 0 ? failures - 1 : 0) };
}

static void note_refused_bind(struct ldap_client *client, struct bytes name, const struct ldap_password_state *before,
                              struct bytes password)
{
	struct ldap_found found = { 0 };
	struct source_entry e = { 0 };
	struct fault ignored;

	if (search_entry(client, false, name, &found, &e, &ignored) && found.dn != NULL) {
		const struct ldap_password_state after = password_state_of(&found);

		ldap_refusal_add(before, &after, password);
	}
	source_entry_fini(&e);
	ldap_found_fini(&found);
}

static bool check_entry_password(struct ldap_client *client, struct bytes name, const struct ldap_found *found,
                                 struct bytes password, struct source_entry *e, struct fault *why)
{
	const struct ldap_password_state state = password_state_of(found);

	if (password.n == 0 || ldap_refusal_is_known(&state, password))
		return true;
	if (!ldap_client_check_password(client, found->dn, password, &e->is_password_right, why))
		return false;
	if (!e->is_password_right)
		note_refused_bind(client, name, &state, password);
	return true;
}

static bool find_ldap_user(void *client, struct bytes name, struct bytes password, struct source_entry *e,
                           struct fault *why)
{
	struct ldap_found found = { 0 };
	const bool ok = search_entry(client, false, name, &found, e, why) &&
	                (e->name == NULL || check_entry_password(client, name, &found, password, e, why));

	ldap_found_fini(&found);
	return ok;
}

static bool find_ldap_address(void *client, struct bytes address, struct source_entry *e, struct fault *why)
{
	struct ldap_found found = { 0 };
	const bool ok = search_entry(client, true, address, &found, e, why);

	ldap_found_fini(&found);
	return ok;
}

static bool find_ldap_groups(void *connection, struct bytes user, struct source_list *groups, struct fault *why)
{
	struct ldap_client *client = connection;
	struct buffer names = { 0 };
	bool ok = !bytes_equal_str(bytes_of(config_string(client->config, "auth_mech")), "pts") ||
	          groups_ldap_find_groups(client, user, &names, why);

	for (struct bytes rest = buffer_bytes(&names); ok && rest.n > 0 && groups->count < SOURCE_MAX_VALUES;)
		ok = source_list_add(groups, bytes_cut(&rest, '\t'), why);
	buffer_fini(&names);
	return ok;
}

static bool ldap_is_up(void *client, struct fault *why)
{
	return ldap_client_is_up(client, why);
}

static bool check_ldap_source(const struct config *c, struct fault *why)
{
	static const char *const needed[] = { "ldap_base", "ldap_name_attribute", "ldap_key_attribute" };

	for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
		if (bytes_of(config_string(c, needed[i])).n == 0)
			return config_fault(c, needed[i], why, "is missing, and account_source: ldap needs it");
	}
	if (config_string(c, "ldap_user_attribute") != NULL)
		return config_fault(c, "ldap_user_attribute", why,
		                    "cannot be used with account_source: ldap; set ldap_name_attribute instead");
	for (enum user_attribute at = 0; at < AT_COUNT; at++) {
		if (attribute_name(c, at) != NULL && !groups_ldap_check_attribute(c, attribute_keys[at], why))
			return false;
	}
	return groups_ldap_check_filter(c, "ldap_address_filter", why) && groups_ldap_check_keys(c, why);
}

const struct source_driver source_ldap = {
	.name = "ldap",
	.title = "LDAP (accounts)",
	.timeout_key = "ldap_timeout",
	.check = check_ldap_source,
	.open = ldap_client_new,
	.close = ldap_client_free,
	.is_up = ldap_is_up,
	.find_user = find_ldap_user,
	.find_address = find_ldap_address,
	.find_groups = find_ldap_groups,
};
