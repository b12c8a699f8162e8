/* route_access.c - the routes for logins, tokens and openapi.json. The frontend checks passwords and sets the cookie.
 */
#include <string.h>

#include "api_names.h"
#include "api_private.h"
#include "cluster_common.h"
#include "confirmation.h"
#include "web_session.h"

#define CALLER_MEMBERS "name:string role:'admin'|'domain_admin'|'user' domain:string|null must_enrol?:boolean"
#define TOKEN_MEMBERS \
	"id:string name:string owner:string scopes:[string] domain:string|null created:time expires:time|null"

static json_t *get_openapi(struct api_call *call)
{
	return api_openapi();
}

static bool must_enrol(struct api_call *call)
{
	return api_request_of(call)->in.at[API_FIELD_MUST_ENROL].n > 0;
}

static json_t *describe_caller(struct api_call *call)
{
	static const char *const roles[] = {
		[API_CLUSTER_ADMIN] = "admin", [API_DOMAIN_ADMIN] = "domain_admin", [API_USER] = "user"
	};

	if (call->caller.name == NULL)
		return api_fail(call, 401, "log in first");
	return json_pack("{s:s s:s s:s? s:o*}", "name", call->caller.name, "role", roles[call->caller.role], "domain",
	                 call->caller.domain, "must_enrol", must_enrol(call) ? json_true() : NULL);
}

static json_t *get_login_ticket(struct api_call *call)
{
	struct api_request *r = api_request_of(call);

	return json_pack("{s:s}", "ticket", arena_str(&r->arena, r->in.at[API_FIELD_TICKET]));
}

static json_t *describe_new_login(struct api_call *call)
{
	json_t *caller = describe_caller(call);

	if (caller != NULL)
		(void)json_object_update_new(caller, get_login_ticket(call));
	return caller;
}

static json_t *get_webmail_ticket(struct api_call *call)
{
	return must_enrol(call) ? api_fail(call, 403, "your account must have a second factor; add one at /account/")
	                        : get_login_ticket(call);
}

static bool end_callers_session(void *arg, struct registry_txn *t, struct fault *why)
{
	struct api_request *r = arg;
	uint64_t began_us;

	if (bytes_to_u64(r->in.at[API_FIELD_SESSION], INT64_MAX, &began_us))
		web_session_end(t, r->call.caller.name, began_us);
	return true;
}

static json_t *log_out(struct api_call *call)
{
	struct fault why;

	confirmation_begin(CONFIRM_REVOCATION);
	if (!registry_remote_once(call->config, end_callers_session, api_request_of(call), &why) ||
	    !confirmation_end(&why))
		return api_fail(call, 503, "this browser is logged out, but a copy of its cookie would still work: %s",
		                why.what);
	return json_object();
}

/* A domain's administrator sees their own tokens. */
static bool may_see_token(struct api_call *call, const char *id)
{
	const json_t *record = registry_peek(call->registry, TOKEN_RECORDS, bytes_of(id));

	return record != NULL &&
	       (call->caller.role == API_CLUSTER_ADMIN ||
	        bytes_equal_str(bytes_of(api_token_owner(call->registry, record)), call->caller.name));
}

static const char *resolve_token(struct api_call *call, const char *id)
{
	return strlen(id) == API_TOKEN_ID_LENGTH && may_see_token(call, id)
	               ? id
	               : api_fail(call, 404, "there is no such token");
}

static json_t *list_tokens(struct api_call *call)
{
	json_t *all = api_run(call, "token list", NULL), *tokens = json_object_get(all, "tokens");
	json_t *items = all != NULL ? json_array() : NULL;

	for (size_t i = 0; i < json_array_size(tokens); i++) {
		json_t *token = json_array_get(tokens, i);

		if (!may_see_token(call, json_get_text(token, "id")))
			continue;
		split_words(token, "scopes");
		(void)json_array_append(items, token);
	}
	json_decref(all);
	return items;
}

