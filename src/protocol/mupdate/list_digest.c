/* list_digest.c - sums modulo 2^64, so that a record can be added or removed without reading the others. */
#include "list_digest.h"

#include <xxhash.h>

struct list_digest list_digest_of(struct bytes name, bool is_active, struct bytes partition, struct bytes acl)
{
	const uint64_t seed = XXH64(name.p, name.n, is_active ? 1 : 0);

	return (struct list_digest){ XXH64(acl.p, acl.n, seed), XXH64(partition.p, partition.n, seed) };
}

void list_digest_add(struct list_digest *sum, struct list_digest other)
{
	sum->records += other.records;
	sum->partitions += other.partitions;
}

void list_digest_subtract(struct list_digest *sum, struct list_digest other)
{
	sum->records -= other.records;
	sum->partitions -= other.partitions;
}

void digest_range_write(struct buffer *to, const struct digest_range *range)
{
	buffer_addf(to, "%llu %llu %zu ", (unsigned long long)range->digest.records,
	            (unsigned long long)range->digest.partitions, range->end.n);
	buffer_add(to, range->end);
	buffer_add_u8(to, '\n');
}

static bool read_number(struct cursor *c, uint64_t *number_r)
{
	struct bytes digits;

	return cursor_bytes(c, bytes_find(cursor_rest(c), ' '), &digits) &&
	       bytes_to_u64(digits, UINT64_MAX, number_r) && cursor_take(c, ' ');
}

bool digest_range_read(struct cursor *c, struct digest_range *range_r)
{
	uint64_t length;

	return read_number(c, &range_r->digest.records) && read_number(c, &range_r->digest.partitions) &&
	       read_number(c, &length) && cursor_bytes(c, (size_t)length, &range_r->end) && cursor_take(c, '\n');
}
