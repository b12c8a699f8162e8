/* csync_value.c - look into values that were read. */
#include "csync_value.h"

const struct csync_value *csync_get(const struct csync_value *map, const char *key)
{
	const struct bytes wanted = bytes_of(key);
	const struct csync_value *v = map != NULL && map->kind == CSYNC_MAP ? map->first : NULL;

	while (v != NULL && !bytes_equal_nocase(v->key, wanted))
		v = v->next;
	return v;
}

const struct csync_value *csync_at(const struct csync_value *list, size_t index)
{
	const struct csync_value *v = list != NULL ? list->first : NULL;

	for (; v != NULL && index > 0; index--)
		v = v->next;
	return v;
}

struct bytes csync_text(const struct csync_value *v)
{
	return v != NULL ? v->text : BYTES_NONE;
}

struct bytes csync_get_text(const struct csync_value *map, const char *key)
{
	return csync_text(csync_get(map, key));
}

bool csync_get_number(const struct csync_value *map, const char *key, uint64_t max, uint64_t *v_r)
{
	return bytes_to_u64(csync_get_text(map, key), max, v_r);
}
