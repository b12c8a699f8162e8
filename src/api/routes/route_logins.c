/* route_logins.c - application passwords, logins from other servers and from backups, and entries in LDAP or SQL. */
#include <string.h>

#include "account_login.h"
#include "api_names.h"
#include "cluster_common.h"
#include "route_values.h"
#include "user_checks.h"

static json_t *list_app_passwords(struct api_call *call)
{
	json_t *list = take_member(api_run(call, "user app-password", "list", route_user(call), NULL), "app_passwords");

	for (size_t i = 0; i < json_array_size(list); i++)
		split_words(json_array_get(list, i), "protocols");
	return list;
}

static bool has_app_password(struct api_call *call)
{
	struct app_password p;
	struct account a;

	if (!login_account_find(call->registry, call->config, bytes_of(route_user(call)), &a))
		return false;
	for (size_t i = 0; account_app_password(call->registry, &a, i, &p); i++) {
		if (strcmp(p.name, api_text(call, "name")) == 0)
			return true;
	}
	return false;
}

static json_t *post_app_password(struct api_call *call)
{
	const json_t *given = json_object_get(call->input, "protocols");
	const char *user = route_user(call), *name = api_text(call, "name");
	const char *protocols = given != NULL ? "" : NULL;
	json_t *options;

	if (call->route->role != API_USER && !user_check_login_change(call, user))
		return NULL;
	/* Browsers cannot put these names into a path, so no page could revoke the password. */
	if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return api_fail(call, 422, "the name must not be \".\" or \"..\"");
	if (has_app_password(call))
		return api_fail(call, 409, "%s has an application password %s already", user, name);
	for (size_t i = 0; i < json_array_size(given); i++)
		protocols = route_format(call, "%s,%s", protocols, json_string_value(json_array_get(given, i)));
	options = json_array();
	route_add_option(options, "--protocols", protocols);
	return api_run_with(call, "user app-password", options, json_pack("[s s s]", "add", user, name), NULL);
}

static json_t *delete_app_password(struct api_call *call)
{
	const char *user = route_user(call);

	if (strcmp(user, call->caller.name) != 0 && !user_check_manageable(call, user))
		return NULL;
	if (!has_app_password(call))
		return api_fail(call, 404, "%s has no application password %s", user, api_text(call, "name"));
	return api_run(call, "user app-password", "revoke", user, api_text(call, "name"), NULL);
}

static json_t *import_logins(struct api_call *call)
{
	const char *what = "an import, which can give an administrator a login,";
	json_t *options;

	if (!route_check_admin_scopes(call, what) || !user_check_all_logins(call, what))
		return NULL;
	options = json_array();
	route_add_option(options, "--scheme", api_text(call, "scheme"));
	return api_run_with(call, "user import-logins", options,
	                    route_has(call, "text") ? json_pack("[s]", "/dev/stdin") : NULL, api_text(call, "text"));
}

static json_t *change_any_login(struct api_call *call)
{
	return user_check_all_logins(call, "a change that can affect an administrator's login") ? api_run_route(call)
	                                                                                        : NULL;
}

static json_t *get_source_entry(struct api_call *call)
{
	json_t *entry;

	if (!config_is_set(call->config, "account_source"))
		return api_fail(call, 404, "this frontend has no account_source");
	entry = api_run_route(call);
	if (entry == NULL)
		return route_refused_as(call, 404);
	(void)json_object_set_new(entry, "quota", route_bytes_of_kb(json_object_get(entry, "quota_kb")));
	return entry;
}

/* clang-format off */
#define PROTOCOL_LIST "['dav'|'imap'|'jmap'|'pop3'|'sieve'|'smtp']"

