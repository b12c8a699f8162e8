/* route_users.c - lists, creates, shows, changes and deletes users. */
#include <string.h>

#include "account_login.h"
#include "api_names.h"
#include "cluster_common.h"
#include "password_hash.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_page.h"
#include "user_update.h"
#include "user_view.h"

/* An earlier attempt may have deleted or renamed the user. */
static const char *user_unless_retried(struct api_call *call, const char *text)
{
	return call->is_retry ? api_any_user(call, text) : api_user(call, text);
}

/* Somebody else may have taken the name since the earlier attempt failed. */
static bool is_from_earlier_attempt(struct api_call *call, const struct account *a)
{
	const struct bytes hash = bytes_of(account_login_hash(call->registry, a));
	const char *password = api_text(call, "password");

	return call->is_retry &&
	       (password == NULL || password_hash_verify(hash, bytes_of(password), NULL) == PASSWORD_RIGHT);
}

/* A login that has no INBOX yet may get one, but keeps its password. */
static bool check_user_is_new(struct api_call *call, const char *name, bool has_password)
{
	struct account a;
	struct fault why;

	if (account_by_name(call->registry, call->config, bytes_of(name), &a)) {
		if (is_from_earlier_attempt(call, &a) || (a.state == ACCOUNT_EMPTY && !has_password))
			return true;
		return api_fail(call, 409, "the user %s exists already", name);
	}
	if (!account_check_new(call->registry, call->config, bytes_of(name), &why))
		return route_refuse(call, 409, &why);
	return !has_password || user_check_not_in_file(call, name);
}

/* RESULT is the command's. Another request may have created the user at the same time. */
static bool check_user_was_created(struct api_call *call, const json_t *result, bool has_password)
{
	const json_t *user = json_array_get(json_object_get(result, "users"), 0);
	const char *outcome = json_get_text(user, "result");

	if (user == NULL || strcmp(outcome, "failed") == 0)
		return false;
	call->error_status = 0;
	if (call->is_retry || (has_password ? json_get_flag(user, "login_added") : strcmp(outcome, "existed") != 0))
		return true;
	return api_fail(call, 409, "the user %s exists already", json_get_text(user, "name"));
}

static json_t *post_user(struct api_call *call)
{
	const char *name = api_text(call, "name"), *hash, *quota;
	json_t *options, *result;
	bool ok;

	if (!user_check_new_name(call, name) || !route_size(call, json_object_get(call->input, "quota"), &quota) ||
	    !user_read_assigned_password(call, NULL, call->input, &hash) ||
	    !check_user_is_new(call, name, hash != NULL))
		return NULL;
	options = json_array();
	route_add_option(options, "--display-name", api_text(call, "display_name"));
	route_add_option(options, "--quota", quota != NULL && strcasecmp(quota, "none") != 0 ? quota : NULL);
	if (route_is_true(call, "room"))
		(void)json_array_append_new(options, json_string("--room"));
	result = api_run_with(call, hash != NULL ? "user create --password-stdin --hash" : "user create --no-password",
	                      options, json_pack("[s s*]", name, api_text(call, "server")), hash);
	ok = check_user_was_created(call, result != NULL ? result : api_failed_output(call), hash != NULL);
	json_decref(result);
	return ok ? user_view_detail(call, name) : NULL;
}

static json_t *get_user(struct api_call *call)
{
	return user_view_detail(call, api_text(call, "user"));
}

static json_t *remove_user(struct api_call *call)
{
	const char *name = api_text(call, "user");

	return user_check_manageable(call, name) && user_import_file_login(call, name) ? run_or_conflict(call) : NULL;
}

static json_t *delete_user(struct api_call *call)
{
	struct account a;

	if (account_by_name(call->registry, call->config, bytes_of(api_text(call, "user")), &a))
		return remove_user(call);
	return user_check_revocation_confirmed(call) ? json_object() : NULL;
}

static json_t *get_user_usage(struct api_call *call)
{
	json_t *usage = api_run_route(call);

	/* The account has an INBOX, so the command finds none only while the server is down. */
	if (usage == NULL)
		return call->error_status == 422 ? api_fail(call, 503, "the user's server did not report any folder")
		                                 : NULL;
	(void)json_object_set(usage, "folders", json_object_get(usage, "mailboxes"));
	return usage;
}

