/* postfix_file.c - a queue file is a sequence of records, each with a type, a length in LEB128, and data. The types are
 * those of Postfix's rec_type.h. Milters change a file by inserting pointers to records at its end. */
#include "postfix_file.h"

#include <stdio.h>
#include <string.h>

#include "arena_grow.h"
#include "cursor.h"
#include "postfix_ident.h"
#include "words.h"

#define SIZE_FIELD_WIDTH 16 /* with the space that separates the fields */
#define ESSENTIAL_SIZE_FIELDS 3
#define READS_ALL_RECORDS 1 /* the queue manager must not expect that the recipients come last */
#define SMTPUTF8_REQUESTED 1u
#define SMTPUTF8_IN_SENDER 4u
#define SMTPUTF8_IN_RECIPIENT 8u

enum postfix_record {
	RECORD_SIZES = 'C',
	RECORD_TIME = 'T',
	RECORD_ATTRIBUTE = 'A',
	RECORD_SENDER = 'S',
	RECORD_RECIPIENT = 'R',
	RECORD_DONE_RECIPIENT = 'D',
	RECORD_REMOVED_RECIPIENT = '/',
	RECORD_CONTENT_BEGINS = 'M',
	RECORD_LINE = 'N',
	RECORD_PART_OF_LINE = 'L',
	RECORD_CONTENT_ENDS = 'X',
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

struct record_walk {
	struct bytes file;
	size_t next, bytes_read;

	/* The current record. */
	size_t offset;
	uint8_t type;
	struct bytes data;
};

/* Advance to the next record other than a pointer. Returns false at the last record, and at damage. */
static bool next_file_record(struct record_walk *w)
{
	do {
		struct cursor c = cursor_of(bytes_from(w->file, w->next));
		uint64_t length;

		/* Only a cycle of pointers leads to more bytes than the file has. */
		if (w->bytes_read > w->file.n || !cursor_u8(&c, &w->type) || !cursor_varint(&c, &length) ||
		    !cursor_bytes(&c, length, &w->data)) {
			w->type = 0;
			return false;
		}
		w->bytes_read += 2 + w->data.n;
		w->offset = w->next;
		w->next = w->file.n - cursor_left(&c);
		if (w->type == RECORD_POINTER && number_in_record(w->data, 0) != 0)
			w->next = number_in_record(w->data, 0);
	} while (w->type == RECORD_POINTER);
	return w->type != RECORD_END;
}

bool postfix_file_read(struct bytes file, struct arena *a, struct postfix_envelope *envelope_r)
{
	struct postfix_envelope *e = envelope_r;
	size_t content_size = 0, capacity = 0, done_capacity = 0;
	struct record_walk w = { .file = file };

	*e = (struct postfix_envelope){ .size = file.n };
	while (next_file_record(&w)) {
		if (w.type == RECORD_SIZES) {
			e->sizes = w.data;
			content_size = number_in_record(w.data, 0);
			e->size = number_in_record(w.data, 4) > 0 ? number_in_record(w.data, 4) : content_size;
		} else if (w.type == RECORD_TIME && e->arrival_s == 0) {
			e->arrival_s = number_in_record(w.data, 0);
		} else if (w.type == RECORD_ATTRIBUTE) {
			read_file_attribute(w.data, a, e);
		} else if (w.type == RECORD_SENDER) {
			e->sender = w.data;
		} else if (w.type == RECORD_RECIPIENT) {
			e->recipients = arena_grow(a, e->recipients, e->recipient_count, &capacity, sizeof(w.data));
			e->recipients[e->recipient_count++] = w.data;
		} else if (w.type == RECORD_DONE_RECIPIENT) {
			e->done = arena_grow(a, e->done, e->done_count, &done_capacity, sizeof(w.offset));
			e->done[e->done_count++] = w.offset;
		} else if (w.type == RECORD_CONTENT_BEGINS) {
			w.next += content_size;
		}
	}
	return w.type == RECORD_END;
}

struct bytes postfix_file_message_id(struct bytes file)
{
	const struct bytes name = BYTES_LIT("Message-ID:");
	struct record_walk w = { .file = file };

