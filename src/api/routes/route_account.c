/* route_account.c - the routes with which users manage their own account (docs/account.md). They work on the caller,
 * and take no user's name. route_logins.c and route_rules.c have the others. */
#include <string.h>

#include "address.h"
#include "api.h"
#include "deleted_mail.h"
#include "factors.h"
#include "imap_admin.h"
#include "password_hash.h"
#include "public_site.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_logins.h"

#define STORAGE_PATIENCE_MS 10000

/* ---- the password ---- */

/* Returns why the caller's password cannot be changed here, or NULL. The order is that of a login. A password in
 * users_file can be changed: the cluster then has a login, which replaces the file's line at all frontends. */
static const char *password_obstacle(const struct api_call *call)
{
	const struct bytes name = bytes_of(call->caller.name);
	struct users_key key;
	struct account a;
	struct fault why;
	const bool has_account = login_account_find(call->registry, call->config, name, &a);
	bool is_in_file = false;

	if (login_name_is_special(call->config, name))
		return "this account has special rights, so its password is kept in each daemon's users_file";
	if (has_account && account_login_hash(call->registry, &a)[0] != '\0')
		return NULL;
	if (!login_file_lookup(call->config, call->caller.name, &is_in_file, &key, &why))
		return "the frontend's users_file cannot be read";
	if (is_in_file)
		return NULL;
	return has_account && json_get_text(a.record, "source")[0] != '\0'
	               ? "the password is kept in LDAP or SQL; change it there"
	               : "the password is kept by another service, such as PAM; change it there";
}

static json_t *change_own_password(struct api_call *call)
{
	const struct bytes password = bytes_of(api_text(call, "password"));
	const char *obstacle = password_obstacle(call), *hash;
	struct fault why;

	if (obstacle != NULL)
		return api_fail(call, 409, "%s", obstacle);
	if (!password_check_length(password, &why))
		return route_refuse(call, 422, &why);
	if (!user_read_password(call, call->caller.name, call->input, &hash))
		return NULL;
	return api_run_with(call, "user passwd --hash", NULL, json_pack("[s]", call->caller.name), hash);
}

/* ---- the account ---- */

struct address_list {
	const char *domain; /* the user's; NULL if it is not known */
	json_t *addresses;
};

/* NAME is that of the user or of an alias. */
static bool add_own_address(void *arg, struct bytes name)
{
	const struct address_list *l = arg;

	if (bytes_find(name, '@') == name.n && l->domain != NULL)
		(void)json_array_append_new(l->addresses, json_sprintf("%.*s@%s", BYTES_FMT(name), l->domain));
	else if (bytes_find(name, '@') < name.n && name.p[0] != '@')
		(void)json_array_append_new(l->addresses, json_stringn((const char *)name.p, name.n));
	return true;
}

/* A is NULL if the caller has no account. */
static json_t *own_addresses(const struct api_call *call, const struct account *a)
{
	const char *at_sign = strrchr(call->caller.name, '@');
	struct address_list l = { at_sign != NULL ? at_sign + 1 : config_string(call->config, "defaultdomain"),
		                  json_array() };

	(void)add_own_address(&l, bytes_of(call->caller.name));
	if (a != NULL)
		aliases_of_account(call->registry, bytes_of(a->id), add_own_address, &l);
	return l.addresses;
}

/* Returns NULL if the site offers neither service. */
static json_t *describe_service(const struct public_site *site, enum public_service preferred,
                                enum public_service other)
{
	static const char *const securities[] = {
		[PUBLIC_PLAIN] = "none", [PUBLIC_STARTTLS] = "starttls", [PUBLIC_TLS] = "tls"
	};
	const enum public_service service = site->ports[preferred] != 0 ? preferred : other;
	const struct bytes host = public_site_host(site, service);

	if (site->ports[service] == 0)
		return NULL;
	return json_pack("{s:o?,s:i,s:s}", "host", host.n > 0 ? json_stringn((const char *)host.p, host.n) : NULL,
	                 "port", (int)site->ports[service], "security",
	                 securities[public_site_security(site, service)]);
}

/* The members stay null while the user's server cannot be asked, so that the password can still be changed. */
static void add_storage(struct api_call *call, json_t *account)
{
	json_t *shown, *quota;
	size_t i;

	imap_admin_set_patience(STORAGE_PATIENCE_MS);
	shown = api_run(call, "user show", call->caller.name, NULL);
	call->error_status = 0;
	if (shown == NULL)
		return;
	(void)json_object_set(account, "last_login", json_object_get(shown, "last_login"));
	(void)json_object_set(account, "used", json_object_get(shown, "bytes"));
	json_array_foreach (json_object_get(shown, "quotas"), i, quota) {
		if (strcmp(json_get_text(quota, "resource"), "STORAGE") != 0)
			continue;
		(void)json_object_update_new(account,
		                             json_pack("{s:I,s:I}", "used",
		                                       (json_int_t)json_get_number(quota, "used") * 1024, "quota",
		                                       (json_int_t)json_get_number(quota, "limit") * 1024));
		break;
	}
	json_decref(shown);
}

