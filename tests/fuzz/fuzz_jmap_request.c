/* fuzz_jmap_request.c - a request whose calls all echo their arguments yields a problem or a Response, in valid JSON
 * and of bounded size. */
#include "fuzz.h"
#include "jmap_limits.h"
#include "jmap_request.h"

static json_t *parse_output(const struct buffer *text)
{
	json_t *value = json_loadb((const char *)text->p, text->n, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);

	FUZZ_CHECK(json_is_object(value));
	return value;
}

static void echo_calls(struct jmap_request *r)
{
	while (jmap_request_next(r)) {
		struct buffer arguments = { 0 };

		FUZZ_CHECK(jmap_list_has(r->using, r->method->capability));
		jmap_json_write(&arguments, r->arguments);
		jmap_request_add(r, r->method->name, &arguments);
		FUZZ_CHECK(arguments.p == NULL);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buffer out = { 0 };
	struct jmap_request r;
	json_t *output;

	if (jmap_request_parse(&r, bytes_make(data, size), &out)) {
		/* A smaller budget is reached by small inputs, and keeps each run short. */
		r.budget = (struct jmap_pointer_budget){ .values = 1000, .bytes = 10000 };
		echo_calls(&r);
		jmap_request_write(&r, "state", &out);
		output = parse_output(&out);
		FUZZ_CHECK(json_array_size(json_object_get(output, "methodResponses")) == json_array_size(r.calls));
		FUZZ_CHECK(out.n <= 20 * size + 100000 + JMAP_MAX_CALLS * 1000);
	} else {
		output = parse_output(&out);
		FUZZ_CHECK(bytes_starts(jmap_bytes(json_object_get(output, "type")), BYTES_LIT(JMAP_URN "error:")));
	}
	json_decref(output);
	jmap_request_fini(&r);
	buffer_fini(&out);
	return 0;
}
