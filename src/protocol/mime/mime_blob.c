/* mime_blob.c - the structure as it is kept: three ready texts and a table of parts.
 *
 * u8 version (1), u8 zero x 3; three texts (ENVELOPE, BODY, BODYSTRUCTURE), each u32 length and bytes; u32 count; then
 * for each part, parents before children: u32 parent (index, 0xffffffff: none), u32 number, u8 flags (1 multipart,
 * 2 message), and header offset, header length, body offset, body length as LEB128. Then, unless it is long or the blob
 * is older than that: u64 time it was sent, u32 length and bytes of the fields that are often asked for; length
 * 0xffffffff: they are too long to be kept. Then, unless it is older than that: u32 length and bytes of the preview;
 * then, unless it is older than that or written for older members: u32 length and bytes of the message's id; then,
 * if it came from Cyrus: u32 length and bytes of its ids there (cyrus_ids.h); then, unless it is older than that or
 * has no fields: the byte 0xfe, and u32 length and bytes of the extension (mime_kept.h); then,
 * unless it is older than that, the mark: which generation of the parser has made it. */
#include "mime_private.h"

#include <string.h>

#include "cyrus_ids.h"
#include "mime_kept.h"

#define VERSION 1
#define NO_PARENT UINT32_MAX
#define KEPT_MAX 8192 /* bytes of fields */
#define PREFETCH_MAX 2048
#define CACHE_LINE 64
#define NOT_KEPT UINT32_MAX
#define PREVIEW_MAX (MIME_PREVIEW_CHARS * 4)
/* No older blob ends like that, and it is no length of an id. The generation follows it, as one byte. */
#define MARK BYTES_LIT("\xffparser")
#define MARK_SIZE 8
#define CYRUS_IDS_SIZE (CYRUS_EMAIL_ID_BYTES + 8)
#define EXTENSION_TAG 0xfe /* neither the length of an id nor the mark begins with it */

enum { IS_MULTIPART = 1, IS_MESSAGE = 2 };

struct row {
	uint32_t parent, number;
	uint8_t flags;
	uint64_t header_off, header_len, body_off, body_len;
};

static void write_part(struct buffer *to, const struct mime_part *part, uint32_t parent, uint32_t *count)
{
	uint32_t self = (*count)++;

	buffer_add_u32le(to, parent);
	buffer_add_u32le(to, part->number);
	buffer_add_u8(to, (uint8_t)((part->is_multipart ? IS_MULTIPART : 0) | (part->is_message ? IS_MESSAGE : 0)));
	buffer_add_varint(to, part->header_off);
	buffer_add_varint(to, part->header_len);
	buffer_add_varint(to, part->body_off);
	buffer_add_varint(to, part->body_len);
	for (const struct mime_part *c = part->children; c != NULL; c = c->next)
		write_part(to, c, self, count);
}

static uint32_t count_lines(struct bytes b)
{
	uint32_t lines = 0;

	while (b.n > 0) {
		size_t n = bytes_find(b, '\n');

		if (n == b.n)
			break;
		lines++;
		b = bytes_from(b, n + 1);
	}
	return lines;
}

/* Only here: searches need none, and BODYSTRUCTURE has them for texts and messages. */
static void note_lines(struct bytes message, struct mime_part *part)
{
	if (part->is_message || bytes_equal_nocase_str(part->type, "text"))
		part->body_lines = count_lines(bytes_sub(message, part->body_off, part->body_len));
	for (struct mime_part *c = part->children; c != NULL; c = c->next)
		note_lines(message, c);
}

/* IS_WHOLE: HEADER is no longer than what is looked at. EXTENSION gets nothing unless the fields are kept. */
static void write_kept(struct buffer *to, struct bytes header, bool is_whole, struct buffer *extension)
{
	struct buffer fields = { 0 };
	int64_t sent, day;

	if (is_whole)
		mime_kept_write(header, &fields, extension);
	if (is_whole && fields.n <= KEPT_MAX) {
		if (!mime_date(mime_field(header, "Date"), &sent, &day))
			sent = INT64_MIN;
		buffer_add_u64le(to, (uint64_t)sent);
		buffer_add_bytes32(to, buffer_bytes(&fields));
	} else {
		buffer_add_u64le(to, (uint64_t)INT64_MIN);
		buffer_add_u32le(to, NOT_KEPT);
		buffer_clear(extension);
	}
	buffer_fini(&fields);
}

