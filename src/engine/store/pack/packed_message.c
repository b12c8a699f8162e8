/* packed_message.c - splits a message into text and attachments, and joins them again. */
#include "packed_message.h"

#include <sys/param.h>

#include <openssl/sha.h>

#include "base64_run.h"
#include "cursor.h"

#define HEAD_SIZE_BYTES sizeof(uint32_t)
#define SIZE_OF_STUB (1u << 31)   /* added to the size of the message */
#define COMPARED_TEXT (32u << 10) /* bytes at a time, which stay in the processor's cache */

struct packed_run {
	struct base64_run text;
	struct attachment_id id;
};

static void write_run(struct buffer *to, const struct packed_run *run)
{
	buffer_add_u32le(to, run->text.start);
	buffer_add_u32le(to, run->text.size);
	buffer_add_u32le(to, run->text.line);
	buffer_add_u64le(to, run->id.owner);
	buffer_add_u64le(to, run->id.key);
}

static bool read_run(struct cursor *c, struct packed_run *run_r)
{
	return cursor_u32le(c, &run_r->text.start) && cursor_u32le(c, &run_r->text.size) &&
	       cursor_u32le(c, &run_r->text.line) && cursor_u64le(c, &run_r->id.owner) &&
	       cursor_u64le(c, &run_r->id.key);
}

/* ---- writing ---- */

static struct attachment_id attachment_id_of(struct bytes content)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct cursor c = cursor_of(bytes_make(SHA256(content.p, content.n, digest), sizeof(digest)));
	struct attachment_id id = { 0 };

	(void)cursor_u64le(&c, &id.owner);
	(void)cursor_u64le(&c, &id.key);
	return id;
}

/* Whether a reader gets the text of RUN in MESSAGE back from CONTENT. */
static bool encodes_to_run(struct bytes content, struct bytes message, const struct base64_run *run)
{
	struct buffer again = { 0 };
	bool is_same = true;

	for (size_t offset = 0; is_same && offset < run->size; offset += COMPARED_TEXT) {
		const size_t size = MIN(run->size - offset, COMPARED_TEXT);
		size_t from, count;

		buffer_clear(&again);
		base64_run_content(run, offset, size, &from, &count);
		base64_run_encode(run, offset, size, bytes_sub(content, from, count), &again);
		is_same = bytes_equal(buffer_bytes(&again), bytes_sub(message, run->start + offset, size));
	}
	buffer_fini(&again);
	return is_same;
}

/* False: the text has to stay in the message. */
static bool store_attachment(struct pack_job *j, struct bytes message, struct packed_run *run)
{
	struct bytes content;

	buffer_clear(&j->decoded);
	base64_run_decode(message, &run->text, &j->decoded);
	content = buffer_bytes(&j->decoded);
	run->id = attachment_id_of(content);
	return encodes_to_run(content, message, &run->text) && pack_job_put_attachment(j, run->id, content);
}

bool packed_message_write(struct pack_job *j, const struct packed_message *head, struct bytes message,
                          struct pack_item *item)
{
	struct buffer *to = &item->bytes, runs = { 0 };
	struct packed_run run = { 0 };
	size_t copied = 0;

	if (head->is_stub)
		message = BYTES_LIT("");
	else if (message.n != head->size || entry_hash(message) != head->hash)
		return false;
	while (base64_run_find(message, (size_t)run.text.start + run.text.size, ATTACHMENT_MIN, &run.text)) {
		if (!store_attachment(j, message, &run))
			continue;
		write_run(&runs, &run);
		buffer_add(&item->attachments, bytes_make(&run.id, sizeof(run.id)));
	}
	buffer_add_u32le(to, 0);
	buffer_add_u64le(to, head->hash);
	buffer_add_u32le(to, head->is_stub ? head->size | SIZE_OF_STUB : head->size);
	buffer_add_varint(to, head->epoch);
	buffer_add_bytes32(to, head->structure);
	buffer_add(to, buffer_bytes(&runs));
	buffer_set_u32le(to, 0, (uint32_t)(to->n - HEAD_SIZE_BYTES));
	for (struct cursor c = cursor_of(buffer_bytes(&runs)); read_run(&c, &run);) {
		buffer_add(to, bytes_sub(message, copied, run.text.start - copied));
		copied = (size_t)run.text.start + run.text.size;
	}
	buffer_add(to, bytes_from(message, copied));
	buffer_fini(&runs);
	return true;
}

/* ---- reading ---- */