	while (next_file_record(&w) && (w.type != RECORD_LINE || w.data.n > 0)) {
		if (w.type != RECORD_LINE || !bytes_starts_nocase(w.data, name))
			continue;
		if (bytes_trim(bytes_from(w.data, name.n)).n > 0)
			return bytes_trim(bytes_from(w.data, name.n));
		return next_file_record(&w) && bytes_find(w.data, '<') < w.data.n ? bytes_trim(w.data) : BYTES_NONE;
	}
	return BYTES_NONE;
}

/* Replace the text of the first record with the beginning of TEXT. */
static bool write_sizes_record(struct buffer *file, struct bytes text)
{
	struct record_walk w = { .file = buffer_bytes(file) };

	if (!next_file_record(&w) || w.type != RECORD_SIZES || w.data.n > text.n ||
	    w.data.n < ESSENTIAL_SIZE_FIELDS * SIZE_FIELD_WIDTH - 1 || (w.data.n + 1) % SIZE_FIELD_WIDTH != 0)
		return false;
	memcpy(file->p + (w.data.p - file->p), text.p, w.data.n);
	return true;
}

/* The file does not show whether the client has asked for SMTPUTF8, so that is assumed if the envelope needs it. */
bool postfix_file_complete(struct buffer *file)
{
	size_t begin = 0, end = 0, recipients = 0, length = 0;
	struct record_walk w = { .file = buffer_bytes(file) };
	char text[8 * SIZE_FIELD_WIDTH];
	unsigned utf8 = 0;

	while (next_file_record(&w)) {
		if (w.type == RECORD_CONTENT_BEGINS)
			begin = w.next;
		else if (w.type == RECORD_CONTENT_ENDS)
			end = w.offset;
		else if (begin > 0 && end == 0 && (w.type == RECORD_LINE || w.type == RECORD_PART_OF_LINE))
			length += w.data.n + (w.type == RECORD_LINE ? 2 : 0);
		else if ((w.type == RECORD_SENDER || w.type == RECORD_RECIPIENT) && !bytes_is_ascii(w.data))
			utf8 |= SMTPUTF8_REQUESTED |
			        (w.type == RECORD_SENDER ? SMTPUTF8_IN_SENDER : SMTPUTF8_IN_RECIPIENT);
		recipients += w.type == RECORD_RECIPIENT || w.type == RECORD_DONE_RECIPIENT ||
		              w.type == RECORD_REMOVED_RECIPIENT;
	}
	if (w.type != RECORD_END || begin == 0 || end <= begin)
		return false;
	(void)snprintf(text, sizeof(text), "%15zu %15zu %15zu %15d %15zu %15u", end - begin, begin, recipients,
	               READS_ALL_RECORDS, length, utf8);
	return write_sizes_record(file, bytes_of(text));
}

bool postfix_file_sizes_agree(struct bytes sizes, struct bytes others)
{
	const size_t length = ESSENTIAL_SIZE_FIELDS * SIZE_FIELD_WIDTH - 1;

	return sizes.n == others.n && bytes_equal(bytes_sub(sizes, 0, length), bytes_sub(others, 0, length));
}

void postfix_file_write_progress(const struct postfix_envelope *e, struct buffer *to)
{
	buffer_add_bytes32(to, e->sizes);
	for (size_t i = 0; i < e->done_count; i++)
		buffer_add_varint(to, e->done[i]);
}

bool postfix_file_apply_progress(struct buffer *file, struct bytes progress)
{
	struct cursor c = cursor_of(progress);
	struct bytes sizes;
	uint64_t offset;

	if (!cursor_bytes32(&c, progress.n, &sizes) || !write_sizes_record(file, sizes))
		return false;
	while (cursor_varint(&c, &offset)) {
		if (offset >= file->n ||
		    (file->p[offset] != RECORD_RECIPIENT && file->p[offset] != RECORD_DONE_RECIPIENT))
			return false;
		file->p[offset] = RECORD_DONE_RECIPIENT;
	}
	return cursor_at_end(&c);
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
