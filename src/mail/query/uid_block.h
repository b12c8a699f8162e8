/* uid_block.h - memory for UID lists that differ only in their length, so that a new message copies none of them.
 *
 * Each holder knows how many of the first UIDs are its list, and reads those without a lock: what is in a block never
 * changes or moves. Any thread. */
#ifndef ROOST_MAIL_QUERY_UID_BLOCK_H
#define ROOST_MAIL_QUERY_UID_BLOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct uid_block {
	atomic_uint refs;
	pthread_mutex_t lock; /* guards USED, and the UIDs that a holder does not have yet */
	size_t used, cap;
	uint32_t at[];
};

/* An empty block for COUNT UIDs and a sixteenth more, held once. The caller may fill AT and USED until it shares it. */
struct uid_block *uid_block_new(size_t count);
struct uid_block *uid_block_hold(struct uid_block *b);
/* Sets *B to NULL, which is allowed. */
void uid_block_release(struct uid_block **b);
/* Put UID behind the caller's COUNT UIDs. Where *B is full, or has another UID there, it is replaced by a copy. */
void uid_block_append(struct uid_block **b, size_t count, uint32_t uid);
/* Replace *B by a block with its first COUNT UIDs but for the ascending GONE. Returns how many it has. */
size_t uid_block_remove(struct uid_block **b, size_t count, const uint32_t *gone, size_t gone_count);
/* Where UID is or would be in the ascending AT[0..COUNT). */
size_t uid_position(const uint32_t *at, size_t count, uint32_t uid);

/* The contribution of UID to the checksum of a list, which is the sum of these. Tickets carry it, so it cannot change.
 */
static inline uint64_t uid_sum_of(uint32_t uid)
{
	uint64_t x = (uid + 1ull) * 0x9E3779B97F4A7C15ull;

	return x ^ x >> 29;
}

#endif