/* clang-format off */
#define INPUTS_OF_LOGIN \
	{ "password", .help = "The password.", .flags = API_SECRET }, \
	{ "password_hash", .help = "A hash of the password, in a scheme of Dovecot or crypt(3).", .flags = API_SECRET }
#define INPUT_ROOM { "room", "boolean", .help = "Whether the account is a room, which accepts invitations while it is free." }

const struct api_route users_routes[] = {
	{ "GET", "/users", "listUsers", "List or search the users",
	  .description = "`q` finds a part of the name, the address or the display name, in any case, and the users that an "
	                 "alias reaches. `total` counts the users of all pages. `used` and `quota` are in bytes. They and "
	                 "`last_login` are missing for the users of a server that cannot be asked, and `problem` has the reason.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DOMAIN_FILTER,
		{ "blocked", "boolean", .help = "List only the users who are disabled, or whose logins are held." },
		{ "rooms", "boolean", .help = "List only rooms." },
		{ "usage", "boolean", .help = "Add `used`, `quota` and `last_login`, as sorting by a figure does." },
		{ "sort", "'name'|'used'|'last_login'", .help = "The order: by name, the largest first, or the latest first." },
		{ "reverse", "boolean", .help = "Reverse the order." }),
	  .result = "{" USER_MEMBERS " " USER_USAGE_MEMBERS "}", .page_key = "name", .page_members = "{" USER_PAGE_MEMBERS "}",
	  .command = "user search", .handle = user_page },
	{ "POST", "/users", "createUser", "Create a user",
	  .description = "Without a password, the user logs in by another means, such as OAuth. If the user's server "
	                 "is down, `state` is `new`, and the server creates the INBOX when it returns.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(
		{ "name", .help = "The user's name.", .flags = API_REQUIRED, .resolve = api_any_user },
		INPUTS_OF_LOGIN,
		{ "display_name", "string|null", .help = "The user's full name." },
		INPUT_ROOM,
		{ "quota", SIZE_TYPE, .help = "The limit for the user's mail. " SIZE_HELP ". The default is the domain's." },
		{ "server", .help = "The server for the user's mail.", .flags = API_CLUSTER_ONLY }),
	  .result = USER_DETAIL, .status = 201,
	  .command = "user create", .handle = post_user },
	{ "GET", "/users/{user}", "getUser", "Show a user",
	  .description = "`quota` and `used` are in bytes, and null without a limit. While the user's server cannot "
	                 "be asked, they are missing, and `problem` has the reason.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = USER_DETAIL, .handle = get_user },
	{ "PATCH", "/users/{user}", "updateUser", "Change a user",
	  .description = "All members are checked first. If a change fails nevertheless, the problem names those that "
	                 "were made. Whoever can set a user's password can read that user's mail.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_unless_retried), INPUTS_OF_LOGIN,
		{ "display_name", "string|null", .help = "The user's full name. Null removes it." },
		INPUT_ROOM,
		{ "hidden", "boolean", .help = "Whether the user is left out of the domain's address book." },
		{ "disabled", "boolean", .help = "Refuse the user's logins, and end their sessions." },
		{ "held", "boolean", .help = "False accepts a login that was restored from a backup." },
		{ "quota", SIZE_TYPE, .help = "The limit for the user's mail. " SIZE_HELP ". Null removes it." },
		{ "name", .help = "The user's new name.", .resolve = api_any_user }),
	  .result = USER_DETAIL, .handle = user_update },
	{ "DELETE", "/users/{user}", "deleteUser", "Delete a user's account and mail",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_unless_retried),
		{ "purge", "boolean", .help = "Keep nothing that could be restored.", .as = "--purge" }),
	  .command = "user delete --keep-file", .handle = delete_user },
	{ "POST", "/users/{user}/purge", "purgeUser", "Delete a user, and wait until the mail is erased from all disks",
	  .description = "The user may be deleted already.",
	  .scope = "users",
	  .inputs = API_INPUTS(INPUT_USER(api_any_user)),
	  .is_job = true, .command = "user delete --keep-file --purge --wait", .handle = remove_user },
	{ "GET", "/users/{user}/usage", "getUserUsage", "Show the size of a user's folders, and the last login",
	  .scope = "mail", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_with_inbox)),
	  .result = "{messages:integer bytes:integer sessions:integer last_login:time|null "
	            "folders:[{name:string messages:integer unseen:integer bytes:integer}]}",
	  .command = "user show", .handle = get_user_usage },
	{ 0 },
};
/* clang-format on */
