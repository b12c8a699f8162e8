/* user_checks.c - nobody gains a role through another user's login. */
#include "user_checks.h"

#include <string.h>

#include "account_login.h"
#include "admin_role.h"
#include "api_names.h"
#include "api_private.h"
#include "cmd_user.h"
#include "confirmation.h"
#include "daemon_features.h"
#include "domain.h"
#include "password_hash.h"
#include "policy.h"
#include "route_values.h"
#include "strict_accounts.h"
#include "user_logins.h"
#include "user_name.h"

bool user_is_domain_admin(struct api_call *call, const char *name)
{
	return auth_only_administers_domain(call->config, bytes_of(name)) ||
	       domain_has_admin(call->registry, call->config, bytes_of(name));
}

bool user_is_appointed_admin(struct api_call *call, const char *name)
{
	return admin_role_has(call->registry, call->config, bytes_of(name));
}

/* A token that has only its owner's name may be that of an earlier holder of the name. */
bool user_calls_as_appointed_admin(struct api_call *call)
{
	const json_t *token;
	struct account a;

	if (!login_account_find(call->registry, call->config, bytes_of(call->caller.name), &a) || !account_is_admin(&a))
		return false;
	if (call->caller.token == NULL)
		return true;
	token = registry_peek(call->registry, TOKEN_RECORDS, bytes_of(call->caller.token));
	return strcmp(json_get_text(token, "account"), a.id) == 0;
}

bool user_check_full_rights(struct api_call *call, const char *what)
{
	if (call->caller.role != API_CLUSTER_ADMIN)
		return api_fail(call, 403, "%s needs an administrator of the cluster", what);
	return route_check_scopes(call, API_SCOPES, what);
}

bool user_check_all_logins(struct api_call *call, const char *what)
{
	json_t *holders = admin_role_holders(call->registry);
	const bool has_holders = json_array_size(holders) > 0;

	json_decref(holders);
	return !has_holders || user_check_full_rights(call, what);
}

bool user_check_confirmed(struct api_call *call)
{
	return api_request_of(call)->in.at[API_FIELD_CONFIRM_BY].n == 0 ||
	       api_fail_unconfirmed(call, "this change needs your credentials again");
}

static bool check_not_other_admin(struct api_call *call, const char *name)
{
	return call->caller.domain == NULL ||
	       !(user_is_domain_admin(call, name) || user_is_appointed_admin(call, name)) ||
	       user_name_same(call->config, bytes_of(name), bytes_of(call->caller.name)) ||
	       user_check_manageable(call, name);
}

bool user_check_data_change(struct api_call *call, const char *name)
{
	return strcmp(call->route->method, "GET") == 0 || check_not_other_admin(call, name);
}

const char *user_of_settings(struct api_call *call, const char *text)
{
	const char *name = api_user(call, text);

	return name != NULL && user_check_data_change(call, name) ? name : NULL;
}

const char *user_of_content(struct api_call *call, const char *text)
{
	const char *name = api_user(call, text);

	return name != NULL && check_not_other_admin(call, name) ? name : NULL;
}

const char *user_with_inbox(struct api_call *call, const char *text)
{
	const char *name = user_of_settings(call, text);
	struct account a;

	if (name != NULL && account_by_name(call->registry, call->config, bytes_of(name), &a) &&
	    a.state != ACCOUNT_ACTIVE)
		return api_fail(call, a.state == ACCOUNT_NEW ? 503 : 409, "%s has no INBOX yet", name);
	return name;
}

static bool check_ordinary_name(struct api_call *call, const char *name)
{
	struct fault why;

	return login_name_check_ordinary(call->config, bytes_of(name), &why) || route_refuse(call, 403, &why);
}

bool user_check_manageable(struct api_call *call, const char *name)
{
	/* At the users' port, NAME is the caller's own. */
	if (call->caller.role != API_USER && user_is_appointed_admin(call, name) &&
	    !user_check_full_rights(call, "changing an appointed administrator's account"))
		return false;
	if (call->caller.domain != NULL && user_is_domain_admin(call, name))
		return api_fail(call, 403, "%s administers the domain, so only the cluster's administrator can do that",
		                name);
	return check_ordinary_name(call, name);
}

