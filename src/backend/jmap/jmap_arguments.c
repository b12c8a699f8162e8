/* jmap_arguments.c - reading the arguments of a call. */
#include "jmap_call.h"

bool jmap_allow_arguments(struct jmap_call *c, const char *names)
{
	const char *name;
	json_t *value;

	json_object_foreach (c->head.arguments, name, value) {
		const struct bytes word = bytes_of(name);

		if (!bytes_equal_str(word, "accountId") &&
		    (word.n == 0 || bytes_find(word, ' ') < word.n || !bytes_has_word(bytes_of(names), word)))
			return jmap_fail(c, "invalidArguments", "%s has no argument \"%.100s\".", c->head.method, name);
	}
	return true;
}

bool jmap_bool_argument(struct jmap_call *c, const char *name, bool *value)
{
	const json_t *given = json_object_get(c->head.arguments, name);

	if (json_is_boolean(given))
		*value = json_is_true(given);
	return json_is_boolean(given) || jmap_is_null(given) ||
	       jmap_fail(c, "invalidArguments", "%s must be true or false.", name);
}

bool jmap_int_argument(struct jmap_call *c, const char *name, int64_t min, int64_t *value)
{
	const json_t *given = json_object_get(c->head.arguments, name);

	return jmap_is_null(given) || jmap_read_int(given, min, value) ||
	       jmap_fail(c, "invalidArguments", "%s must be an integer from %lld to %lld.", name, (long long)min,
	                 JMAP_MAX_INT);
}

bool jmap_argument(struct jmap_call *c, const char *name, json_type kind, json_t **value)
{
	json_t *given = json_object_get(c->head.arguments, name);

	if (jmap_is_null(given))
		return true;
	if (json_typeof(given) != kind)
		return jmap_fail(c, "invalidArguments", "%s must be %s.", name,
		                 kind == JSON_STRING  ? "a string"
		                 : kind == JSON_ARRAY ? "an array"
		                                      : "an object");
	*value = given;
	return true;
}

struct bytes jmap_resolve_id(const struct jmap_call *c, struct bytes id)
{
	const json_t *created = id.n > 1 && id.p[0] == '#'
	                                ? json_object_getn(c->head.created_ids, (const char *)id.p + 1, id.n - 1)
	                                : NULL;

	return json_is_string(created) ? jmap_bytes(created) : id;
}

bool jmap_ids_argument(struct jmap_call *c, const char *name, size_t max, json_t **value)
{
	json_t *given = NULL, *ids, *added;

	if (!jmap_argument(c, name, JSON_ARRAY, &given))
		return false;
	if (given == NULL)
		return true;
	if (json_array_size(given) > max)
		return jmap_fail(c, "requestTooLarge", "%s has more than %zu ids.", name, max);
	ids = jmap_keep(c, json_array());
	added = jmap_keep(c, json_object());
	for (size_t i = 0; i < json_array_size(given); i++) {
		const struct bytes id = jmap_resolve_id(c, jmap_bytes(json_array_get(given, i)));

		if (id.p == NULL)
			return jmap_fail(c, "invalidArguments", "%s must be an array of ids.", name);
		if (json_object_getn(added, (const char *)id.p, id.n) != NULL)
			continue;
		(void)json_object_setn_new_nocheck(added, (const char *)id.p, id.n, json_true());
		(void)json_array_append_new(ids, jmap_string(id));
	}
	*value = ids;
	return true;
}
