/* call_arguments.c - reading the arguments of a call. */
#include "call.h"

bool call_allow_arguments(struct call *c, const char *names)
{
	const char *name;
	json_t *value;

	json_object_foreach (c->head.arguments, name, value) {
		const struct bytes word = bytes_of(name);

		if (!bytes_equal_str(word, "accountId") &&
		    (word.n == 0 || bytes_find(word, ' ') < word.n || !bytes_has_word(bytes_of(names), word)))
			return call_fail(c, "invalidArguments", "%s has no argument \"%.100s\".", c->head.method, name);
	}
	return true;
}

bool call_bool_argument(struct call *c, const char *name, bool *value)
{
	const json_t *given = json_object_get(c->head.arguments, name);

	if (json_is_boolean(given))
		*value = json_is_true(given);
	return json_is_boolean(given) || jmap_is_null(given) ||
	       call_fail(c, "invalidArguments", "%s must be true or false.", name);
}

bool call_int_argument(struct call *c, const char *name, int64_t min, int64_t *value)
{
	const json_t *given = json_object_get(c->head.arguments, name);

	return jmap_is_null(given) || jmap_read_int(given, min, value) ||
	       call_fail(c, "invalidArguments", "%s must be an integer from %lld to %lld.", name, (long long)min,
	                 JMAP_MAX_INT);
}

bool call_argument(struct call *c, const char *name, json_type kind, json_t **value)
{
	json_t *given = json_object_get(c->head.arguments, name);

	if (jmap_is_null(given))
		return true;
	if (json_typeof(given) != kind)
		return call_fail(c, "invalidArguments", "%s must be %s.", name,
		                 kind == JSON_STRING  ? "a string"
		                 : kind == JSON_ARRAY ? "an array"
		                                      : "an object");
	*value = given;
	return true;
}
