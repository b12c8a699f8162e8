/* drained.c - the records of servers. */
#include "drained.h"

#include "buffer.h"

bool server_is_drained(struct registry_txn *t, struct bytes name)
{
	return name.n > 0 && json_get_flag(registry_peek(t, SERVER_RECORDS, registry_lower(t, name)), "drained");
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
	registry_set_flag(registry_edit(t, SERVER_RECORDS, registry_lower(t, name)), "drained", is_drained);
}

uint64_t server_forgotten_before(struct registry_txn *t, struct bytes name)
{
	return json_get_number(registry_peek(t, SERVER_RECORDS, registry_lower(t, name)), "forgotten_before");
}

void server_set_forgotten(struct registry_txn *t, struct bytes name, uint64_t epoch)
{
	registry_set_number(registry_edit(t, SERVER_RECORDS, registry_lower(t, name)), "forgotten_before", epoch + 1);
}
