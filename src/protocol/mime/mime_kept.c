/* mime_kept.c - chooses the header fields that a structure keeps, and answers HEADER.FIELDS from them.
 *
 * An extension is a u8 count, as many u16 hashes of the names that are left out, and the further fields. Each of these
 * has its position among the basic lines and its size as LEB128, and then its bytes. */
#include "mime_kept.h"

#include "cursor.h"
#include "mime_private.h"

#define MAX_OMITTED_NAMES UINT8_MAX
#define MAX_FURTHER_BYTES 4096 /* a field that does not fit any more is left out */
#define CRLF_SIZE 2
#define FIELD_NAME(text) \
	{ \
		(const uint8_t *)(text), sizeof(text) - 1 \
	}

/* Released daemons expect exactly these in every structure. */
static const struct bytes basic_names[] = {
	FIELD_NAME("From"),       FIELD_NAME("To"),          FIELD_NAME("Cc"),         FIELD_NAME("Bcc"),
	FIELD_NAME("Reply-To"),   FIELD_NAME("Sender"),      FIELD_NAME("Subject"),    FIELD_NAME("Date"),
	FIELD_NAME("Message-ID"), FIELD_NAME("In-Reply-To"), FIELD_NAME("References"), FIELD_NAME("List-Id"),
	FIELD_NAME("Importance"), FIELD_NAME("X-Priority"),
};

/* The other names in tests/lib/client_lists.py. */
static const struct bytes further_names[] = {
	FIELD_NAME("Chat-Version"),
	FIELD_NAME("Content-Description"),
	FIELD_NAME("Content-Type"),
	FIELD_NAME("Disposition-Notification-To"),
	FIELD_NAME("Lines"),
	FIELD_NAME("List-Post"),
	FIELD_NAME("List-Subscribe"),
	FIELD_NAME("List-Unsubscribe"),
	FIELD_NAME("Newsgroups"),
	FIELD_NAME("Priority"),
	FIELD_NAME("X-K9mail-Identity"),
	FIELD_NAME("X-Label"),
	FIELD_NAME("X-Original-To"),
	FIELD_NAME("X-Uniform-Type-Identifier"),
	FIELD_NAME("X-Universally-Unique-Identifier"),
};

bool mime_is_kept_field(struct bytes name)
{
	return mime_is_listed(name, basic_names, sizeof(basic_names) / sizeof(basic_names[0]));
}

static bool is_further_name(struct bytes name)
{
	return mime_is_listed(name, further_names, sizeof(further_names) / sizeof(further_names[0]));
}

/* FNV-1a of the name in lower case, folded to 16 bits. The result is stored. */
static uint16_t hash_field_name(struct bytes name)
{
	uint32_t hash = 2166136261u;

	for (size_t i = 0; i < name.n; i++)
		hash = (hash ^ ascii_lower(name.p[i])) * 16777619u;
	return (uint16_t)(hash ^ hash >> 16);
}

static bool is_among_hashes(uint16_t hash, const uint16_t *hashes, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (hashes[i] == hash)
			return true;
	}
	return false;
}

/* ---- writing ---- */

struct extension_draft {
	uint16_t omitted[MAX_OMITTED_NAMES + 1]; /* if it is full, there are too many */
	size_t omitted_count;
	struct buffer fields;
};

static void add_omitted_name(struct extension_draft *d, struct bytes name)
{
	const uint16_t hash = hash_field_name(name);

	if (d->omitted_count <= MAX_OMITTED_NAMES && !is_among_hashes(hash, d->omitted, d->omitted_count))
		d->omitted[d->omitted_count++] = hash;
}

static void add_further_field(struct extension_draft *d, size_t position, struct bytes field)
{
	buffer_add_varint(&d->fields, position);
	buffer_add_varint(&d->fields, field.n);
	buffer_add(&d->fields, field);
}

