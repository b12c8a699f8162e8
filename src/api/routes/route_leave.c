/* route_leave.c - the route that ends the access of a person who leaves, and passes their mail on. */
#include "api_names.h"
#include "route_values.h"
#include "user_checks.h"

static bool check_scopes_of_leave(struct api_call *call)
{
	const bool forwards = json_array_size(json_object_get(call->input, "forward")) > 0;
	const bool shares = json_array_size(json_object_get(call->input, "share_with")) > 0;

	if ((forwards || route_has(call, "reply")) && !route_check_scopes(call, "scripts", "forwarding or a reply"))
		return false;
	return !shares || route_check_scopes(call, "rights", "sharing the mail");
}

static void drop_members_without_scope(const struct api_call *call, json_t *result)
{
	static const struct {
		const char *member, *scope;
	} members[] = {
		{ "forwarding", "scripts" }, { "removed_forwarding", "scripts" },
		{ "shares", "rights" },      { "send_as", "rights" },
		{ "groups", "groups" },      { "forwarders", "scripts" },
	};

	for (size_t i = 0; call->caller.scopes != NULL && i < sizeof(members) / sizeof(members[0]); i++) {
		if (!api_scopes_allow(call->caller.scopes, members[i].scope, false))
			(void)json_object_del(result, members[i].member);
	}
}

static void drop_names_of_other_domains(const struct api_call *call, json_t *names)
{
	for (size_t i = json_array_size(names); i-- > 0;) {
		if (!route_is_in_domain(call, bytes_of(json_string_value(json_array_get(names, i))),
		                        call->caller.domain))
			(void)json_array_remove(names, i);
	}
}

static json_t *post_leave(struct api_call *call)
{
	json_t *result;

	if (!user_check_manageable(call, route_user(call)) || !check_scopes_of_leave(call))
		return NULL;
	result = api_run_route(call);
	if (result == NULL && json_get_flag(api_failed_output(call), "disabled"))
		(void)fault_context(&call->error, "new logins are refused");
	drop_members_without_scope(call, result);
	drop_names_of_other_domains(call, json_object_get(result, "unknown_addresses"));
	drop_names_of_other_domains(call, json_object_get(result, "disabled_addresses"));
	drop_names_of_other_domains(call, json_object_get(result, "forwarders"));
	drop_names_of_other_domains(call, json_object_get(result, "aliases"));
	drop_names_of_other_domains(call, json_object_get(result, "groups"));
	return result;
}

/* clang-format off */
const struct api_route leave_routes[] = {
	{ "POST", "/users/{user}/leave", "leaveUser", "End the access of a person who leaves, and pass their mail on",
	  .description = "It disables the user. Whatever they have set stays paused, unless a member replaces it. All members "
	                 "are checked first. If a later step fails, the user is disabled already; repeat the request. A token also "
	                 "needs the scope for scripts to forward or reply, and that for rights to share. The result has what "
	                 "the token may read. `unknown_addresses` are those of `forward` that no user or alias of their domain has, "
	                 "and `disabled_addresses` those of disabled users. `forwarders` are the users who forward to this one.",
	  .scope = "users", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(api_user),
		{ "forward", "[string]", .help = "Where new mail is sent.", .flags = API_CONFIRMED, .as = "--forward" },
		{ "no_copy", "boolean", .help = "Do not keep forwarded mail in the INBOX.", .as = "--no-copy" },
		{ "reply", .help = "The answer to new mail, as plain text.", .flags = API_LONG_TEXT, .as = "--reply" },
		{ "subject", .help = "The subject of that answer.", .as = "--subject" },
		{ "share_with", "[string]", .help = "The users, or `group:NAME`, of the same domain who get all folders.",
		  .as = "--share-with" },
		{ "access", "'read'|'write'", .help = "What they may do there. The default is `read`.", .as = "--access" }),
	  .result = "{forwarding?:[{address:string paused:boolean}] forwarding_problem:string|null removed_forwarding?:[string] "
	            "unknown_addresses:[string] reply:'off'|'on'|'paused'|'inactive' pause:string|null "
	            "shares?:[{who:string access:string scope:string}] aliases:[string] groups?:[string] send_as?:[string] "
	            "disabled_addresses:[string] forwarders?:[string] device:boolean administrator:boolean active_script:boolean}",
	  .command = "user leave", .handle = post_leave },
	{ 0 },
};
/* clang-format on */
