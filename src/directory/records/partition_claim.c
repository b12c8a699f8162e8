/* partition_claim.c - runs compared, and what follows of it. */
#include "partition_claim.h"

enum claim_verdict partition_claim_decide(const struct term *now, const struct partition_claim *c, bool *is_old_r)
{
	const enum partition_relation relation = partition_relate(partition_words_find(now->partitions, c->member),
	                                                          c->partition);
	enum claim_verdict granted;

	*is_old_r = false;
	/* A record that is older than the partition, as after a loss of the directory, does not know which one was the
	 * member's last. What cannot be read is nothing that could be compared. */
	if (c->epoch > now->epoch || relation == PARTITION_UNKNOWN || relation == PARTITION_CURRENT)
		return CLAIM_GRANTED;
	granted = relation == PARTITION_OLDER ? CLAIM_RENEWS : CLAIM_GRANTED;
	*is_old_r = c->is_old || granted == CLAIM_RENEWS;
	if (!term_has_member(now->in_sync, c->member) || c->replaces)
		return granted;
	if (bytes_equal(now->in_sync, c->member))
		return CLAIM_REFUSED;
	return *is_old_r && c->has_waited ? granted : CLAIM_WAITS;
}
