/* sieve_records.c - interprets the values that Sieve stores. */
#include "sieve_records.h"

bool memory_holds(struct bytes value, int64_t now)
{
	uint64_t until;

	return bytes_to_u64(value, INT64_MAX, &until) && now < (int64_t)until;
}
