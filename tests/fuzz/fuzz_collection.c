/* fuzz_collection.c - the input is a sync token, a record of facts, a message from Cyrus, and the name of a resource.
 */
#include <string.h>

#include "collection_private.h"
#include "dav_limits.h"
#include "fuzz.h"
#include "utf8.h"

static void check_record(const struct resource *r, struct arena *a)
{
	struct resource again = { 0 };

	FUZZ_CHECK(resource_record_read(resource_record_write(r, a).value, &again));
	FUZZ_CHECK(bytes_equal(again.name, r->name) && bytes_equal(again.facts.uid, r->facts.uid) &&
	           bytes_equal(again.schedule_tag, r->schedule_tag) && strcmp(again.etag, r->etag) == 0 &&
	           again.data_offset == r->data_offset && again.size == r->size);
}

/* The owner's annotation follows a form feed. */
static void check_message(struct bytes input, enum mailbox_type type, struct arena *a)
{
	const size_t end = bytes_find(input, '\f');
	const struct stored_resource stored = { bytes_sub(input, 0, end), bytes_from(input, end + 1) };
	struct buffer data = { 0 };
	struct resource r;

	if (!resource_message_read(stored, type, &r, a))
		return;
	resource_message_data(stored, &data);
	FUZZ_CHECK(r.size == data.n && r.name.n <= DAV_MAX_NAME_BYTES);
	FUZZ_CHECK(r.data_offset == 0 || bytes_equal(bytes_from(stored.message, r.data_offset), buffer_bytes(&data)));
	check_record(&r, a);
	buffer_fini(&data);
}

/* An undeletion has only the message. */
static void check_name(struct bytes name, struct bytes data, struct arena *a)
{
	const struct resource_put put = { .name = name, .data = data, .schedule_tag = BYTES_LIT("tag") };
	struct resource written, read;
	struct stored_resource stored = { 0 };

	if (name.n == 0 || name.n > DAV_MAX_NAME_BYTES || !utf8_is_printable(name))
		return;
	stored.message = resource_message_write(&put, "backend", 0, &written, a);
	FUZZ_CHECK(resource_message_read(stored, MAILBOX_ADDRESSBOOK, &read, a));
	FUZZ_CHECK(bytes_equal(read.name, name) && bytes_equal(read.schedule_tag, put.schedule_tag) &&
	           read.data_offset == written.data_offset && strcmp(read.etag, written.etag) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = bytes_make(data, size);
	const size_t line = bytes_find(input, '\n');
	struct arena a = { 0 };
	struct resource r = { 0 };
	struct sync_position at;
	struct tombstone t;
	uint64_t uidvalidity;
	modseq_t imported;

	if (sync_token_parse(input, &uidvalidity, &at, &imported))
		FUZZ_CHECK(uidvalidity <= UINT32_MAX && at.uid < UINT32_MAX);
	if (tombstone_read(input, &t))
		fuzz_touch(t.name);
	if (resource_record_read(input, &r))
		check_record(&r, &a);
	check_message(input, MAILBOX_CALENDAR, &a);
	check_message(input, MAILBOX_ADDRESSBOOK, &a);
	check_name(bytes_sub(input, 0, line), bytes_from(input, line + 1), &a);
	arena_fini(&a);
	return 0;
}
