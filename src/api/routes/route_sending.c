/* route_sending.c - locking stolen accounts, and the limits on sending. */
#include "api_names.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_name.h"
#include "user_view.h"

/* The forwarding and the scripts have a scope of their own. */
static json_t *post_lock(struct api_call *call)
{
	json_t *result;

	if (!user_check_manageable(call, route_user(call)))
		return NULL;
	result = api_run_route(call);
	if (result == NULL && json_get_flag(api_failed_output(call), "locked"))
		(void)fault_context(&call->error, "new logins are refused");
	if (call->caller.scopes != NULL && !api_scopes_allow(call->caller.scopes, "scripts", false)) {
		(void)json_object_del(result, "forwarding");
		(void)json_object_del(result, "scripts");
	}
	return result;
}

static json_t *post_unlock(struct api_call *call)
{
	const char *user = route_user(call), *hash;
	json_t *options;

	if (!user_check_name(call, user) || !user_read_password(call, user, call->input, &hash))
		return NULL;
	if ((hash != NULL) == route_is_true(call, "password_changed"))
		return api_fail(call, 422, "give one of password, password_hash and password_changed");
	options = json_pack("[s s*]", hash != NULL ? "--hash" : "--password-changed",
	                    route_is_true(call, "keep_rules") ? "--keep-rules" : NULL);
	if (!route_succeeded(api_run_with(call, "user unlock", options, json_pack("[s]", user), hash)))
		return NULL;
	return user_view_detail(call, user);
}

static json_t *run_limit_command(struct api_call *call)
{
	const bool is_user = route_has(call, "user");
	const json_t *limit = json_object_get(call->input, "limit");
	const char *key = is_user ? "user_max_sent_per_hour" : "domain_max_sent_per_hour", *text = NULL;
	json_t *result;

	/* Users who have no domain count towards no domain's limit. */
	if (limit == NULL && !is_user && !user_names_have_domains(call->config))
		return json_pack("{s:n s:i s:i}", "limit", "default", 0, "sent", 0);
	if (limit != NULL && is_user && !user_check_manageable(call, route_user(call)))
		return NULL;
	if (json_integer_value(limit) < 0 || json_integer_value(limit) > UINT32_MAX)
		return api_fail(call, 422, "limit must be from 0 to %u, or null", UINT32_MAX);
	if (json_integer_value(limit) > 0)
		text = route_format(call, "%lld", (long long)json_integer_value(limit));
	else if (limit != NULL)
		text = json_is_null(limit) ? "default" : "none";
	result = api_run(call, call->route->command, api_text(call, is_user ? "user" : "domain"), text, NULL);
	if (result != NULL)
		(void)json_object_set_new(result, "default",
		                          json_integer((json_int_t)config_number(call->config, key)));
	return result;
}

/* clang-format off */
#define SEND_LIMIT_TYPE "{limit:integer|null default:integer sent:integer}"
#define SEND_LIMIT_TEXT \
	"Figures are recipients in an hour, and a limit of 0 is no limit. `default` applies while `limit` is null."
#define INPUT_SEND_LIMIT \
	{ "limit", "integer|null", .help = "Recipients in an hour. 0 is no limit, and null the site's default.", \
	  .flags = API_REQUIRED }
#define INPUT_LIMITED_DOMAIN { "domain", .help = "The domain's name.", .resolve = api_domain }

const struct api_route sending_routes[] = {
	{ "POST", "/users/{user}/lock", "lockUser", "Stop all use of a stolen account",
	  .description = "If a host cannot be reached, the answer is 503, although the account is locked. Repeat the "
	                 "request later. A token gets `forwarding` and `scripts` only with the scope for scripts.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = "{password_revoked:boolean app_passwords_revoked:integer tokens_revoked:integer "
	            "messages_held:integer queue_notice:string second_factors:integer forwarding?:[{address:string paused:boolean}] "
	            "scripts?:[{name:string active:boolean text:string|null}]}",
	  .has_secret_result = true,
	  .command = "user lock", .handle = post_lock },
	{ "POST", "/users/{user}/unlock", "unlockUser", "Give a locked account a new password",
	  .description = "It is refused while the user has forwarding, an out-of-office reply or an active script, unless "
	                 "`keep_rules` is true. Held mail stays in the queue.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user),
		{ "password", .help = "The new password.", .flags = API_SECRET },
		{ "password_hash", .help = "A hash of the new password.", .flags = API_SECRET },
		{ "password_changed", "boolean", .help = "The password was changed in LDAP, SQL or another place outside the cluster." },
		{ "keep_rules", "boolean", .help = "The forwarding, the out-of-office reply, the deputies and the script are the user's own, and apply again." }),
	  .result = USER_DETAIL,
	  .command = "user unlock", .handle = post_unlock },
	{ "GET", "/users/{user}/send-limit", "getUserSendLimit", "Show a user's hourly limit on recipients",
	  .description = SEND_LIMIT_TEXT,
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = SEND_LIMIT_TYPE,
	  .command = "user limit", .handle = run_limit_command },
	{ "PUT", "/users/{user}/send-limit", "setUserSendLimit", "Set a user's hourly limit on recipients",
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user), INPUT_SEND_LIMIT),
	  .result = SEND_LIMIT_TYPE,
	  .command = "user limit", .handle = run_limit_command },
	{ "GET", "/domains/{domain}/send-limit", "getDomainSendLimit", "Show a domain's hourly limit on recipients",
	  .description = SEND_LIMIT_TEXT,
	  .scope = "quotas", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_LIMITED_DOMAIN),
	  .result = SEND_LIMIT_TYPE,
	  .command = "domain limit", .handle = run_limit_command },
	{ "PUT", "/domains/{domain}/send-limit", "setDomainSendLimit", "Set a domain's hourly limit on recipients",
	  .scope = "quotas",
	  .inputs = API_INPUTS(INPUT_LIMITED_DOMAIN, INPUT_SEND_LIMIT),
	  .result = SEND_LIMIT_TYPE,
	  .command = "domain limit", .handle = run_limit_command },
	{ 0 },
};
/* clang-format on */
