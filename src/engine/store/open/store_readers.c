/* store_readers.c - a set of stores for tools that run beside the daemon. */
#include "store_readers.h"

#include "store_reader.h"

bool store_readers_open(struct store_set *set_r, const struct partition_options *all, struct fault *why)
{
	*set_r = (struct store_set){ 0 };
	for (size_t i = 0; i < all->count; i++) {
		set_r->names[i] = all->names[i];
		set_r->stores[i] = store_open_reader(&all->at[i], NULL, why);
		if (set_r->stores[i] == NULL) {
			store_readers_close(set_r);
			return false;
		}
		set_r->count++;
	}
	return true;
}

void store_readers_close(struct store_set *set)
{
	while (set->count > 0)
		store_close_reader(set->stores[--set->count]);
}

bool store_readers_find(const struct partition_options *all, struct bytes name, size_t *number_r, struct fault *why)
{
	struct store_set set;
	struct store_view *v = NULL;
	bool ok = store_readers_open(&set, all, why) && (v = store_set_view(&set, why)) != NULL;
	size_t number = ok ? store_view_partition(v, name) : PARTITION_NONE;

	*number_r = number == PARTITION_NONE ? 0 : number;
	store_view_close(&v);
	store_readers_close(&set);
	return ok;
}
