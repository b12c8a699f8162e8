/* route_rules.c - the routes for a user's out-of-office reply and forwarding, for that user and for administrators. */
#include "route_values.h"
#include "user_checks.h"

#define PROBLEM_MEMBERS \
	"problem:string|null problem_code:'forbidden'|'no_mta'|'old_server'|'no_mailbox'|'unreachable'|null"
#define PAUSE_MEMBERS "pause:string|null pause_code:'disabled'|'disabled_in_source'|'locked'|'suspended'|null "
#define VACATION_TYPE \
	"{enabled:boolean subject:string text:string start:time|null end:time|null active:boolean paused:boolean " PAUSE_MEMBERS \
		PROBLEM_MEMBERS "}"
#define FORWARDING_TYPE \
	"{addresses:[string] paused_addresses:[string] keep_copy:boolean max_addresses:integer " PAUSE_MEMBERS \
		PROBLEM_MEMBERS "}"
#define PROBLEM_HELP \
	"`problem` is set if the user's server would not carry this out. Turning it on is then refused. `pause` is set " \
	"while the account is not enabled, and is the reason for whatever is paused."

/* A user's request may still be running when they are disabled, and must not count as an administrator's. */
static json_t *options_of_rules_change(const struct api_call *call, bool is_on)
{
	if (call->route->role == API_USER)
		return json_pack("[s]", "--if-enabled");
	return json_pack("[s*]", is_on && route_is_true(call, "resume") ? "--resume" : NULL);
}

static json_t *get_vacation(struct api_call *call)
{
	return api_run(call, "user vacation", route_user(call), NULL);
}

static json_t *put_vacation(struct api_call *call)
{
	static const char *const parts[] = { "subject", "text", "start", "end" };
	const bool is_on = route_is_true(call, "enabled");
	json_t *options = options_of_rules_change(call, is_on);

	(void)json_array_append_new(options, json_string(is_on ? "--on" : "--off"));
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		const char *value = api_text(call, parts[i]);

		(void)json_array_append_new(options, json_sprintf("--%s=%s", parts[i], value != NULL ? value : ""));
	}
	return api_run_with(call, "user vacation", options, json_pack("[s]", route_user(call)), NULL);
}

/* The command prints an object for each address. RESULT may be NULL. */
static json_t *with_plain_addresses(json_t *result)
{
	json_t *addresses = json_object_get(result, "addresses"), *paused = json_array(), *row;
	size_t i;

	json_array_foreach (addresses, i, row) {
		json_t *address = json_object_get(row, "address");

		if (json_get_flag(row, "paused"))
			(void)json_array_append(paused, address);
		(void)json_array_set(addresses, i, address);
	}
	(void)json_object_set_new(result, "paused_addresses", paused);
	return result;
}

static json_t *get_forwarding(struct api_call *call)
{
	return with_plain_addresses(api_run(call, "user forward", route_user(call), NULL));
}

static json_t *put_forwarding(struct api_call *call)
{
	json_t *addresses = json_object_get(call->input, "addresses"), *operands = json_pack("[s]", route_user(call));
	json_t *options = options_of_rules_change(call, json_array_size(addresses) > 0);
	const char *command = "user forward";

	if (json_array_size(addresses) == 0)
		command = "user forward --off";
	else if (json_is_false(json_object_get(call->input, "keep_copy")))
		command = "user forward --no-copy";
	(void)json_array_extend(operands, addresses);
	return with_plain_addresses(api_run_with(call, command, options, operands, NULL));
}

/* clang-format off */
#define RULES_USER_INPUT { .name = "user", .help = "The user's name.", .resolve = user_of_settings }
#define RESUME_INPUT \
	{ .name = "resume", .type = "boolean", \
	  .help = "For a disabled user, also put into force what is paused. By default, only a new address or text is." }
#define VACATION_INPUTS \
	{ .name = "enabled", .type = "boolean", .flags = API_REQUIRED, .help = "Whether replies are sent." }, \
	{ .name = "subject", .help = "The subject. The default is `Auto:` and the subject of the message." }, \
	{ .name = "text", .flags = API_LONG_TEXT, .help = "The body, as plain text of at most 8,192 bytes." }, \
	{ .name = "start", .type = "time|null", .help = "No replies are sent before this time." }, \
	{ .name = "end", .type = "time|null", .help = "No replies are sent from this time on." }
#define FORWARDING_INPUTS \
	{ .name = "addresses", .type = "[string]", .flags = API_REQUIRED | API_CONFIRMED, \
	  .help = "Where the mail is sent. An empty list turns forwarding off." }, \
	{ .name = "keep_copy", .type = "boolean", .help = "Whether the INBOX keeps a copy. The default is true." }

const struct api_route rules_routes[] = {
	{ .method = "GET", .path = "/users/{user}/vacation", .id = "getVacation",
	  .summary = "Get a user's out-of-office reply", .description = PROBLEM_HELP,
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(RULES_USER_INPUT),
	  .result = VACATION_TYPE, .command = "user vacation", .handle = get_vacation },
	{ .method = "PUT", .path = "/users/{user}/vacation", .id = "setVacation",
	  .summary = "Replace a user's out-of-office reply",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(RULES_USER_INPUT, VACATION_INPUTS, RESUME_INPUT),
	  .result = VACATION_TYPE, .command = "user vacation", .handle = put_vacation },
	{ .method = "GET", .path = "/users/{user}/forwarding", .id = "getForwarding",
	  .summary = "Get a user's forwarding", .description = PROBLEM_HELP,
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(RULES_USER_INPUT),
	  .result = FORWARDING_TYPE, .command = "user forward", .handle = get_forwarding },
	{ .method = "PUT", .path = "/users/{user}/forwarding", .id = "setForwarding",
	  .summary = "Replace a user's forwarding",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN, .inputs = API_INPUTS(RULES_USER_INPUT, FORWARDING_INPUTS, RESUME_INPUT),
	  .result = FORWARDING_TYPE, .command = "user forward", .handle = put_forwarding },

	{ .method = "GET", .path = "/account/vacation", .id = "getOwnVacation",
	  .summary = "Get your out-of-office reply", .description = PROBLEM_HELP,
	  .scope = "scripts", .role = API_USER, .result = VACATION_TYPE, .command = "user vacation", .handle = get_vacation },
	{ .method = "PUT", .path = "/account/vacation", .id = "setOwnVacation",
	  .summary = "Replace your out-of-office reply",
	  .scope = "scripts", .role = API_USER, .inputs = API_INPUTS(VACATION_INPUTS),
	  .result = VACATION_TYPE, .command = "user vacation", .handle = put_vacation },
	{ .method = "GET", .path = "/account/forwarding", .id = "getOwnForwarding",
	  .summary = "Get your forwarding", .description = PROBLEM_HELP,
	  .scope = "scripts", .role = API_USER, .result = FORWARDING_TYPE, .command = "user forward", .handle = get_forwarding },
	{ .method = "PUT", .path = "/account/forwarding", .id = "setOwnForwarding",
	  .summary = "Replace your forwarding",
	  .scope = "scripts", .role = API_USER, .inputs = API_INPUTS(FORWARDING_INPUTS),
	  .result = FORWARDING_TYPE, .command = "user forward", .handle = put_forwarding },
	{ 0 },
};
/* clang-format on */