static json_t *create_token(struct api_call *call)
{
	const char *domain = call->caller.domain != NULL ? call->caller.domain : api_text(call, "domain");
	const json_t *days = json_object_get(call->input, "expires_in_days");
	json_t *options = json_pack("[s+]", "--owner=", call->caller.name),
	       *operands = json_pack("[s]", api_text(call, "name"));
	json_t *created, *tokens;

	if (domain != NULL)
		(void)json_array_append_new(options, json_sprintf("--domain=%s", domain));
	if (json_is_integer(days))
		(void)json_array_append_new(options, json_sprintf("--days=%lld", json_integer_value(days)));
	(void)json_array_extend(operands, json_object_get(call->input, "scopes"));
	created = api_run_with(call, "token create", options, operands, NULL);
	tokens = created != NULL ? list_tokens(call) : NULL;
	for (size_t i = 0; i < json_array_size(tokens); i++) {
		if (strcmp(json_get_text(json_array_get(tokens, i), "id"), json_get_text(created, "id")) == 0)
			(void)json_object_update(created, json_array_get(tokens, i));
	}
	json_decref(tokens);
	if (created == NULL || json_object_get(created, "name") != NULL)
		return created;
	json_decref(created);
	return api_fail(call, 503, "the token was created, but cannot be read; revoke it and try again");
}

/* clang-format off */
#define LOGIN_INPUTS API_INPUTS( \
	{ "name", .help = "The name of the user or administrator.", .flags = API_REQUIRED }, \
	{ "password", .help = "Their password.", .flags = API_REQUIRED | API_SECRET }, \
	{ "code", .help = "The code of their authenticator app, or a recovery code.", .flags = API_SECRET }, \
	{ "passkey", "{id:string client_data:string authenticator_data:string signature:string}", \
	  .help = "The assertion of their passkey, in base64url.", .flags = API_SECRET | API_LONG_TEXT })

const struct api_route access_routes[] = {
	{ "GET", "/openapi.json", "getOpenApi", "Get this description", .role = API_ANYBODY, .result = "{*:any}",
	  .handle = get_openapi },
	{ "POST", "/login", "logIn", "Log in, and get a session cookie", .role = API_ANYBODY,
	  .description = "If a second factor is missing, the problem has `second_factor`, with a challenge for passkeys. "
	                 "The ticket is like that of `/login/confirmation`.",
	  .inputs = LOGIN_INPUTS, .result = "{" CALLER_MEMBERS " ticket:string}", .is_unaudited = true,
	  .handle = describe_new_login },
	{ "POST", "/login/confirmation", "confirmLogin", "Prove your credentials again", .role = API_ANYBODY,
	  .description = "For five minutes, a session that sends the ticket in the field `Roost-Confirmation` may do "
	                 "everything that needs the password.",
	  .inputs = LOGIN_INPUTS, .result = "{ticket:string}", .is_unaudited = true, .handle = get_login_ticket },
	{ "POST", "/login/webmail", "logInToWebmail", "Prove your second factor for webmail", .role = API_ANYBODY,
	  .description = "The ticket, followed by the password, logs in by IMAP, SMTP and ManageSieve. It is empty if you "
	                 "have no factor.",
	  .inputs = LOGIN_INPUTS, .result = "{ticket:string}", .is_unaudited = true, .handle = get_webmail_ticket },
	{ "GET", "/login", "getLogin", "Show who is logged in", .role = API_AUTHENTICATED, .result = "{" CALLER_MEMBERS "}",
	  .handle = describe_caller },
	{ "DELETE", "/login", "logOut", "End this session", .role = API_AUTHENTICATED, .is_unaudited = true,
	  .handle = log_out },

	{ "GET", "/tokens", "listTokens", "List the tokens", .role = API_DOMAIN_ADMIN, .result = "{" TOKEN_MEMBERS "}",
	  .page_key = "name id", .command = "token list", .handle = list_tokens },
	{ "POST", "/tokens", "createToken", "Create a token", .role = API_DOMAIN_ADMIN,
	  .description = "The secret is shown only in this response. Send it as `Authorization: Bearer SECRET`.",
	  .inputs = API_INPUTS(
		{ "name", .help = "What the token is for.", .flags = API_REQUIRED },
		{ "scopes", "[string]", .flags = API_REQUIRED | API_CONFIRMED,
		  .help = "Each is SUBJECT:read or SUBJECT:write, where SUBJECT is one of: all " API_SCOPES "." },
		{ "domain", "string|null", .help = "Give the token only the rights of this domain's administrator.",
		  .resolve = api_domain },
		{ "expires_in_days", "integer|null", .help = "By default the token does not expire." }),
	  .result = "{" TOKEN_MEMBERS " secret:string}", .status = 201, .has_secret_result = true,
	  .command = "token create", .handle = create_token },
	{ "DELETE", "/tokens/{id}", "revokeToken", "Revoke a token", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS({ "id", .help = "The token's id.", .resolve = resolve_token, .as = API_OPERAND }),
	  .command = "token revoke" },
	{ 0 },
};
/* clang-format on */
