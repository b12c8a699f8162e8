/* fuzz_jmap_patch.c - the input is an object on one line, and a patch for it. */
#include "fuzz.h"
#include "jmap_patch.h"

/* The slow way to find a path that is a prefix of another. */
static bool has_prefix(json_t *patch)
{
	for (void *i = json_object_iter(patch); i != NULL; i = json_object_iter_next(patch, i)) {
		for (void *k = json_object_iter(patch); k != NULL; k = json_object_iter_next(patch, k)) {
			const struct bytes a = jmap_iter_key(i), b = jmap_iter_key(k);

			if (b.n > a.n && bytes_starts(b, a) && b.p[a.n] == '/')
				return true;
		}
	}
	return false;
}

static void check_value(const json_t *object, struct bytes path, const json_t *value)
{
	const bool is_nested = bytes_find(path, '/') < path.n;
	struct buffer part = { 0 };

	for (bool has_more = true; has_more;) {
		FUZZ_CHECK(json_is_object(object));
		has_more = jmap_patch_next(&path, &part);
		object = jmap_get_member(object, buffer_bytes(&part));
	}
	FUZZ_CHECK(object == (is_nested && json_is_null(value) ? NULL : value));
	buffer_fini(&part);
}

static void check_patch(json_t *object, json_t *patch)
{
	json_t *original = json_deep_copy(patch);
	struct bytes path;
	const char *reason = jmap_patch_check(patch, &path);

	FUZZ_CHECK(has_prefix(patch) ? reason != NULL : reason == NULL || strstr(reason, "prefix") == NULL);
	if (jmap_patch_apply(object, patch, &path) == NULL) {
		FUZZ_CHECK(reason == NULL);
		for (void *it = json_object_iter(patch); it != NULL; it = json_object_iter_next(patch, it))
			check_value(object, jmap_iter_key(it), json_object_iter_value(it));
	}
	fuzz_touch(path);
	FUZZ_CHECK(json_equal(patch, original));
	json_decref(original);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const struct bytes line = fuzz_take_line(&in);
	json_t *object = json_loadb((const char *)line.p, line.n, JSON_ALLOW_NUL, NULL);
	json_t *patch = json_loadb((const char *)in.p, in.n, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);

	if (json_is_object(object) && patch != NULL)
		check_patch(object, patch);
	json_decref(object);
	json_decref(patch);
	return 0;
}
