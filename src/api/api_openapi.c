/* api_openapi.c - writes the description of all routes, in OpenAPI 3.1. */
#include <stdio.h>
#include <string.h>

#include "api_private.h"
#include "version.h"

#define PROBLEM_TYPE "{type:string title:string status:integer detail:string}"

static json_t *schema_reference(const char *name)
{
	return json_pack("{s:s+}", "$ref", "#/components/schemas/", name);
}

static json_t *content_of(const char *media_type, json_t *schema)
{
	return schema != NULL ? json_pack("{s:{s:o}}", media_type, "schema", schema) : NULL;
}

static void describe_inputs(const struct api_route *route, json_t *operation)
{
	json_t *parameters = json_array(), *body = api_schema("{}", true),
	       *required = json_object_get(body, "required");
	const struct api_input *in;

	for (size_t i = 0; (in = api_route_input(route, i)) != NULL; i++) {
		const enum api_place place = api_input_place(route, in);
		const bool is_required = place == API_IN_PATH || (in->flags & API_REQUIRED) != 0;
		json_t *schema = api_schema(in->type, true);
		json_t *help =
			json_sprintf("%s%s%s", in->help != NULL ? in->help : "",
		                     (in->flags & API_CONFIRMED) != 0 ? " A session needs `Roost-Confirmation`." : "",
		                     (in->flags & API_CLUSTER_ONLY) != 0 ? " Only for the cluster's administrators."
		                                                         : "");

		if (place != API_IN_BODY) {
			(void)json_array_append_new(parameters,
			                            json_pack("{s:s s:s s:b s:o s:o}", "name", in->name, "in",
			                                      place == API_IN_PATH ? "path" : "query", "required",
			                                      is_required, "description", help, "schema", schema));
			continue;
		}
		(void)json_object_set_new(schema, "description", help);
		(void)json_object_set_new(json_object_get(body, "properties"), in->name, schema);
		if (is_required)
			(void)json_array_append_new(required, json_string(in->name));
	}
	if (api_route_is_change(route))
		(void)json_array_append_new(parameters,
		                            json_pack("{s:s}", "$ref", "#/components/parameters/IdempotencyKey"));
	(void)json_object_set_new(operation, "parameters", parameters);
	if (json_object_size(json_object_get(body, "properties")) > 0)
		(void)json_object_set_new(operation, "requestBody",
		                          json_pack("{s:b s:o}", "required", json_array_size(required) > 0, "content",
		                                    content_of("application/json", json_incref(body))));
	if (route->upload != NULL)
		(void)json_object_set_new(operation, "requestBody",
		                          json_pack("{s:b s:o}", "required", true, "content",
		                                    content_of(route->upload, api_schema("string", false))));
	json_decref(body);
}

static json_t *describe_responses(const struct api_route *route)
{
	json_t *schema = route->is_job ? schema_reference("Job") : api_result_schema(route);
	json_t *content = route->download != NULL ? content_of(route->download, api_schema("string", false))
	                                          : content_of("application/json", schema);
	char status[16];

	(void)snprintf(status, sizeof(status), "%u", api_success_status(route));
	return json_pack("{s:{s:s s:o*} s:{s:s}}", status, "description",
	                 route->is_job ? "The job has started. Follow it at the path in Location." : "Success.",
	                 "content", content, "default", "$ref", "#/components/responses/Problem");
}

static json_t *describe_security(const struct api_route *route)
{
	json_t *ways = json_array(), *scopes;

	if (route->role == API_ANYBODY)
		return ways;
	(void)json_array_append_new(ways, json_pack("{s:[]}", "password"));
	if (route->needs_password)
		return ways;
	(void)json_array_append_new(ways, json_pack("{s:[]}", "session"));
	if (route->role == API_USER || (route->scope == NULL && route->role != API_AUTHENTICATED))
		return ways;
	scopes = json_array();
	if (route->scope != NULL && route->scope[0] != '\0')
		(void)json_array_append_new(scopes, json_sprintf("%s:%s", route->scope,
		                                                 strcmp(route->method, "GET") == 0 ? "read" : "write"));
	(void)json_array_append_new(ways, json_pack("{s:o}", "token", scopes));
	return ways;
}

static json_t *describe_operation(const struct api_route *route, const char *tag)
{
	static const char *const roles[] = { [API_CLUSTER_ADMIN] = "admin",
		                             [API_DOMAIN_ADMIN] = "domain_admin",
		                             [API_USER] = "user",
		                             [API_AUTHENTICATED] = "authenticated",
		                             [API_ANYBODY] = "anybody" };
	json_t *operation = json_pack("{s:s s:[s] s:s s:s* s:s s:s* s:o s:o* s:o}", "operationId", route->id, "tags",
	                              tag, "summary", route->summary, "description", route->description, "x-role",
	                              roles[route->role], "x-command", route->command, "security",
	                              describe_security(route), "x-job-result",
	                              route->is_job ? api_result_schema(route) : NULL, "responses",
	                              describe_responses(route));

	describe_inputs(route, operation);
	return operation;
}

static json_t *describe_paths(void)
{
	struct api_route_iter it = { 0 };
	json_t *paths = json_object();

	for (const struct api_route *route; (route = api_routes_next(&it)) != NULL;) {
		char method[16] = "";

		bytes_lower((uint8_t *)method, bytes_of(route->method));
		if (json_object_get(paths, route->path) == NULL)
			(void)json_object_set_new(paths, route->path, json_object());
		(void)json_object_set_new(json_object_get(paths, route->path), method,
		                          describe_operation(route, it.tag));
	}
	return paths;
}

static json_t *describe_components(void)
{
	json_t *schemes = json_pack("{s:{s:s s:s} s:{s:s s:s} s:{s:s s:s s:s s:s}}", "password", "type", "http",
	                            "scheme", "basic", "token", "type", "http", "scheme", "bearer", "session", "type",
	                            "apiKey", "in", "cookie", "name", "roost-console", "description",
	                            "Set by POST /login. At the users' ports it is called roost-account.");
	json_t *key = json_pack("{s:s s:s s:s s:{s:s s:i}}", "name", "Idempotency-Key", "in", "header", "description",
	                        "A request that is repeated with the same key within a day takes effect only once.",
	                        "schema", "type", "string", "maxLength", API_MAX_IDEMPOTENCY_KEY);
	json_t *problem = json_pack("{s:s s:o}", "description", "An error, as in RFC 9457.", "content",
	                            content_of("application/problem+json", schema_reference("Problem")));

	return json_pack("{s:o s:{s:o} s:{s:o} s:{s:o s:o}}", "securitySchemes", schemes, "parameters",
	                 "IdempotencyKey", key, "responses", "Problem", problem, "schemas", "Problem",
	                 api_schema(PROBLEM_TYPE, false), "Job", api_schema(API_JOB_TYPE, false));
}

json_t *api_openapi(void)
{
	return json_pack("{s:s s:{s:s s:s s:s} s:[{s:s}] s:o s:o}", "openapi", "3.1.0", "info", "title", "Roost",
	                 "version", roost_version, "description",
	                 "Manages a Roost mail cluster. Each operation's x-role names the least that a caller must be. "
	                 "Operations for the role `user` are served at http_listen and https_listen, and those for "
	                 "administrators at api_listen.",
	                 "servers", "url", API_PREFIX, "paths", describe_paths(), "components", describe_components());
}