static json_t *get_own_account(struct api_call *call)
{
	const struct public_site site = public_site_of(call->config);
	const char *obstacle = password_obstacle(call);
	struct account a;
	const bool has_account = login_account_find(call->registry, call->config, bytes_of(call->caller.name), &a);
	const struct factor_owner owner = factor_owner_of(call->registry, call->config, bytes_of(call->caller.name));
	const char *display_name = has_account ? json_get_text(a.record, "display_name") : "";
	json_t *account = json_pack("{s:s,s:s?,s:o,s:n,s:n,s:n}", "name", call->caller.name, "display_name",
	                            display_name[0] != '\0' ? display_name : NULL, "addresses",
	                            own_addresses(call, has_account ? &a : NULL), "used", "quota", "last_login");

	(void)json_object_update_new(account,
	                             json_pack("{s:{s:b,s:s?,s:i},s:o?,s:o?}", "password", "can_change",
	                                       obstacle == NULL, "problem", obstacle, "min_length", PASSWORD_MIN_LENGTH,
	                                       "imap", describe_service(&site, PUBLIC_IMAPS, PUBLIC_IMAP), "smtp",
	                                       describe_service(&site, PUBLIC_SUBMISSIONS, PUBLIC_SUBMISSION)));
	registry_set_flag(json_object_get(account, "password"), "needs_factor", factors_are_needed(&owner));
	add_storage(call, account);
	return account;
}

/* ---- sessions ---- */

/* PEER is "192.0.2.1:143" or "[2001:db8::1]:143". */
static json_t *address_without_port(struct bytes peer)
{
	struct bytes host = bytes_sub(peer, 0, bytes_rfind(peer, ':'));

	if (bytes_starts(host, BYTES_LIT("[")) && bytes_ends(host, BYTES_LIT("]")))
		host = bytes_sub(host, 1, host.n - 2);
	return json_stringn((const char *)host.p, host.n);
}

static json_t *run_on_own_sessions(struct api_call *call)
{
	json_t *result = api_run(call, call->route->command, call->caller.name, NULL), *session;
	json_t *sessions = json_object_get(result, "sessions");
	size_t i;

	json_array_foreach (sessions, i, session)
		(void)json_object_set_new(session, "address",
		                          address_without_port(bytes_of(json_get_text(session, "from"))));
	(void)json_object_set(result, "items", sessions);
	return result;
}

/* clang-format off */
#define MAIL_SERVICE_TYPE "{host:string|null port:integer security:'tls'|'starttls'|'none'}|null"
#define OWN_SESSIONS_TYPE "{items:[{protocol:string address:string client:string|null since:time}]}"

const struct api_route account_routes[] = {
	{ .method = "GET", .path = "/account", .id = "getOwnAccount", .summary = "Get your account",
	  .description = "`used` and `quota` are bytes. They and `last_login` are null while your server cannot be asked. "
	                 "`imap` and `smtp` are the settings for mail clients.",
	  .scope = "users", .role = API_USER, .handle = get_own_account,
	  .result = "{name:string display_name:string|null addresses:[string] used:integer|null quota:integer|null "
	            "last_login:time|null password:{can_change:boolean problem:string|null min_length:integer "
	            "needs_factor?:boolean} "
	            "imap:" MAIL_SERVICE_TYPE " smtp:" MAIL_SERVICE_TYPE "}" },
	{ .method = "PUT", .path = "/account/password", .id = "changeOwnPassword", .summary = "Change your password",
	  .description = "Browser sessions end, and so do those of mail clients with the old password. Application passwords stay valid.",
	  .scope = "users", .role = API_USER, .needs_password = true, .handle = change_own_password,
	  .inputs = API_INPUTS({ .name = "password", .flags = API_REQUIRED | API_SECRET,
	                         .help = "The new password, of at least 10 characters." }) },

	{ .method = "GET", .path = "/account/sessions", .id = "listOwnSessions",
	  .summary = "List your connected mail clients", .scope = "sessions", .role = API_USER,
	  .result = OWN_SESSIONS_TYPE, .command = "session list", .handle = run_on_own_sessions },
	{ .method = "DELETE", .path = "/account/sessions", .id = "endOwnSessions",
	  .summary = "Disconnect your mail clients and browsers", .scope = "sessions", .role = API_USER,
	  .result = OWN_SESSIONS_TYPE, .command = "session end", .handle = run_on_own_sessions },

	{ .method = "GET", .path = "/account/deleted-messages", .id = "listOwnDeletedMessages",
	  .summary = "List your deleted messages", .scope = "mail", .role = API_USER,
	  .result = DELETED_MESSAGE_TYPE, .page_key = "id", .handle = deleted_messages_list },
	{ .method = "POST", .path = "/account/deleted-messages/restore", .id = "restoreOwnMessages",
	  .summary = "Restore your deleted messages", .scope = "mail", .role = API_USER,
	  .inputs = API_INPUTS(DELETED_IDS_INPUT), .result = RESTORED_MESSAGES_TYPE, .handle = deleted_messages_restore },
	{ .method = "GET", .path = "/account/deleted-folders", .id = "listOwnDeletedFolders",
	  .summary = "List your deleted folders", .scope = "mail", .role = API_USER,
	  .result = DELETED_FOLDER_TYPE, .page_key = "id", .handle = deleted_folders_list },
	{ .method = "POST", .path = "/account/deleted-folders/restore", .id = "restoreOwnFolders",
	  .summary = "Restore your deleted folders", .scope = "mail", .role = API_USER,
	  .inputs = API_INPUTS(DELETED_IDS_INPUT), .result = RESTORED_FOLDERS_TYPE, .handle = deleted_folders_restore },
	{ 0 },
};
/* clang-format on */
