/* route_sign_on.c - the route that completes single sign-on. The frontend checks the code and sets the cookie. */
#include "api.h"

static json_t *confirm_sign_on(struct api_call *call)
{
	return call->caller.name != NULL ? json_object() : api_fail(call, 401, "log in first");
}

/* clang-format off */
const struct api_route sign_on_routes[] = {
	{ "POST", "/login/sso", "completeSingleSignOn", "Complete a login by OpenID Connect, and get a session cookie",
	  .description = "A browser begins the login by navigating to this path, and returns to the page with both inputs.",
	  .role = API_ANYBODY,
	  .inputs = API_INPUTS(
		{ "code", .help = "The issuer's authorization code.", .flags = API_REQUIRED | API_SECRET | API_LONG_TEXT },
		{ "state", .help = "The state that came with it.", .flags = API_REQUIRED | API_SECRET }),
	  .is_unaudited = true, .handle = confirm_sign_on },
	{ 0 },
};
/* clang-format on */
