/* route_scripts.c - users' Sieve scripts. */
#include <string.h>

#include "cluster_common.h"
#include "route_values.h"
#include "user_checks.h"

#define CHECKED_FILE "/dev/stdin"

static json_t *get_scripts(struct api_call *call)
{
	json_t *result = api_run(call, "sieve list", api_text(call, "user"), NULL), *script;
	json_t *scripts = json_incref(json_object_get(result, "scripts"));

	for (size_t i = 0; (script = json_array_get(scripts, i)) != NULL; i++)
		(void)json_object_set(script, "problem",
		                      json_get_flag(script, "active") ? json_object_get(result, "failure")
		                                                      : json_null());
	json_decref(result);
	return scripts != NULL ? scripts : route_refused_as(call, 503);
}

static json_t *describe_script(struct api_call *call)
{
	const char *name = api_text(call, "script");
	json_t *scripts = get_scripts(call), *script, *found = NULL;

	if (scripts == NULL)
		return NULL;
	for (size_t i = 0; (script = json_array_get(scripts, i)) != NULL; i++) {
		if (found == NULL && strcmp(json_get_text(script, "name"), name) == 0)
			found = json_incref(script);
	}
	json_decref(scripts);
	return found != NULL ? found : api_fail(call, 404, "%s has no script %s", api_text(call, "user"), name);
}

static json_t *get_script(struct api_call *call)
{
	json_t *script = describe_script(call), *shown = script != NULL ? api_run_route(call) : NULL;

	if (shown == NULL) {
		json_decref(script);
		return NULL;
	}
	(void)json_object_update_new(script, shown);
	return script;
}

/* Deactivating a script leaves another active one alone. */
static json_t *patch_script(struct api_call *call)
{
	const char *user = api_text(call, "user");
	const bool activates = route_is_true(call, "active");
	json_t *script = describe_script(call), *result;

	if (script == NULL || !route_has(call, "active") || json_get_flag(script, "active") == activates)
		return script;
	json_decref(script);
	result = activates ? api_run(call, "sieve activate", user, api_text(call, "script"), NULL)
	                   : api_run(call, "sieve deactivate", user, NULL);
	return route_succeeded(result) ? describe_script(call) : NULL;
}

static json_t *put_script(struct api_call *call)
{
	json_t *operands = json_pack("[s s s]", api_text(call, "user"), api_text(call, "script"), "-"), *script;

	if (!route_succeeded(api_run_with(call, "sieve put", NULL, operands, api_text(call, "text"))))
		return NULL;
	script = patch_script(call);
	if (script == NULL)
		(void)fault_context(&call->error, "the script was stored, but the rest has failed");
	return script;
}

static json_t *delete_script(struct api_call *call)
{
	return route_succeeded(describe_script(call)) ? api_run_route(call) : NULL;
}

static json_t *post_script_check(struct api_call *call)
{
	json_t *result = api_run_with(call, "sieve check", NULL, json_pack("[s]", CHECKED_FILE),
	                              api_text(call, "text"));
	const json_t *checked = json_array_get(json_object_get(api_failed_output(call), "scripts"), 0);
	struct bytes problem = bytes_of(json_get_text(checked, "problem"));

	if (route_succeeded(result))
		return json_pack("{s:b s:n}", "valid", true, "problem");
	if (checked == NULL)
		return NULL;
	call->error_status = 0;
	if (bytes_starts(problem, BYTES_LIT(CHECKED_FILE ": ")))
		problem = bytes_from(problem, strlen(CHECKED_FILE ": "));
	return json_pack("{s:b s:o}", "valid", false, "problem", route_text_or_null(problem));
}

/* The command also fails if its list is complete, but not empty. */
static json_t *get_script_failures(struct api_call *call)
{
	json_t *result = api_run(call, "sieve failing", NULL), *visible;
	const json_t *report = result != NULL ? result : api_failed_output(call);

	if (!json_get_flag(report, "complete"))
		return NULL;
	call->error_status = 0;
	visible = items_in_domain(call, json_incref(json_object_get(report, "failures")), "user", call->caller.domain);
	json_decref(result);
	return visible;
}

/* clang-format off */
#define SCRIPT_MEMBERS "name:string active:boolean bytes:integer problem:string|null"
#define INPUTS_OF_SCRIPT INPUT_USER(user_with_inbox), { "script", .help = "The script's name.", .as = API_OPERAND }
#define INPUT_SCRIPT_TEXT(more) { "text", .help = "The script.", .flags = API_REQUIRED | API_LONG_TEXT | (more) }
#define ACTIVE_HELP "Whether this is the one script that filters the user's mail."

const struct api_route scripts_routes[] = {
	{ "GET", "/users/{user}/scripts", "listScripts", "List a user's Sieve scripts",
	  .description = "`problem` has the reason why the active script cannot run.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_USER(user_with_inbox)),
	  .result = "{" SCRIPT_MEMBERS "}", .page_key = "name",
	  .command = "sieve list", .handle = get_scripts },
	{ "GET", "/users/{user}/scripts/{script}", "getScript", "Show a script",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUTS_OF_SCRIPT),
	  .result = "{" SCRIPT_MEMBERS " text:string}",
	  .command = "sieve list", .handle = get_script },
	{ "PUT", "/users/{user}/scripts/{script}", "putScript", "Store a script",
	  .description = "A script can forward the user's new mail to any address.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUTS_OF_SCRIPT, INPUT_SCRIPT_TEXT(API_CONFIRMED),
		{ "active", "boolean", .help = ACTIVE_HELP }),
	  .result = "{" SCRIPT_MEMBERS "}",
	  .command = "sieve put", .handle = put_script },
	{ "PATCH", "/users/{user}/scripts/{script}", "activateScript", "Activate or deactivate a script",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUTS_OF_SCRIPT, { "active", "boolean", .help = ACTIVE_HELP, .flags = API_REQUIRED | API_CONFIRMED }),
	  .result = "{" SCRIPT_MEMBERS "}",
	  .command = "sieve activate", .handle = patch_script },
	{ "DELETE", "/users/{user}/scripts/{script}", "deleteScript", "Delete a script that is not active",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUTS_OF_SCRIPT),
	  .command = "sieve delete", .handle = delete_script },
	{ "POST", "/script-checks", "checkScript", "Check that a script is valid, without storing it",
	  .description = "It uses the frontend's settings. A backend's own limits apply when the script is stored.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_SCRIPT_TEXT(0)),
	  .result = "{valid:boolean problem:string|null}", .is_unaudited = true,
	  .command = "sieve check", .handle = post_script_check },
	{ "GET", "/script-failures", "listScriptFailures", "List the active scripts that cannot run",
	  .description = "`user` is null for the script of a folder or a server.",
	  .scope = "scripts", .role = API_DOMAIN_ADMIN,
	  .result = "{user:string|null problem:string}", .page_key = "user problem",
	  .command = "sieve failing", .handle = get_script_failures },
	{ 0 },
};
/* clang-format on */
