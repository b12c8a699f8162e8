/* mime_sort_keys.c - encodes and decodes sort keys. Texts are stored before they are folded, so that they do not depend
 * on the version of Unicode. */
#include "mime_sort_keys.h"

#include "cursor.h"
#include "mime_raw.h"

static void write_sort_text(struct buffer *to, struct bytes text)
{
	buffer_add_varint(to, text.p == NULL ? 0 : text.n + 1);
	buffer_add(to, text);
}

/* RFC 5957 needs the host only if there is no name. */
static void write_sort_address(struct buffer *to, const struct envelope_address *a)
{
	struct buffer name = { 0 };

	mime_fold_words(a->name, &name);
	write_sort_text(to, a->name);
	write_sort_text(to, a->mailbox);
	write_sort_text(to, name.n > 0 ? BYTES_NONE : a->host);
	buffer_fini(&name);
}

void mime_sort_keys_write(struct buffer *to, struct bytes structure)
{
	struct arena a = { 0 };
	struct envelope e;
	struct bytes kept;
	int64_t sent, day;

	(void)envelope_read(mime_blob_envelope(structure), ENVELOPE_CC, &a, &e);
	if (!mime_blob_header(structure, &kept, &sent) && !mime_date(e.date, &sent, &day))
		sent = INT64_MIN;
	buffer_add_u64le(to, (uint64_t)sent);
	write_sort_text(to, mime_raw_by_structure(e.subject, structure, &a));
	write_sort_address(to, &e.from);
	write_sort_address(to, &e.to);
	write_sort_text(to, e.cc.mailbox);
	arena_fini(&a);
}

static bool read_sort_text(struct cursor *c, struct bytes *text_r)
{
	uint64_t size;

	*text_r = BYTES_NONE;
	return cursor_varint(c, &size) && (size == 0 || cursor_bytes(c, size - 1, text_r));
}

static bool read_sort_address(struct cursor *c, struct envelope_address *a_r)
{
	return read_sort_text(c, &a_r->name) && read_sort_text(c, &a_r->mailbox) && read_sort_text(c, &a_r->host);
}

bool mime_sort_keys_read(struct bytes keys, int64_t *sent_r, struct envelope *e_r)
{
	struct cursor c = cursor_of(keys);
	struct envelope e = { 0 };
	uint64_t sent;

	if (!cursor_u64le(&c, &sent) || !read_sort_text(&c, &e.subject) || !read_sort_address(&c, &e.from) ||
	    !read_sort_address(&c, &e.to) || !read_sort_text(&c, &e.cc.mailbox))
		return false;
	*sent_r = (int64_t)sent;
	*e_r = e;
	return true;
}
