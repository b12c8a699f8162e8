/* user_update.c - checks all members of a request, and then runs one command for each. The rename is the last, so that
 * a request that has failed can be sent again. */
#include "user_update.h"

#include <string.h>

#include "account_login.h"
#include "api_names.h"
#include "cluster_common.h"
#include "domain_limits.h"
#include "new_users.h"
#include "route_values.h"
#include "source_account.h"
#include "user_checks.h"
#include "user_domain.h"
#include "user_view.h"

struct user_update {
	struct api_call *call;
	const char *user;
	const char *hash, *quota, *new_name; /* NULL: unchanged */
};

static bool check_update_password(struct user_update *u, const struct account *a)
{
	struct api_call *call = u->call;

	if (!route_has(call, "password") && !route_has(call, "password_hash"))
		return true;
	if (!user_check_login_change(call, u->user) ||
	    !user_read_assigned_password(call, u->user, call->input, &u->hash))
		return false;
	return !source_account_is_bound(a) || account_login_hash(call->registry, a)[0] != '\0' ||
	       api_fail(call, 409, "the password of %s is kept in LDAP or SQL; change it there", u->user);
}

static bool check_update_access(struct user_update *u)
{
	struct api_call *call = u->call;

	if (route_is_true(call, "held"))
		return api_fail(call, 422, "held can only be set to false; to refuse logins, set disabled");
	return (!route_has(call, "disabled") && !route_has(call, "held")) || user_check_manageable(call, u->user);
}

static bool check_update_name(struct user_update *u)
{
	struct api_call *call = u->call;
	const char *name = api_text(call, "name");
	struct cluster cluster;
	struct fault why;
	bool ok;

	if (name == NULL || strcmp(name, u->user) == 0)
		return true;
	/* In another domain an administrator is an ordinary user, who could get a password and be renamed back. */
	if (!user_check_name(call, u->user) || !user_check_new_name(call, name))
		return false;
	if (!account_check_name_free(call->registry, call->config, bytes_of(name), &why) ||
	    !domain_check_rename(call->registry, bytes_of(u->user), bytes_of(name), &why))
		return route_refuse(call, 409, &why);
	if (!user_check_not_in_file(call, name))
		return false;
	ok = cluster_read(call->config, &cluster, &why) && user_check_address(bytes_of(name), &why) &&
	     new_user_check_name(call->config, &cluster, bytes_of(name), &why);
	cluster_fini(&cluster);
	u->new_name = name;
	return ok || api_fail_with(call, &why);
}

static bool check_update(struct user_update *u, const struct account *a)
{
	struct api_call *call = u->call;
	struct fault why;

	if (!display_name_check(bytes_of(api_text(call, "display_name")), &why))
		return route_refuse(call, 422, &why);
	return route_size(call, json_object_get(call->input, "quota"), &u->quota) &&
	       (u->quota == NULL || user_with_inbox(call, u->user) != NULL) && check_update_password(u, a) &&
	       check_update_access(u) && check_update_name(u);
}

/* Each of these returns the result of its command. */

static json_t *update_disabled(const struct user_update *u)
{
	json_t *result = api_run(u->call, route_is_true(u->call, "disabled") ? "user disable" : "user enable", u->user,
	                         NULL);

	if (result == NULL && json_get_flag(api_failed_output(u->call), "disabled"))
		(void)fault_context(&u->call->error, "new logins are refused, but sessions may continue");
	return result;
}

static json_t *update_quota(const struct user_update *u)
{
	return api_run(u->call, "quota set", u->user, u->quota, NULL);
}

static json_t *update_display_name(const struct user_update *u)
{
	const char *text = api_text(u->call, "display_name");
	json_t *options = json_array();

	route_add_option(options, "--display-name", text != NULL ? text : "");
	return api_run_with(u->call, "user set", options, json_pack("[s]", u->user), NULL);
}

static json_t *update_room(const struct user_update *u)
{
	return api_run(u->call, route_is_true(u->call, "room") ? "user set --room" : "user set --no-room", u->user,
	               NULL);
}

static json_t *update_hidden(const struct user_update *u)
{
	return api_run(u->call, route_is_true(u->call, "hidden") ? "user set --hidden" : "user set --no-hidden",
	               u->user, NULL);
}

static json_t *update_password(const struct user_update *u)
{
	return api_run_with(u->call, "user passwd --hash", NULL, json_pack("[s]", u->user), u->hash);
}

static json_t *update_held(const struct user_update *u)
{
	return api_run(u->call, "user confirm", u->user, NULL);
}

static json_t *update_name(const struct user_update *u)
{
	if (!user_import_file_login(u->call, u->user))
		return NULL;
	return refusal_as(u->call, 409, api_run(u->call, "user rename --keep-file", u->user, u->new_name, NULL));
}

/* A login is disabled before its password changes, and enabled afterwards. */
static bool apply_update(const struct user_update *u)
{
	struct api_call *call = u->call;
	const bool disables = route_is_true(call, "disabled");
	const struct {
		const char *member;
		bool is_wanted;
		json_t *(*run)(const struct user_update *u);
	} steps[] = {
		{ "disabled", disables, update_disabled },
		{ "hidden", route_has(call, "hidden"), update_hidden },
		{ "quota", u->quota != NULL, update_quota },
		{ "display_name", route_has(call, "display_name"), update_display_name },
		{ "room", route_has(call, "room"), update_room },
		{ "password", u->hash != NULL, update_password },
		{ "held", route_has(call, "held"), update_held },
		{ "disabled", route_has(call, "disabled") && !disables, update_disabled },
		{ "name", u->new_name != NULL, update_name },
	};
	const char *done = NULL;

	for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
		if (!steps[i].is_wanted)
			continue;
		if (!route_succeeded(steps[i].run(u)))
			return fault_context(&call->error, "changed: %s; failed: %s", done != NULL ? done : "nothing",
			                     steps[i].member);
		done = done != NULL ? route_format(call, "%s, %s", done, steps[i].member) : steps[i].member;
	}
	return true;
}

json_t *user_update(struct api_call *call)
{
	struct user_update u = { .call = call, .user = api_text(call, "user") };
	const char *name = api_text(call, "name");
	struct account a;

	/* Only a retry gets here without an account. Its earlier attempt may have renamed the user. */
	if (!account_by_name(call->registry, call->config, bytes_of(u.user), &a))
		return api_user(call, name != NULL ? name : u.user) != NULL && user_check_revocation_confirmed(call)
		               ? user_view_detail(call, name)
		               : NULL;
	if (!check_update(&u, &a) || !apply_update(&u))
		return NULL;
	return user_view_detail(call, u.new_name != NULL ? u.new_name : u.user);
}