bool user_check_login_change(struct api_call *call, const char *name)
{
	if (call->caller.domain != NULL && user_name_same(call->config, bytes_of(name), bytes_of(call->caller.name)))
		return call->caller.has_password ||
		       api_fail_unconfirmed(call, "to change your own login, send your password with the request");
	if (!user_check_manageable(call, name))
		return false;
	if (!user_is_domain_admin(call, name) && !user_is_appointed_admin(call, name))
		return true;
	return route_check_admin_scopes(call, "an administrator's login") && user_check_confirmed(call);
}

bool user_check_name(struct api_call *call, const char *name)
{
	return user_check_manageable(call, name) && user_check_login_change(call, name);
}

bool user_check_new_name(struct api_call *call, const char *name)
{
	const char *problem = account_name_warning(call->config, name);
	struct account a;
	struct fault why;

	return user_check_name(call, name) && (problem == NULL || api_fail(call, 400, "%s", problem)) &&
	       (account_by_name(call->registry, call->config, bytes_of(name), &a) ||
	        strict_check_name(call->registry, call->config, bytes_of(name), &why) || route_refuse(call, 422, &why));
}

/* A line that the cluster has replaced does not count. */
static bool find_file_login(struct api_call *call, const char *name, bool *exists_r)
{
	struct users_key key;
	struct fault why;

	if (!login_file_lookup(call->config, name, exists_r, &key, &why))
		return api_fail_with(call, &why);
	*exists_r = *exists_r && !account_is_imported(call->registry, call->config, bytes_of(name),
	                                              bytes_make(key.stored, sizeof(key.stored)));
	return true;
}

bool user_check_not_in_file(struct api_call *call, const char *name)
{
	bool exists;

	return find_file_login(call, name, &exists) &&
	       (!exists || api_fail(call, 409, "%s has a login in users_file already", name));
}

bool user_import_file_login(struct api_call *call, const char *name)
{
	bool exists;

	if (!find_file_login(call, name, &exists))
		return false;
	return !exists || route_succeeded(api_run_with(call, "user import-logins",
	                                               json_pack("[o]", json_sprintf("--user=%s", name)), NULL, NULL));
}

bool user_read_password(struct api_call *call, const char *user, const json_t *input, const char **hash_r)
{
	const char *password = json_string_value(json_object_get(input, "password"));
	const char *given = json_string_value(json_object_get(input, "password_hash"));
	const struct bytes replaced = user != NULL ? login_present_hash(call->registry, call->config, user)
	                                           : BYTES_NONE;
	struct buffer hash = { 0 };
	struct fault why;
	bool ok = true;

	if (password != NULL && given != NULL)
		ok = fault_set(&why, FAULT_CLIENT, "give either password or password_hash");
	else if (password != NULL)
		ok = password_hash_new(call->config, bytes_of(password), false, replaced, &hash, &why);
	else if (given != NULL)
		ok = password_hash_new(call->config, bytes_of(given), true, replaced, &hash, &why) &&
		     daemon_features_check_hash(call->config, buffer_bytes(&hash), &why);
	*hash_r = hash.n > 0 ? registry_copy(call->registry, buffer_bytes(&hash)) : NULL;
	buffer_fini(&hash);
	return ok || route_refuse(call, 422, &why);
}

bool user_read_assigned_password(struct api_call *call, const char *user, const json_t *input, const char **hash_r)
{
	const bool may_be_digest = password_may_be_digest(json_get_bytes(input, "password"));

	if (may_be_digest && config_switch(call->config, "refuse_digest_passwords"))
		return api_fail(
			call, 422,
			"the password looks like a hexadecimal digest; give it as password_hash, after its scheme, "
			"such as {SHA256}, or after {PLAIN} if it is the password itself");
	return user_read_password(call, user, input, hash_r);
}

bool user_check_revocation_confirmed(struct api_call *call)
{
	struct fault why;

	confirmation_begin(CONFIRM_REVOCATION);
	registry_remote_wait_once(call->config);
	if (confirmation_end(&why))
		return true;
	api_request_of(call)->unconfirmed = why;
	return api_fail_with(call, &why);
}
