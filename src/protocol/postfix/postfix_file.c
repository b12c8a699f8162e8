/* postfix_file.c - a queue file is a sequence of records, each with a type, a length in LEB128, and data. The types are
 * those of Postfix's rec_type.h. Milters change a file by inserting pointers to records at its end. */
#include "postfix_file.h"

#include "arena_grow.h"
#include "cursor.h"
#include "postfix_ident.h"
#include "words.h"

enum postfix_record {
	RECORD_SIZES = 'C',
	RECORD_TIME = 'T',
	RECORD_ATTRIBUTE = 'A',
	RECORD_SENDER = 'S',
	RECORD_RECIPIENT = 'R',
	RECORD_CONTENT_BEGINS = 'M',
	RECORD_POINTER = 'p',
	RECORD_END = 'E',
};

/* The number that is word INDEX of TEXT, or 0. */
static uint64_t number_in_record(struct bytes text, size_t index)
{
	struct bytes word = BYTES_NONE;
	uint64_t value;

	for (size_t i = 0; i <= index; i++)
		(void)words_next(&text, &word);
	return bytes_to_u64(word, INT64_MAX, &value) ? value : 0;
}

/* A member's own login is replaced by the user it sends for. */
static void read_file_attribute(struct bytes text, struct arena *a, struct postfix_envelope *e)
{
	const struct bytes name = bytes_sub(text, 0, bytes_find(text, '=')), value = bytes_from(text, name.n + 1);
	struct postfix_ident ident;

	if (bytes_equal_str(name, "log_ident") && postfix_ident_read(value, a, &ident))
		e->user = ident.user;
	else if (bytes_equal_str(name, "sasl_username") && e->user.n == 0)
		e->user = value;
}

static bool read_file_record(struct bytes file, size_t *offset, uint8_t *type_r, struct bytes *data_r)
{
	struct cursor c = cursor_of(bytes_from(file, *offset));
	uint64_t length;

	if (!cursor_u8(&c, type_r) || !cursor_varint(&c, &length) || !cursor_bytes(&c, length, data_r))
		return false;
	*offset = file.n - cursor_left(&c);
	return true;
}

bool postfix_file_read(struct bytes file, struct arena *a, struct postfix_envelope *envelope_r)
{
	struct postfix_envelope *e = envelope_r;
	size_t offset = 0, content_size = 0, capacity = 0, bytes_read = 0;
	struct bytes data;
	uint8_t type;

	*e = (struct postfix_envelope){ .size = file.n };
	/* Only a cycle of pointers leads to more bytes than the file has. */
	while (bytes_read <= file.n && read_file_record(file, &offset, &type, &data)) {
		bytes_read += 2 + data.n;
		if (type == RECORD_END)
			return true;
		if (type == RECORD_SIZES) {
			content_size = number_in_record(data, 0);
			e->size = number_in_record(data, 4) > 0 ? number_in_record(data, 4) : content_size;
		} else if (type == RECORD_TIME && e->arrival_s == 0) {
			e->arrival_s = number_in_record(data, 0);
		} else if (type == RECORD_ATTRIBUTE) {
			read_file_attribute(data, a, e);
		} else if (type == RECORD_SENDER) {
			e->sender = data;
		} else if (type == RECORD_RECIPIENT) {
			e->recipients = arena_grow(a, e->recipients, e->recipient_count, &capacity, sizeof(data));
			e->recipients[e->recipient_count++] = data;
		} else if (type == RECORD_CONTENT_BEGINS) {
			offset += content_size;
		} else if (type == RECORD_POINTER && number_in_record(data, 0) != 0) {
			offset = number_in_record(data, 0);
		}
	}
	return false;
}

struct bytes postfix_file_reason(struct bytes log, struct bytes recipient)
{
	struct bytes reason = BYTES_NONE;
	bool is_wanted = false;

	while (log.n > 0) {
		const struct bytes line = bytes_cut(&log, '\n');
		const struct bytes name = bytes_sub(line, 0, bytes_find(line, '='));
		const struct bytes value = bytes_trim(bytes_from(line, name.n + 1));

		if (bytes_equal_str(name, "recipient"))
			is_wanted = bytes_equal_nocase(value, recipient);
		else if (bytes_equal_str(name, "reason") && is_wanted)
			reason = value;
	}
	return reason;
}