static void write_extension_draft(const struct extension_draft *d, struct buffer *to)
{
	buffer_add_u8(to, (uint8_t)d->omitted_count);
	for (size_t i = 0; i < d->omitted_count; i++)
		buffer_add_u16le(to, d->omitted[i]);
	buffer_add(to, buffer_bytes(&d->fields));
}

void mime_kept_write(struct bytes header, struct buffer *basic, struct buffer *extension)
{
	const size_t start = basic->n;
	struct extension_draft d = { 0 };
	struct bytes name, body;

	for (struct bytes rest = header; mime_next_field(&rest, &name, &body);) {
		const struct bytes field = bytes_make(name.p, (size_t)(header.p + header.n - name.p) - rest.n);

		if (mime_is_kept_field(name)) {
			buffer_add(basic, field);
			if (field.p[field.n - 1] != '\n')
				buffer_add_str(basic, "\r\n");
		} else if (is_further_name(name) && d.fields.n + field.n <= MAX_FURTHER_BYTES) {
			add_further_field(&d, basic->n - start, field);
		} else {
			add_omitted_name(&d, name);
		}
	}
	buffer_add_str(basic, "\r\n");
	if (d.omitted_count <= MAX_OMITTED_NAMES)
		write_extension_draft(&d, extension);
	buffer_fini(&d.fields);
}

/* ---- reading ---- */

void mime_field_request_init(struct mime_field_request *r, const struct bytes *names, size_t count)
{
	r->names = names;
	r->count = count;
	r->hash_count = 0;
	for (size_t i = 0; i < count && r->hash_count <= MIME_MAX_REQUESTED_HASHES; i++) {
		if (mime_is_kept_field(names[i]))
			continue;
		if (r->hash_count < MIME_MAX_REQUESTED_HASHES)
			r->hashes[r->hash_count] = hash_field_name(names[i]);
		r->hash_count++;
	}
}

/* C is then at the first further field. */
static bool read_omitted_hashes(struct cursor *c, struct bytes *hashes_r)
{
	uint8_t count;

	return cursor_u8(c, &count) && cursor_bytes(c, count * sizeof(uint16_t), hashes_r);
}

bool mime_kept_answers(const struct mime_kept *k, const struct mime_field_request *r)
{
	struct cursor c = cursor_of(k->extension);
	struct bytes omitted;

	if (r->hash_count == 0)
		return true;
	if (r->hash_count > MIME_MAX_REQUESTED_HASHES || !read_omitted_hashes(&c, &omitted))
		return false;
	for (size_t i = 0; i < omitted.n; i += sizeof(uint16_t)) {
		if (is_among_hashes((uint16_t)(omitted.p[i] | omitted.p[i + 1] << 8), r->hashes, r->hash_count))
			return false;
	}
	return true;
}

static bool read_further_field(struct cursor *c, uint64_t *position_r, struct bytes *field_r)
{
	uint64_t size;

	if (!cursor_varint(c, position_r) || !cursor_varint(c, &size))
		return false;
	return cursor_bytes(c, size, field_r);
}

/* Append the requested ones of LINES, without a blank line. */
static void pick_lines(struct bytes lines, const struct mime_field_request *r, struct buffer *to)
{
	mime_header_fields(to, lines, r->names, r->count, false);
	to->n -= CRLF_SIZE;
}

void mime_kept_pick(const struct mime_kept *k, const struct mime_field_request *r, struct buffer *to)
{
	struct cursor c = cursor_of(k->extension);
	struct bytes omitted, field;
	uint64_t done = 0, position;

	if (r->hash_count > 0 && read_omitted_hashes(&c, &omitted)) {
		while (read_further_field(&c, &position, &field)) {
			pick_lines(bytes_sub(k->basic, done, position - done), r, to);
			pick_lines(field, r, to);
			done = position;
		}
	}
	mime_header_fields(to, bytes_from(k->basic, done), r->names, r->count, false);
}
