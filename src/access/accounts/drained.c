/* drained.c - the records of servers. */
#include "drained.h"

#include "buffer.h"
#include "user_name.h"

bool server_is_drained(struct registry_txn *t, struct bytes name)
{
	struct buffer lower = { 0 };
	bool is_drained;

	user_name_lower(name, &lower);
	is_drained = lower.n > 0 && json_get_flag(registry_peek(t, SERVER_RECORDS, buffer_bytes(&lower)), "drained");
	buffer_fini(&lower);
	return is_drained;
}

bool server_check_not_drained(struct registry_txn *t, struct bytes name, struct fault *why)
{
	return !server_is_drained(t, name) ||
	       fault_set(why, FAULT_CLIENT,
	                 "the server %.*s is drained; choose another, or run `roost server undrain %.*s` first",
	                 BYTES_FMT(name), BYTES_FMT(name));
}

void server_set_drained(struct registry_txn *t, struct bytes name, bool is_drained)
{
	struct buffer lower = { 0 };

	user_name_lower(name, &lower);
	registry_set_flag(registry_edit(t, SERVER_RECORDS, buffer_bytes(&lower)), "drained", is_drained);
	buffer_fini(&lower);
}

uint64_t server_forgotten_before(struct registry_txn *t, struct bytes name)
{
	struct buffer lower = { 0 };
	uint64_t epoch;

	user_name_lower(name, &lower);
	epoch = json_get_number(registry_peek(t, SERVER_RECORDS, buffer_bytes(&lower)), "forgotten_before");
	buffer_fini(&lower);
	return epoch;
}

void server_set_forgotten(struct registry_txn *t, struct bytes name, uint64_t epoch)
{
	struct buffer lower = { 0 };

	user_name_lower(name, &lower);
	registry_set_number(registry_edit(t, SERVER_RECORDS, buffer_bytes(&lower)), "forgotten_before", epoch + 1);
	buffer_fini(&lower);
}
