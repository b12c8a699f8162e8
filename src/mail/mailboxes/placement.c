/* placement.c - a name always leads to the same partition, so that a command that is sent again to the next master
 * reserves the same location. */
#include "placement.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "store_types.h"
#include "partition_list.h"
#include "words.h"
#include "writers.h"

static bool is_given(const struct config *c, struct bytes partition)
{
	const char *name, *dir;

	for (size_t i = 0; config_family(c, "partition-", i, &name, &dir); i++) {
		if (bytes_equal_str(partition, name))
			return true;
	}
	return false;
}

static bool check_partitions(const struct config *c, struct fault *why)
{
	const char *name, *dir, *other, *other_dir;

	if (!config_family(c, "partition-", 0, &name, &dir))
		return config_fault(c, "partition-", why,
		                    "no partition-NAME is given; a backend needs one directory for its mail");
	for (size_t i = 1; config_family(c, "partition-", i, &name, &dir); i++) {
		if (i == PARTITIONS_MAX)
			return config_fault(c, "partition-", why, "more than %d partitions are given", PARTITIONS_MAX);
		if (!partition_name_is_good(bytes_of(name)))
			return config_fault(c, "partition-", why,
			                    "\"%s\": a name has at most %d letters, digits, '-', '_' and '.'", name,
			                    PARTITION_NAME_MAX);
		for (size_t k = 0; k < i && config_family(c, "partition-", k, &other, &other_dir); k++) {
			if (strcmp(dir, other_dir) == 0)
				return config_fault(c, "partition-", why, "\"%s\" and \"%s\" have the same directory",
				                    other, name);
		}
	}
	return true;
}

bool placement_check(const struct config *c, struct fault *why)
{
	struct bytes defaults = bytes_of(config_string(c, "defaultpartition")), word;
	const char *name, *patterns;

	if (!check_partitions(c, why))
		return false;
	while (words_next(&defaults, &word)) {
		if (!is_given(c, word))
			return config_fault(c, "defaultpartition", why, "is \"%.*s\", but no partition-%.*s is given",
			                    BYTES_FMT(word), BYTES_FMT(word));
	}
	for (size_t i = 0; config_family(c, "placement-", i, &name, &patterns); i++) {
		if (!is_given(c, bytes_of(name)))
			return config_fault(c, "placement-", why, "is set for \"%s\", but no partition-%s is given",
			                    name, name);
	}
	return true;
}

static bool matches_any(struct bytes patterns, struct bytes root)
{
	struct arena a = { 0 };
	struct bytes word;
	bool does = false;

	while (!does && words_next(&patterns, &word))
		does = fnmatch(arena_str(&a, word), arena_str(&a, root), 0) == 0;
	arena_fini(&a);
	return does;
}

static struct bytes configured_for(const struct config *c, struct bytes root)
{
	struct bytes defaults = bytes_of(config_string(c, "defaultpartition")), of[PARTITIONS_MAX];
	const char *name, *patterns;
	size_t count = 0;

	for (size_t i = 0; config_family(c, "placement-", i, &name, &patterns); i++) {
		if (matches_any(bytes_of(patterns), root))
			return bytes_of(name);
	}
	while (count < PARTITIONS_MAX && words_next(&defaults, &of[count]))
		count++;
	return count == 0 ? BYTES_NONE : of[(entry_hash(root) >> 32) % count];
}

size_t placement_on_disk(const struct mail_server *s, struct bytes partition, struct bytes root)
{
	size_t found = store_set_find(s->stores, partition);
	char *name;

	if (found != 0)
		return found;
	/* Other bits of the hash than those that have chosen among `defaultpartition`. */
	name = writers_partition(s->stores->names[0],
	                         1 + (uint32_t)entry_hash(root) % (unsigned)config_number(s->cfg, "writers"));
	found = store_set_find(s->stores, bytes_of(name));
	free(name);
	return found;
}

size_t placement_of(const struct mail_server *s, struct bytes name)
{
	struct store_view *v;
	size_t partition;

	if (s->stores->count == 1 || (v = store_set_view(s->stores, NULL)) == NULL)
		return 0;
	partition = store_view_partition_near(v, name);
	while (names_above(name).n > 0)
		name = names_above(name);
	if (partition == PARTITION_NONE)
		partition = store_view_partition_near(v, name);
	store_view_close(&v);
	if (partition == PARTITION_NONE)
		partition = placement_on_disk(s, configured_for(s->cfg, name), name);
	return partition == PARTITION_NONE ? 0 : partition;
}

bool placement_is_here(const struct mail_server *s, struct bytes where, size_t *partition_r)
{
	size_t mark = bytes_find(where, '!');

	*partition_r = PARTITION_NONE;
	if (bytes_equal_nocase_str(bytes_sub(where, 0, mark), s->name))
		where = bytes_from(where, mark + 1);
	if (where.n == 0)
		return true;
	*partition_r = store_set_find(s->stores, where);
	return *partition_r != PARTITION_NONE;
}
