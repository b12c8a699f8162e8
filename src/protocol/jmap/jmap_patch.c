/* jmap_patch.c - a name has only one escaped form, so paths can be compared without being unescaped. */
#include "jmap_patch.h"

#include <stdlib.h>

#include "alloc.h"

static bool has_valid_escapes(struct bytes path)
{
	for (size_t i = 0; i < path.n; i++) {
		if (path.p[i] == '~' && (i + 1 == path.n || (path.p[i + 1] != '0' && path.p[i + 1] != '1')))
			return false;
	}
	return true;
}

/* The slash sorts before all other bytes, so a path is directly followed by those below it. */
static int compare_patch_paths(const void *left, const void *right)
{
	const struct bytes *a = left, *b = right;

	for (size_t i = 0; i < a->n && i < b->n; i++) {
		if (a->p[i] != b->p[i])
			return a->p[i] == '/' ? -1 : b->p[i] == '/' ? 1 : a->p[i] - b->p[i];
	}
	return (a->n > b->n) - (a->n < b->n);
}

static const char *check_sorted_paths(const struct bytes *paths, size_t count, struct bytes *path_r)
{
	for (size_t i = 0; i < count; i++) {
		*path_r = paths[i];
		if (!has_valid_escapes(paths[i]))
			return "has a ~ that is not followed by 0 or 1";
		if (i + 1 < count && bytes_starts(paths[i + 1], paths[i]) && paths[i + 1].p[paths[i].n] == '/')
			return "is a prefix of another path";
	}
	return NULL;
}

const char *jmap_patch_check(json_t *patch, struct bytes *path_r)
{
	struct bytes *paths;
	const char *reason;
	size_t count = 0;

	*path_r = BYTES_LIT("");
	if (!json_is_object(patch))
		return "cannot be patched with a value that is not an object";
	paths = must_calloc(json_object_size(patch), sizeof(*paths));
	for (void *it = json_object_iter(patch); it != NULL; it = json_object_iter_next(patch, it))
		paths[count++] = jmap_iter_key(it);
	qsort(paths, count, sizeof(*paths), compare_patch_paths);
	reason = check_sorted_paths(paths, count, path_r);
	free(paths);
	return reason;
}

bool jmap_patch_next(struct bytes *path, struct buffer *part)
{
	const size_t end = bytes_find(*path, '/');
	const bool has_more = end < path->n;

	buffer_clear(part);
	(void)buffer_reserve(part, end + 1);
	for (size_t i = 0; i < end; i++) {
		if (path->p[i] == '~' && i + 1 < end)
			part->p[part->n++] = path->p[++i] == '1' ? '/' : '~';
		else
			part->p[part->n++] = path->p[i];
	}
	*path = bytes_from(*path, end + 1);
	return has_more;
}

static const char *patch_one_path(json_t *object, struct bytes path, json_t *value, struct buffer *part)
{
	json_t *parent = object;

	while (jmap_patch_next(&path, part)) {
		parent = jmap_get_member(parent, buffer_bytes(part));
		if (json_is_array(parent))
			return "points into an array";
		if (!json_is_object(parent))
			return "has a parent that does not exist or is not an object";
	}
	if (json_is_null(value) && parent != object)
		(void)json_object_deln(parent, (const char *)part->p, part->n);
	else
		jmap_set_member(parent, buffer_bytes(part), json_incref(value));
	return NULL;
}

const char *jmap_patch_apply(json_t *object, json_t *patch, struct bytes *path_r)
{
	const char *reason = jmap_patch_check(patch, path_r);
	struct buffer part = { 0 };

	for (void *it = json_object_iter(patch); it != NULL && reason == NULL; it = json_object_iter_next(patch, it)) {
		*path_r = jmap_iter_key(it);
		reason = patch_one_path(object, *path_r, json_object_iter_value(it), &part);
	}
	buffer_fini(&part);
	return reason;
}
