/* sieve_records.c - interprets the values that Sieve stores. */
#include "sieve_records.h"

#include "cursor.h"

uint64_t script_id_of(struct bytes name, struct bytes stored)
{
	struct cursor c = cursor_of(stored);
	uint64_t id;

	return cursor_u64le(&c, &id) ? id : entry_hash(name);
}

bool memory_holds(struct bytes value, int64_t now)
{
	uint64_t until;

	return bytes_to_u64(value, INT64_MAX, &until) && now < (int64_t)until;
}