static void add_extension(struct buffer *blob, struct bytes extension)
{
	if (extension.n == 0)
		return;
	buffer_add_u8(blob, EXTENSION_TAG);
	buffer_add_bytes32(blob, extension);
}

static void add_mark(struct buffer *blob)
{
	buffer_add(blob, MARK);
	buffer_add_u8(blob, MIME_GENERATION);
}

/* 0: it has no mark. */
static unsigned generation_of(struct bytes blob)
{
	return blob.n >= MARK_SIZE && bytes_starts(bytes_from(blob, blob.n - MARK_SIZE), MARK) ? blob.p[blob.n - 1] : 0;
}

void mime_blob_write(struct buffer *to, struct bytes message, const struct mime_limits *limits)
{
	struct arena a = { 0 };
	struct buffer text = { 0 }, extension = { 0 };
	struct mime_part *root = mime_parse(message, limits, &a);
	size_t count_at;
	uint32_t count = 0;

	note_lines(message, root);
	buffer_add_u32le(to, VERSION);
	mime_write_envelope(&text, bytes_sub(message, root->header_off,
	                                     root->header_len < limits->header ? root->header_len : limits->header));
	buffer_add_bytes32(to, buffer_bytes(&text));
	buffer_clear(&text);
	mime_write_structure(&text, message, root, false);
	buffer_add_bytes32(to, buffer_bytes(&text));
	buffer_clear(&text);
	mime_write_structure(&text, message, root, true);
	buffer_add_bytes32(to, buffer_bytes(&text));
	count_at = to->n;
	buffer_add_u32le(to, 0);
	write_part(to, root, NO_PARENT, &count);
	buffer_set_u32le(to, count_at, count);
	write_kept(to, bytes_sub(message, root->header_off, root->header_len), root->header_len <= limits->header,
	           &extension);
	buffer_clear(&text);
	mime_preview_of(message, root, &text);
	buffer_add_bytes32(to, buffer_bytes(&text));
	add_extension(to, buffer_bytes(&extension));
	add_mark(to);
	buffer_fini(&extension);
	buffer_fini(&text);
	arena_fini(&a);
}

/* Text I of three; the cursor then stands behind the last. */
static bool read_texts(struct bytes blob, struct bytes texts[3], struct cursor *c)
{
	uint32_t version;

	*c = cursor_of(blob);
	return cursor_u32le(c, &version) && version == VERSION && cursor_bytes32(c, UINT32_MAX, &texts[0]) &&
	       cursor_bytes32(c, UINT32_MAX, &texts[1]) && cursor_bytes32(c, UINT32_MAX, &texts[2]);
}

static struct bytes blob_text(struct bytes blob, size_t i)
{
	struct bytes texts[3];
	struct cursor c;

	return read_texts(blob, texts, &c) ? texts[i] : BYTES_NONE;
}

struct bytes mime_blob_envelope(struct bytes blob)
{
	return blob_text(blob, 0);
}

struct bytes mime_blob_body(struct bytes blob)
{
	return blob_text(blob, 1);
}

struct bytes mime_blob_bodystructure(struct bytes blob)
{
	return blob_text(blob, 2);
}

static bool read_row(struct cursor *c, struct row *r)
{
	return cursor_u32le(c, &r->parent) && cursor_u32le(c, &r->number) && cursor_u8(c, &r->flags) &&
	       cursor_varint(c, &r->header_off) && cursor_varint(c, &r->header_len) && cursor_varint(c, &r->body_off) &&
	       cursor_varint(c, &r->body_len);
}

/* Searches and lists pass over the rows of a great many messages. */
static bool skip_row(struct cursor *c)
{
	const uint8_t *p = c->p;

	if (cursor_left(c) < 4 + 4 + 1)
		return false;
	p += 4 + 4 + 1;
	for (unsigned varints = 4; varints > 0; varints--) {
		while (p < c->end && *p >= 0x80)
			p++;
		if (p == c->end)
			return false;
		p++;
	}
	c->p = p;
	return true;
}

/* Stand behind the parts. */
static bool skip_parts(struct bytes blob, struct cursor *c)
{
	struct bytes texts[3];
	uint32_t rows;

	/* What is wanted stands behind all else, and each length is in another line of the cache: have them all come at
	 * once. */
	for (size_t i = 0; i < blob.n && i < PREFETCH_MAX; i += CACHE_LINE)
		__builtin_prefetch(blob.p + i);
	if (!read_texts(blob, texts, c) || !cursor_u32le(c, &rows))
		return false;
	for (uint32_t i = 0; i < rows; i++) {
		if (!skip_row(c))
			return false;
	}
	return true;
}

