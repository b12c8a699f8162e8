/* route_reset_links.c - the routes that create, revoke and use the links of reset_link.h. */
#include "api_names.h"
#include "api_private.h"
#include "confirmation.h"
#include "password_hash.h"
#include "reset_link.h"
#include "route_values.h"
#include "user_checks.h"
#include "user_logins.h"

static json_t *post_reset_link(struct api_call *call)
{
	const char *user = route_user(call);
	const unsigned hours = (unsigned)json_get_number(call->input, "expires_in_hours");
	json_t *options;

	if (!user_check_login_change(call, user) || !user_import_file_login(call, user))
		return NULL;
	options = json_array();
	route_add_option(options, "--hours", hours > 0 ? route_format(call, "%u", hours) : NULL);
	route_add_option(options, "--maker", call->caller.name);
	route_add_option(options, "--token", call->caller.token);
	return api_run_with(call, call->route->command, options, json_pack("[s]", user), NULL);
}

static json_t *delete_reset_link(struct api_call *call)
{
	return user_check_manageable(call, route_user(call)) ? api_run_route(call) : NULL;
}

static void *fail_for_link(struct api_call *call, const struct fault *why)
{
	return why->kind == FAULT_CLIENT ? route_refuse(call, 403, why) : api_fail_with(call, why);
}

/* Returns NULL after api_fail(). */
static const char *user_of_link(struct api_call *call)
{
	struct account a;
	struct fault why;

	if (!reset_link_verify(call->registry, call->config, bytes_of(api_text(call, "secret")), &a, &why) ||
	    !login_name_check_ordinary(call->config, bytes_of(a.name), &why))
		return fail_for_link(call, &why);
	return a.name;
}

static json_t *describe_reset_link(struct api_call *call)
{
	const char *user = user_of_link(call);

	return user != NULL ? json_pack("{s:s s:i}", "name", user, "min_length", PASSWORD_MIN_LENGTH) : NULL;
}

struct password_reset {
	struct api_call *call;
	const char *hash;
};

static bool store_reset_password(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct password_reset *r = arg;

	return reset_link_use(t, r->call->config, bytes_of(api_text(r->call, "secret")), bytes_of(r->hash), why);
}

static json_t *reset_password(struct api_call *call)
{
	const char *user = user_of_link(call);
	struct password_reset r = { .call = call };
	struct fault why;

	if (user == NULL)
		return NULL;
	if (!password_check_length(bytes_of(api_text(call, "password")), &why))
		return route_refuse(call, 422, &why);
	if (!user_read_password(call, user, call->input, &r.hash))
		return NULL;
	confirmation_begin(CONFIRM_REVOCATION);
	if (!registry_remote_once(call->config, store_reset_password, &r, &why))
		return fail_for_link(call, &why);
	if (!confirmation_end(&why)) {
		(void)fault_context(&why, "your password was changed, but the old one may still work");
		api_request_of(call)->unconfirmed = why;
	}
	return json_object();
}

/* clang-format off */
#define INPUT_LINK_SECRET { "secret", .help = "The part of the link after its last slash.", .flags = API_REQUIRED | API_SECRET }

const struct api_route reset_link_routes[] = {
	{ "POST", "/users/{user}/reset-link", "createResetLink", "Create a link with which a user sets a new password",
	  .description = "Only this response has the link. It replaces the user's earlier link, and ends with the caller's "
	                 "rights. Without `public_name`, it lacks the scheme and the host.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_CONFIRMED_USER,
		{ "expires_in_hours", "integer", .help = "The default is 24.", .max = RESET_LINK_MAX_HOURS }),
	  .result = "{user:string url:string expires:time}", .status = 201, .has_secret_result = true,
	  .command = "user reset-link", .handle = post_reset_link },
	{ "DELETE", "/users/{user}/reset-link", "revokeResetLink", "Revoke a user's reset link",
	  .scope = "users", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(INPUT_USER(api_user)),
	  .result = "{revoked:boolean}", .command = "user reset-link --revoke", .handle = delete_reset_link },
	{ "POST", RESET_LINK_CHECK_PATH, "checkResetLink", "Show whose password a reset link sets",
	  .description = "Only at the users' ports. The link stays valid.",
	  .role = API_ANYBODY, .inputs = API_INPUTS(INPUT_LINK_SECRET),
	  .result = "{name:string min_length:integer}", .is_unaudited = true, .handle = describe_reset_link },
	{ "POST", RESET_LINK_USE_PATH, "resetPassword", "Set a new password with a reset link",
	  .description = "Only at the users' ports. The user's sessions end, and no new one begins.",
	  .role = API_ANYBODY,
	  .inputs = API_INPUTS(INPUT_LINK_SECRET,
		{ "password", .help = "The new password, of at least 10 characters.", .flags = API_REQUIRED | API_SECRET }),
	  .handle = reset_password },
	{ 0 },
};
/* clang-format on */
