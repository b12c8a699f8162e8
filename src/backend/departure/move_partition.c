/* move_partition.c - each attempt of a move finds the same ones. */
#include "move_partition.h"

#include "option_words.h"
#include "parcel.h"
#include "placement.h"

size_t move_partition_of_target(struct backend *b, const struct user_job_line *job)
{
	struct bytes named = option_words_find(job->options, "partition");

	if (b->stores->count == 1 && !bytes_equal(job->source, job->target))
		return 0;
	if (named.n > 0)
		return store_set_find(b->stores, named);
	/* An earlier attempt may have had another configuration. */
	for (size_t i = 0; i < b->stores->count; i++) {
		struct parcel_arrived arrived;
		struct fault why;
		struct store_view *v = store_view_open(b->stores->stores[i], &why);
		bool has = v != NULL && parcel_arrived(v, job->from, &arrived, &why) == STORE_OK &&
		           arrived.mailboxes > 0;

		store_view_close(&v);
		if (has)
			return i;
	}
	return placement_of(&b->mail, job->from);
}

bool move_partition_of_source(struct store_view *v, struct bytes root, size_t kept, size_t *partition_r)
{
	uint32_t set = store_view_partitions_below(v, root) & ~(kept == PARTITION_NONE ? 0 : 1u << kept);

	/* Where nothing is left any other one says so. */
	*partition_r = set != 0 ? (size_t)__builtin_ctz(set) : kept == 0 ? 1 : 0;
	return __builtin_popcount(set) <= 1;
}
