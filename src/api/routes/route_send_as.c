/* route_send_as.c - the routes for those who may send as a user, for that user and for administrators. */
#include "acl.h"
#include "api_names.h"
#include "route_values.h"
#include "user_checks.h"

#define SEND_AS_TYPE "{send_as:[string]}"

/* The command refuses a name that is unknown, or outside the owner's domain. */
static const char *deputy_in_callers_domain(struct api_call *call, const char *text)
{
	if (call->caller.domain == NULL)
		return text;
	if (!acl_is_group(bytes_of(text)))
		return api_any_user(call, text);
	return route_check_domain(call, text) ? text : NULL;
}

static json_t *get_send_as(struct api_call *call)
{
	return api_run(call, "user send-as", route_user(call), NULL);
}

static json_t *change_send_as(struct api_call *call, const char *option)
{
	json_t *options = json_array();

	route_add_option(options, option, api_text(call, "who"));
	return api_run_with(call, "user send-as", options, json_pack("[s]", route_user(call)), NULL);
}

static json_t *put_send_as(struct api_call *call)
{
	return change_send_as(call, "--add");
}

static json_t *delete_send_as(struct api_call *call)
{
	return change_send_as(call, "--remove");
}

/* clang-format off */
#define SEND_AS_USER_INPUT { .name = "user", .help = "The user's name.", .resolve = user_of_settings }
#define DEPUTY_INPUT(input_flags) \
	{ .name = "who", .flags = (input_flags), .resolve = deputy_in_callers_domain, \
	  .help = "A user, or `group:` and the name of a group, in the same domain." }

const struct api_route send_as_routes[] = {
	{ .method = "GET", .path = "/users/{user}/send-as", .id = "getSendAs",
	  .summary = "List who may send as a user",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SEND_AS_USER_INPUT),
	  .result = SEND_AS_TYPE, .command = "user send-as", .handle = get_send_as },
	{ .method = "PUT", .path = "/users/{user}/send-as/{who}", .id = "addSendAs",
	  .summary = "Let somebody send as a user",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SEND_AS_USER_INPUT, DEPUTY_INPUT(API_CONFIRMED)),
	  .result = SEND_AS_TYPE, .command = "user send-as", .handle = put_send_as },
	{ .method = "DELETE", .path = "/users/{user}/send-as/{who}", .id = "removeSendAs",
	  .summary = "End somebody's right to send as a user",
	  .scope = "rights", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SEND_AS_USER_INPUT, DEPUTY_INPUT(0)),
	  .result = SEND_AS_TYPE, .command = "user send-as", .handle = delete_send_as },

	{ .method = "GET", .path = "/account/send-as", .id = "getOwnSendAs",
	  .summary = "List who may send as you",
	  .scope = "rights", .role = API_USER, .result = SEND_AS_TYPE, .command = "user send-as", .handle = get_send_as },
	{ .method = "PUT", .path = "/account/send-as/{who}", .id = "addOwnSendAs",
	  .summary = "Let somebody send as you",
	  .scope = "rights", .role = API_USER, .inputs = API_INPUTS(DEPUTY_INPUT(API_CONFIRMED)),
	  .result = SEND_AS_TYPE, .command = "user send-as", .handle = put_send_as },
	{ .method = "DELETE", .path = "/account/send-as/{who}", .id = "removeOwnSendAs",
	  .summary = "End somebody's right to send as you",
	  .scope = "rights", .role = API_USER, .inputs = API_INPUTS(DEPUTY_INPUT(0)),
	  .result = SEND_AS_TYPE, .command = "user send-as", .handle = delete_send_as },
	{ 0 },
};
/* clang-format on */