bool mime_blob_header(struct bytes blob, struct bytes *header_r, int64_t *sent_r)
{
	struct cursor c;
	uint64_t sent;

	if (!skip_parts(blob, &c) || !cursor_u64le(&c, &sent) || !cursor_bytes32(&c, KEPT_MAX, header_r))
		return false;
	*sent_r = (int64_t)sent;
	return true;
}

/* The preview; the cursor then stands behind it. */
static bool read_preview(struct bytes blob, struct cursor *c, struct bytes *text_r)
{
	uint64_t sent;
	uint32_t n;
	struct bytes header;

	return skip_parts(blob, c) && cursor_u64le(c, &sent) && cursor_u32le(c, &n) &&
	       (n == NOT_KEPT || cursor_bytes(c, n, &header)) && cursor_bytes32(c, PREVIEW_MAX, text_r);
}

bool mime_blob_preview(struct bytes blob, struct bytes *text_r)
{
	struct cursor c;

	return read_preview(blob, &c, text_r);
}

/* C is behind the preview. It is then at the extension, at the mark, or at the end. */
static void skip_ids(struct cursor *c)
{
	struct bytes id;

	if (cursor_peek(c) == MIME_ID_SIZE)
		(void)cursor_bytes32(c, MIME_ID_SIZE, &id);
	if (cursor_peek(c) == CYRUS_IDS_SIZE)
		(void)cursor_bytes32(c, CYRUS_IDS_SIZE, &id);
}

/* BLOB without its extension and its mark. */
static struct bytes through_ids(struct bytes blob)
{
	struct bytes preview;
	struct cursor c;

	if (!read_preview(blob, &c, &preview))
		return blob;
	skip_ids(&c);
	return bytes_sub(blob, 0, blob.n - cursor_left(&c));
}

/* Insert FIELD behind the ids that BLOB has, and free it. */
static void insert_behind_ids(struct buffer *blob, struct buffer *field)
{
	const size_t at = through_ids(buffer_bytes(blob)).n;

	buffer_add(field, bytes_from(buffer_bytes(blob), at));
	blob->n = at;
	buffer_add(blob, buffer_bytes(field));
	buffer_fini(field);
}

bool mime_blob_kept(struct bytes blob, struct mime_kept *k_r)
{
	struct bytes preview, extension;
	struct cursor c;
	uint64_t sent;

	*k_r = (struct mime_kept){ 0 };
	if (!skip_parts(blob, &c) || !cursor_u64le(&c, &sent) || !cursor_bytes32(&c, KEPT_MAX, &k_r->basic))
		return false;
	if (!cursor_bytes32(&c, PREVIEW_MAX, &preview))
		return true;
	skip_ids(&c);
	if (cursor_take(&c, EXTENSION_TAG) && cursor_bytes32(&c, UINT32_MAX, &extension))
		k_r->extension = extension;
	return true;
}

bool mime_blob_lacks_extension(struct bytes blob)
{
	struct bytes preview;
	struct mime_kept k;

	if (!mime_blob_kept(blob, &k) || k.extension.n > 0)
		return false;
	return mime_blob_preview(blob, &preview); /* the extension follows it */
}

bool mime_blob_extend(struct buffer *blob, struct bytes header)
{
	struct buffer basic = { 0 }, extension = { 0 }, field = { 0 };
	struct mime_kept k;
	bool fits;

	(void)mime_blob_kept(buffer_bytes(blob), &k);
	mime_kept_write(header, &basic, &extension);
	/* The extension has positions in the basic lines, which an older parser may have chosen differently. */
	fits = extension.n > 0 && bytes_equal(k.basic, buffer_bytes(&basic));
	if (fits) {
		add_extension(&field, buffer_bytes(&extension));
		insert_behind_ids(blob, &field);
	}
	buffer_fini(&basic);
	buffer_fini(&extension);
	return fits;
}

void mime_blob_add_id(struct buffer *blob, const uint8_t *id)
{
	struct buffer field = { 0 };

	buffer_add_bytes32(&field, bytes_make(id, MIME_ID_SIZE));
	insert_behind_ids(blob, &field);
}