const struct api_route logins_routes[] = {
	{ "GET", "/users/{user}/app-passwords", "listAppPasswords", "List a user's application passwords",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = "{name:string protocols:[string] created:time}", .page_key = "name",
	  .command = "user app-password list", .handle = list_app_passwords },
	{ "POST", "/users/{user}/app-passwords", "createAppPassword", "Generate an application password",
	  .description = "Only this response has the password.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user),
		{ "name", .help = "The name of the device or program.", .flags = API_REQUIRED | API_CONFIRMED },
		{ "protocols", PROTOCOL_LIST, .help = "The password works only for these. The default is all." }),
	  .result = "{name:string password:string}", .status = 201, .has_secret_result = true,
	  .command = "user app-password add", .handle = post_app_password },
	{ "DELETE", "/users/{user}/app-passwords/{name}", "deleteAppPassword", "Revoke an application password",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user),
		{ "name", .help = "The name of the device or program." }),
	  .command = "user app-password revoke", .handle = delete_app_password },
	{ "GET", "/account/app-passwords", "listOwnAppPasswords", "List your application passwords",
	  .scope = "users", .role = API_USER,
	  .result = "{name:string protocols:[string] created:time}", .page_key = "name",
	  .command = "user app-password list", .handle = list_app_passwords },
	{ "POST", "/account/app-passwords", "createOwnAppPassword", "Generate an application password for yourself",
	  .description = "Only this response has the password.",
	  .scope = "users", .role = API_USER, .needs_password = true,
	  .inputs = API_INPUTS(
		{ "name", .help = "The name of the device or program.", .flags = API_REQUIRED },
		{ "protocols", PROTOCOL_LIST, .help = "The password works only for these. The default is all." }),
	  .result = "{name:string password:string}", .status = 201, .has_secret_result = true,
	  .command = "user app-password add", .handle = post_app_password },
	{ "DELETE", "/account/app-passwords/{name}", "deleteOwnAppPassword", "Revoke one of your application passwords",
	  .scope = "users", .role = API_USER,
	  .inputs = API_INPUTS({ "name", .help = "The name of the device or program." }),
	  .command = "user app-password revoke", .handle = delete_app_password },
	{ "POST", "/login-imports", "importLogins", "Copy logins into the cluster, without creating mailboxes",
	  .scope = "users",
	  .inputs = API_INPUTS(
		{ "text", .help = "A passwd-file of Dovecot. The default is this frontend's users_file.",
		  .flags = API_SECRET | API_LONG_TEXT | API_CONFIRMED },
		{ "scheme", .help = "The scheme of the passwords that name none. The default is CRYPT." }),
	  .result = "{imported:integer updated:integer disabled:integer kept:integer privileged:integer external:integer}", .is_job = true,
	  .command = "user import-logins", .handle = import_logins },
	{ "POST", "/login-confirmations", "confirmLogins", "Accept all logins that were restored from a backup",
	  .scope = "users",
	  .result = "{confirmed:integer disabled:integer}",
	  .command = "user confirm --all", .handle = change_any_login },
	{ "GET", "/source-entries/{name}", "getSourceEntry", "Show what LDAP or SQL has for a user or an address",
	  .scope = "users",
	  .inputs = API_INPUTS({ "name", .help = "The user's name or address.", .as = API_OPERAND }),
	  .result = "{name?:string key?:string|null display_name?:string|null quota:integer|null "
	            "addresses?:[{name:string}] groups?:[{name:string}] binding?:string|null account?:string|null "
	            "mailbox:string|null targets:[{name:string}]}",
	  .command = "user lookup", .handle = get_source_entry },
	{ "POST", "/source-rebinds", "rebindUsers", "Give accounts to new entries of their names in LDAP or SQL",
	  .scope = "users",
	  .inputs = API_INPUTS(
		{ "user", .help = "The user's name.", .resolve = api_user, .as = API_OPERAND },
		{ "all", "boolean", .help = "Rebind all accounts instead.", .as = "--all" }),
	  .result = "{accounts:integer}",
	  .command = "user rebind", .handle = change_any_login },
	{ 0 },
};
/* clang-format on */
