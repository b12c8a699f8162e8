/* route_senders.c - the routes for the senders that a user allows or blocks, for that user and for administrators. */
#include <string.h>

#include "route_values.h"
#include "user_checks.h"

#define SENDERS_TYPE "{senders:[{sender:string action:'allow'|'block'}]}"

static json_t *get_listed_senders(struct api_call *call)
{
	return api_run(call, "user senders", route_user(call), NULL);
}

static json_t *put_listed_sender(struct api_call *call)
{
	const bool allows = strcmp(api_text(call, "action"), "allow") == 0;

	return api_run(call, allows ? "user senders --allow" : "user senders --block", route_user(call),
	               api_text(call, "sender"), NULL);
}

static json_t *delete_listed_sender(struct api_call *call)
{
	return api_run(call, "user senders --remove", route_user(call), api_text(call, "sender"), NULL);
}

/* clang-format off */
#define SENDERS_USER_INPUT { .name = "user", .help = "The user's name.", .resolve = user_of_settings }
#define SENDER_INPUT { .name = "sender", .help = "An address, or a domain with its subdomains." }
#define SENDER_ACTION_INPUT \
	{ .name = "action", .type = "'allow'|'block'", .flags = API_REQUIRED, \
	  .help = "Blocked mail goes to Junk. Allowed mail is not treated as spam, unless it may be forged." }

const struct api_route sender_routes[] = {
	{ .method = "GET", .path = "/users/{user}/senders", .id = "getSenders",
	  .summary = "Get a user's allowed and blocked senders",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SENDERS_USER_INPUT),
	  .result = SENDERS_TYPE, .command = "user senders", .handle = get_listed_senders },
	{ .method = "PUT", .path = "/users/{user}/senders/{sender}", .id = "setSender",
	  .summary = "Allow or block a sender for a user",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SENDERS_USER_INPUT, SENDER_INPUT, SENDER_ACTION_INPUT),
	  .result = SENDERS_TYPE, .command = "user senders", .handle = put_listed_sender },
	{ .method = "DELETE", .path = "/users/{user}/senders/{sender}", .id = "deleteSender",
	  .summary = "Remove a sender from a user's list",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(SENDERS_USER_INPUT, SENDER_INPUT),
	  .result = SENDERS_TYPE, .command = "user senders", .handle = delete_listed_sender },

	{ .method = "GET", .path = "/account/senders", .id = "getOwnSenders",
	  .summary = "Get your allowed and blocked senders",
	  .scope = "scripts", .role = API_USER, .result = SENDERS_TYPE, .command = "user senders", .handle = get_listed_senders },
	{ .method = "PUT", .path = "/account/senders/{sender}", .id = "setOwnSender",
	  .summary = "Allow or block a sender",
	  .scope = "scripts", .role = API_USER, .inputs = API_INPUTS(SENDER_INPUT, SENDER_ACTION_INPUT),
	  .result = SENDERS_TYPE, .command = "user senders", .handle = put_listed_sender },
	{ .method = "DELETE", .path = "/account/senders/{sender}", .id = "deleteOwnSender",
	  .summary = "Remove a sender from your list",
	  .scope = "scripts", .role = API_USER, .inputs = API_INPUTS(SENDER_INPUT),
	  .result = SENDERS_TYPE, .command = "user senders", .handle = delete_listed_sender },
	{ 0 },
};
/* clang-format on */
