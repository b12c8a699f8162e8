/* api_request.c - decides who the caller is and whether they may use the route, and runs its handler. */
#include <stdlib.h>
#include <string.h>

#include "api_private.h"
#include "api_token.h"
#include "domain.h"
#include "login_secret.h"
#include "policy.h"
#include "registry.h"
#include "registry_offline.h"
#include "separation.h"
#include "user_checks.h"
#include "user_name.h"

static void end_registry_txn(void *txn)
{
	struct registry_txn *t = txn;

	registry_end(&t);
}

void api_renew_registry(struct api_call *call)
{
	/* The old transaction stays, because handlers may still hold its strings. */
	if (call->registry != NULL)
		registry_release(call->registry);
	call->registry = registry_read();
	arena_on_free(&api_request_of(call)->arena, end_registry_txn, call->registry);
}

static bool open_frontend_registry(struct api_request *r)
{
	char *dir = registry_directory(config_string(r->config, "configdirectory"),
	                               is_login_process(r->config) ? "login" : "frontend");
	struct fault why;
	const bool ok = registry_open_reader(dir, &why);

	free(dir);
	registry_set_cipher(login_secret_cipher(r->config));
	api_renew_registry(&r->call);
	/* The state of the cluster matters most when something is wrong, and needs no accounts. */
	if (ok || r->call.route->role == API_ANYBODY ||
	    (!api_route_is_change(r->call.route) && bytes_equal_str(bytes_of(r->call.route->scope), "cluster")))
		return true;
	return api_fail(&r->call, 503, "this frontend cannot read the accounts: %s", why.what);
}

static const char *request_text(struct api_request *r, enum api_field field)
{
	return r->in.at[field].n > 0 ? arena_str(&r->arena, r->in.at[field]) : NULL;
}

/* The normalized domain that NAME administers, or NULL. */
static const char *administered_domain(struct api_request *r, struct bytes name)
{
	struct buffer domain = { 0 };
	const char *copy = NULL;

	if ((auth_only_administers_domain(r->config, name) || domain_has_admin(r->call.registry, r->config, name)) &&
	    domain_normalize(bytes_from(user_name_domain(r->config, name), 1), &domain, NULL))
		copy = arena_str(&r->arena, buffer_bytes(&domain));
	buffer_fini(&domain);
	return copy;
}

static bool limit_to_token(struct api_call *call)
{
	struct api_caller *caller = &call->caller;
	const json_t *token = registry_peek(call->registry, TOKEN_RECORDS, bytes_of(caller->token));
	const char *domain = json_string_value(json_object_get(token, "domain"));
	struct fault why;

	caller->scopes = json_get_text(token, "scopes");
	if (domain == NULL)
		return true;
	if (!api_token_check_domain(call->config, domain, &why))
		return api_fail(call, 403, "%s", why.what);
	if (caller->domain != NULL && strcmp(caller->domain, domain) != 0)
		return api_fail(call, 403, "the token's owner does not administer its domain");
	caller->role = API_DOMAIN_ADMIN;
	caller->domain = domain;
	return true;
}

static bool identify_caller(struct api_request *r)
{
	struct api_caller *caller = &r->call.caller;
	const struct bytes name = r->in.at[API_FIELD_CALLER];

	*caller = (struct api_caller){ .name = request_text(r, API_FIELD_CALLER),
		                       .role = name.n > 0 ? API_USER : API_ANYBODY,
		                       .token = request_text(r, API_FIELD_TOKEN),
		                       .address = request_text(r, API_FIELD_ADDRESS) };
	caller->has_password = name.n > 0 && caller->token == NULL && r->in.at[API_FIELD_CONFIRM_BY].n == 0;
	if (name.n == 0)
		return r->call.route->role == API_ANYBODY || api_fail(&r->call, 401, "log in first");
	if (bytes_equal_str(r->in.at[API_FIELD_PORT], API_USER_PORT))
		return (caller->token == NULL &&
		        (!auth_is_privileged(r->config, name) || auth_only_administers_domain(r->config, name))) ||
		       api_fail(&r->call, 403, "this port is for users with mailboxes; administrators use api_listen");
	if (auth_is_admin(r->config, name) || user_calls_as_appointed_admin(&r->call))
		caller->role = API_CLUSTER_ADMIN;
	else if ((caller->domain = administered_domain(r, name)) != NULL)
		caller->role = API_DOMAIN_ADMIN;
	else
		return api_fail(&r->call, 403, "%s is not an administrator", caller->name);
	return caller->token == NULL || limit_to_token(&r->call);
}