bool packed_message_decode(struct bytes head, struct packed_message *m_r)
{
	struct cursor c = cursor_of(head);
	struct packed_run run;
	uint64_t end = 0;

	if (!cursor_u64le(&c, &m_r->hash) || !cursor_u32le(&c, &m_r->size))
		return false;
	m_r->is_stub = (m_r->size & SIZE_OF_STUB) != 0;
	m_r->size &= ~SIZE_OF_STUB;
	if (m_r->size > ENTRY_BODY_MAX || !cursor_varint(&c, &m_r->epoch) ||
	    !cursor_bytes32(&c, STRUCTURE_MAX, &m_r->structure))
		return false;
	m_r->runs = cursor_rest(&c);
	for (; !cursor_at_end(&c); end = (uint64_t)run.text.start + run.text.size) {
		if (!read_run(&c, &run) || run.text.start < end || !base64_run_is_valid(&run.text))
			return false;
	}
	return end <= m_r->size;
}

/* *END_R is where the head ends in the item. */
static enum pack_result read_head(struct pack_reader *r, struct packed_message *m_r, uint64_t *end_r, struct fault *why)
{
	struct bytes b;
	enum pack_result result = pack_borrow(r, 0, HEAD_SIZE_BYTES, &b, why);
	struct cursor c = cursor_of(b);
	uint32_t size = 0;

	(void)cursor_u32le(&c, &size);
	*end_r = HEAD_SIZE_BYTES + (uint64_t)size;
	if (result == PACK_OK)
		result = pack_borrow(r, HEAD_SIZE_BYTES, size, &b, why);
	return result == PACK_OK && !packed_message_decode(b, m_r) ? pack_report_item(r, why) : result;
}

enum pack_result packed_message_head(struct pack_reader *r, struct packed_message *m_r, struct fault *why)
{
	uint64_t end;

	return read_head(r, m_r, &end, why);
}

static enum pack_result read_attachment(const struct pack_reader *message, const struct packed_run *run, size_t offset,
                                        size_t size, struct buffer *to, struct fault *why)
{
	struct pack_reader r = { .packs = message->packs,
		                 .may_wait = message->may_wait,
		                 .bypasses_cache = message->bypasses_cache };
	enum pack_result result = pack_seek(&r, (struct pack_key){ PACK_ATTACHMENTS, run->id.owner, run->id.key }, why);
	size_t from, count;
	struct bytes content;

	base64_run_content(&run->text, offset, size, &from, &count);
	if (result == PACK_OK)
		result = pack_borrow(&r, from, count, &content, why);
	if (result == PACK_OK)
		base64_run_encode(&run->text, offset, size, content, to);
	pack_reader_fini(&r);
	if (result != PACK_ABSENT)
		return result;
	(void)fault_set(why, FAULT_OPERATOR, "%s: an attachment of entry %llu is missing", message->packs->dir,
	                (unsigned long long)message->at.key);
	return PACK_DAMAGED;
}

/* The bytes from OFFSET to END of a message with RUNS. Its other text begins at TEXT in the item. */
static enum pack_result read_between(struct pack_reader *r, struct bytes runs, uint64_t text, uint64_t offset,
                                     uint64_t end, struct buffer *to, struct fault *why)
{
	enum pack_result result = PACK_OK;
	struct cursor c = cursor_of(runs);
	uint64_t skipped = 0; /* bytes of the runs before OFFSET */

	while (result == PACK_OK && offset < end) {
		struct packed_run run = { .text = { .start = (uint32_t)end } };
		uint64_t stop;

		(void)read_run(&c, &run);
		stop = run.text.start < end ? run.text.start : end;
		if (offset < stop) {
			result = pack_read(r, text + offset - skipped, stop - offset, to, why);
			offset = stop;
		}
		stop = (uint64_t)run.text.start + run.text.size < end ? (uint64_t)run.text.start + run.text.size : end;
		if (result == PACK_OK && offset < stop) {
			result = read_attachment(r, &run, offset - run.text.start, stop - offset, to, why);
			offset = stop;
		}
		skipped += run.text.size;
	}
	return result;
}

enum pack_result packed_message_read(struct pack_reader *r, uint64_t offset, size_t size, struct buffer *to,
                                     struct fault *why)
{
	const size_t start = to->n;
	struct buffer runs = { 0 };
	struct packed_message m;
	uint64_t text;
	enum pack_result result = read_head(r, &m, &text, why);

	if (result != PACK_OK)
		return result;
	if (m.is_stub)
		return PACK_STUB;
	if (offset > m.size || size > m.size - offset)
		return pack_report_item(r, why);
	buffer_add(&runs, m.runs);
	if (runs.n > 0 && offset + size > ATTACHMENT_MIN)
		pack_expect_attachments(r);
	result = read_between(r, buffer_bytes(&runs), text, offset, offset + size, to, why);
	buffer_fini(&runs);
	if (result == PACK_OK && size == m.size && entry_hash(bytes_from(buffer_bytes(to), start)) != m.hash)
		return pack_report_item(r, why);
	return result;
}