const uint8_t *mime_blob_id(struct bytes blob)
{
	struct cursor c;
	struct bytes preview, id;

	return read_preview(blob, &c, &preview) && cursor_bytes32(&c, MIME_ID_SIZE, &id) && id.n == MIME_ID_SIZE ? id.p
	                                                                                                         : NULL;
}

void mime_blob_add_cyrus_ids(struct buffer *blob, const struct cyrus_ids *ids)
{
	struct buffer field = { 0 };

	buffer_add_u32le(&field, CYRUS_IDS_SIZE);
	buffer_add(&field, bytes_make(ids->email, sizeof(ids->email)));
	buffer_add_u64le(&field, ids->thread);
	insert_behind_ids(blob, &field);
}

bool mime_blob_cyrus_ids(struct bytes blob, struct cyrus_ids *ids_r)
{
	const uint8_t *own = mime_blob_id(blob);
	struct bytes email;
	struct cursor c;
	uint32_t size;

	if (own == NULL)
		return false;
	c = cursor_of(bytes_from(blob, (size_t)(own - blob.p) + MIME_ID_SIZE));
	if (!cursor_u32le(&c, &size) || size != CYRUS_IDS_SIZE || !cursor_bytes(&c, sizeof(ids_r->email), &email))
		return false;
	memcpy(ids_r->email, email.p, email.n);
	return cursor_u64le(&c, &ids_r->thread);
}

bool mime_blob_is_old(struct bytes blob)
{
	return generation_of(blob) < MIME_GENERATION;
}

bool mime_blob_renew(struct buffer *to, struct bytes old, struct bytes message, const struct mime_limits *limits)
{
	const uint8_t *id = mime_blob_id(old);
	struct cyrus_ids ids;

	buffer_clear(to);
	mime_blob_write(to, message, limits);
	if (id != NULL)
		mime_blob_add_id(to, id);
	if (mime_blob_cyrus_ids(old, &ids))
		mime_blob_add_cyrus_ids(to, &ids);
	/* An extension alone is not worth a RENEW entry, because summaries get it anyway. */
	return !bytes_equal(through_ids(buffer_bytes(to)), through_ids(old));
}

/* Parts stand parents first: from row AT, find the child NUMBER of it. */
static bool find_child(struct cursor *c, uint32_t *at, uint32_t count, uint32_t parent, uint32_t number, struct row *r)
{
	while (*at < count) {
		if (!read_row(c, r))
			return false;
		(*at)++;
		if (r->parent == parent && r->number == number)
			return true;
	}
	return false;
}

bool mime_blob_section(struct bytes blob, const uint32_t *parts, size_t count, enum mime_section what, uint64_t *off_r,
                       uint64_t *len_r)
{
	struct bytes texts[3];
	struct cursor c;
	uint32_t rows, at = 0;
	struct row r, child;

	if (!read_texts(blob, texts, &c) || !cursor_u32le(&c, &rows) || rows == 0 || !read_row(&c, &r))
		return false;
	at = 1;
	for (size_t i = 0; i < count; i++) {
		uint32_t parent = at - 1;

		/* A message's only part that is no multipart is its part 1, and is the message's own row. */
		if (i > 0 && (r.flags & IS_MESSAGE) != 0) {
			if (!find_child(&c, &at, rows, parent, 1, &r))
				return false;
			parent = at - 1;
		}
		if ((r.flags & IS_MULTIPART) == 0) {
			if (parts[i] != 1 || (i > 0 && r.parent != NO_PARENT && what != MIME_ALL && what != MIME_MIME &&
			                      (r.flags & IS_MESSAGE) == 0))
				return false;
			if (i + 1 < count && (r.flags & IS_MESSAGE) == 0)
				return false;
			continue;
		}
		if (!find_child(&c, &at, rows, parent, parts[i], &r))
			return false;
	}
	if (count > 0 && (what == MIME_HEADER || what == MIME_TEXT)) {
		if ((r.flags & IS_MESSAGE) == 0 || !find_child(&c, &at, rows, at - 1, 1, &child))
			return false;
		r = child;
	}
	switch (what) {
	case MIME_ALL:
		*off_r = count == 0 ? r.header_off : r.body_off;
		*len_r = count == 0 ? r.header_len + r.body_len : r.body_len;
		return true;
	case MIME_HEADER:
	case MIME_MIME:
		*off_r = r.header_off;
		*len_r = r.header_len;
		return true;
	case MIME_TEXT:
		*off_r = r.body_off;
		*len_r = r.body_len;
		return true;
	}
	return false;
}