void *api_fail_unconfirmed(struct api_call *call, const char *detail)
{
	struct api_request *r = api_request_of(call);

	r->out.at[API_FIELD_CONFIRM_BY] = r->in.at[API_FIELD_CONFIRM_BY];
	return api_fail(call, 403, "%s", detail);
}

/* A stolen cookie must not be enough for access that outlasts its session. */
static bool authorize_inputs(struct api_request *r)
{
	for (const struct api_input *in = r->call.route->inputs; in != NULL && in->name != NULL; in++) {
		const json_t *value = json_get_value(r->call.input, in->name);

		if ((in->flags & API_CONFIRMED) != 0 && value != NULL && !json_is_false(value) &&
		    (!json_is_array(value) || json_array_size(value) > 0))
			return user_check_confirmed(&r->call);
	}
	return true;
}

static bool authorize_caller(struct api_call *call)
{
	const struct api_route *route = call->route;
	const bool is_change = strcmp(route->method, "GET") != 0;

	if (call->caller.role > route->role)
		return api_fail(call, 403, "only an administrator of the cluster may do this");
	if (api_request_of(call)->in.at[API_FIELD_MUST_ENROL].n > 0 && route->role < API_AUTHENTICATED)
		return api_fail(call, 403, "your account must have a second factor; add one first");
	if (route->needs_password && !call->caller.has_password)
		return api_fail_unconfirmed(call, "this request needs your password, in the field Authorization");
	if (call->caller.token == NULL || route->role >= API_AUTHENTICATED)
		return true;
	if (route->scope == NULL)
		return api_fail(call, 403, "a token cannot be used for this");
	return route->scope[0] == '\0' || api_scopes_allow(call->caller.scopes, route->scope, is_change) ||
	       api_fail(call, 403, "the token lacks the scope %s:%s", route->scope, is_change ? "write" : "read");
}

unsigned api_success_status(const struct api_route *route)
{
	return route->is_job ? 202 : route->status != 0 ? route->status : route->result != NULL ? 200 : 204;
}

json_t *api_request_handle(struct api_request *r)
{
	struct api_call *call = &r->call;
	json_t *result = call->route->handle != NULL ? call->route->handle(call) : api_run_route(call), *schema;
	struct fault why;

	if (r->unconfirmed.kind != FAULT_NONE) {
		json_decref(result);
		result = api_fail_with(call, &r->unconfirmed);
	}
	if (result != NULL && call->route->page_key != NULL && json_is_array(result))
		result = api_page_of(call, result);
	if (result == NULL && call->error_status == 0)
		return api_fail(call, 500, "the result could not be built");
	if (result == NULL) {
		api_error_adapt(call);
		return NULL;
	}
	if (registry_has_failed(call->registry, &why) && !api_route_is_change(call->route)) {
		json_decref(result);
		return api_fail_with(call, &why);
	}
	call->error_status = 0;
	schema = api_result_schema(call->route);
	if (schema != NULL)
		api_schema_trim(schema, result);
	json_decref(schema);
	return result;
}

/* Reading has to work while the directory is down, but it may only be this frontend that is cut off from it. */
static void serve_read(struct api_request *r)
{
	const bool may_be_old = r->in.at[API_FIELD_IS_CURRENT].n == 0 || r->in.at[API_FIELD_HAS_MISSED_BARRIER].n > 0;
	const bool is_cut_off = may_be_old && r->call.caller.name != NULL;
	json_t *result = NULL;

	r->call.has_awaited_servers = r->in.at[API_FIELD_HAS_AWAITED_SERVERS].n > 0;
	if (api_input_resolve(&r->call))
		result = api_request_handle(r);
	else if (is_cut_off && r->call.error_status == 404)
		(void)api_fail(&r->call, 503, "this frontend does not know that name, but it lacks the mupdate server");
	if (is_cut_off)
		r->out.at[API_FIELD_WARNING] = BYTES_LIT(
			"this frontend receives no changes from the mupdate server, so its answers may be out of date");
	else if (r->call.warning != NULL)
		r->out.at[API_FIELD_WARNING] = bytes_of(r->call.warning);
	if (result != NULL)
		api_respond(r, api_success_status(r->call.route), r->call.route->result != NULL ? result : NULL);
	else
		api_respond_failure(r);
	json_decref(result);
}

void api_request_serve(struct api_request *r)
{
	if (!api_route_find(r) || !open_frontend_registry(r) || !identify_caller(r) || !authorize_caller(&r->call) ||
	    !api_input_read(r) || !authorize_inputs(r))
		api_respond_failure(r);
	else if (api_route_is_change(r->call.route))
		api_change_serve(r);
	else
		serve_read(r);
}
