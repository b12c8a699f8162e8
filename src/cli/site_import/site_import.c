/* site_import.c - the containers that all steps of `roost import-site` use. */
#include "site_import.h"

#include <xxhash.h>

#include "arena_grow.h"

void site_list_add(struct site_import *run, struct site_list *list, void *element)
{
	list->at = arena_grow(run->arena, list->at, list->count, &list->capacity, sizeof(*list->at));
	list->at[list->count++] = element;
}

static void free_site_map(void *map)
{
	map_fini(map);
}

struct map *site_map_new(struct site_import *run)
{
	struct map *map = arena_zalloc(run->arena, sizeof(*map));

	arena_on_free(run->arena, free_site_map, map);
	return map;
}

const char *site_hash(struct arena *a, struct bytes text)
{
	const XXH128_hash_t hash = XXH3_128bits(text.p, text.n);

	return text.n == 0 ? ""
	                   : arena_printf(a, "%016llx%016llx", (unsigned long long)hash.high64,
	                                  (unsigned long long)hash.low64);
}
