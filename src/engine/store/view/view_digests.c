/* view_digests.c - combines the digests of the partitions. */
#include "view_digests.h"

#include "index_listed.h"
#include "store_set.h"
#include "store_view_private.h"

bool store_view_list_digest(struct store_view *v, struct list_digest *digest_r, size_t *count_r)
{
	const struct store_set *several = v->next != NULL ? v->set : NULL;

	*digest_r = (struct list_digest){ 0 };
	for (*count_r = 0; v != NULL; v = v->next) {
		struct listed_sum sum;

		if (!index_listed(v->txn, &sum))
			return false;
		/* The records of a partition that was renamed still have its old name. */
		if (several != NULL &&
		    sum.partition_hashes != sum.count * entry_hash(bytes_of(several->names[v->number])))
			return false;
		list_digest_add(digest_r, sum.digest);
		*count_r += sum.count;
	}
	return true;
}

bool store_view_calendars_digest(struct store_view *v, uint64_t *digest_r)
{
	struct listed_sum sum = { 0 };
	const bool ok = index_listed(v->txn, &sum);

	*digest_r = sum.calendars;
	return ok;
}

void store_view_fingerprint(struct store_view *v, struct buffer *to)
{
	for (; v != NULL; v = v->next) {
		uint64_t digest = 0;

		(void)index_meta(v->txn, "digest", &digest); /* store_view_has_failed() reports a failure */
		buffer_add_u64le(to, digest);
		buffer_add_u64le(to, store_view_lsn(v));
		buffer_add_u64le(to, store_view_epoch(v));
	}
}
