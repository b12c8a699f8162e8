/* fuzz_api_request.c - a request to the API, from its route to the arguments of its first command. There are no
 * accounts and no servers, and commands are only parsed.
 *
 * The input is the line "PORT METHOD PATH?QUERY CONTENT-TYPE" and a body. With the method "*", all routes that begin
 * with PATH are called. The body is then an array, from which each input gets the first value of its type. */
#include "api_private.h"
#include "command.h"
#include "fuzz.h"
#include "registry.h"

int __wrap_command_run_embedded(struct command_embedding *e, int argc, char **argv);

/* No value may be mistaken for an option. */
int __wrap_command_run_embedded(struct command_embedding *e, int argc, char **argv)
{
	struct args a = { 0 };

	if (command_parse(&a, argc, argv) == 0)
		FUZZ_CHECK(!a.wants_help && args_find(&a, "-C") == NULL);
	args_fini(&a);
	return EXIT_FAILURE;
}

static void choose_inputs(struct api_call *call, const json_t *values)
{
	const struct api_input *in;
	struct fault why;

	for (size_t i = 0; (in = api_route_input(call->route, i)) != NULL; i++) {
		json_t *schema = api_schema(in->type, true), *value;

		for (size_t k = 0; (value = json_array_get(values, k)) != NULL; k++) {
			if (api_schema_check(schema, value, in->name, &why))
				break;
		}
		if (value == NULL && api_input_place(call->route, in) == API_IN_PATH)
			(void)api_fail(call, 404, "the path is incomplete");
		(void)json_object_set_new(call->input, in->name, json_deep_copy(value));
		json_decref(schema);
	}
}

static void serve(struct api_request r, const json_t *values)
{
	static struct config *config;

	if (config == NULL)
		config = config_parse(BYTES_LIT("virtdomains: userid\ndefaultdomain: example.org\n"), "fuzz",
		                      &r.call.error);
	r.call.config = r.config = config;
	r.call.input = json_object();
	api_renew_registry(&r.call);
	if (r.call.route != NULL)
		choose_inputs(&r.call, values);
	else
		(void)api_route_find(&r);
	if (r.call.error_status == 0) {
		r.call.caller = (struct api_caller){ "ann",
			                             r.call.route->role == API_USER ? API_USER : API_CLUSTER_ADMIN,
			                             .has_password = true };
		/* A name that is not found passes, as if it had been deleted just after the check. */
		if (api_input_read(&r) && (api_input_resolve(&r.call) || r.call.error_status != 422)) {
			r.call.error_status = 0;
			json_decref(api_request_handle(&r));
		}
	}
	json_decref(r.call.input);
	json_decref(r.failed_output);
	arena_fini(&r.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes body = bytes_make(data, size), line = fuzz_take_line(&body);
	struct api_route_iter it = { 0 };
	struct api_message m = { .at[API_FIELD_BODY] = body };
	json_t *values = NULL;

	m.at[API_FIELD_PORT] = bytes_cut(&line, ' ');
	m.at[API_FIELD_METHOD] = bytes_cut(&line, ' ');
	m.at[API_FIELD_QUERY] = bytes_cut(&line, ' ');
	m.at[API_FIELD_PATH] = bytes_cut(&m.at[API_FIELD_QUERY], '?');
	m.at[API_FIELD_CONTENT_TYPE] = line;
	if (bytes_equal_str(m.at[API_FIELD_METHOD], "*"))
		values = json_loadb((const char *)body.p, body.n, 0, NULL);
	else
		serve((struct api_request){ .in = m }, NULL);
	for (const struct api_route *route; values != NULL && (route = api_routes_next(&it)) != NULL;) {
		if (route->inputs != NULL && bytes_starts(bytes_of(route->path), m.at[API_FIELD_PATH]))
			serve((struct api_request){ .call.route = route }, values);
	}
	json_decref(values);
	return 0;
}
