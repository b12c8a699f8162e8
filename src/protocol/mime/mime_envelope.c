/* mime_envelope.c - ten fields, four of them strings, six of them lists of addresses. */
#include "mime_envelope.h"

#include "cursor.h"

/* After the opening quote. */
static bool read_quoted(struct cursor *c, struct arena *a, struct bytes *s_r)
{
	const struct bytes rest = cursor_rest(c);
	size_t end = 0, escapes = 0, n = 0;
	uint8_t *plain;

	for (; end < rest.n && rest.p[end] != '"'; end++) {
		if (rest.p[end] == '\\') {
			escapes++;
			end++;
		}
	}
	if (end >= rest.n)
		return false;
	c->p += end + 1;
	*s_r = bytes_make(rest.p, end);
	if (escapes == 0)
		return true;
	plain = arena_alloc(a, end - escapes);
	for (size_t i = 0; i < end; i++) {
		i += rest.p[i] == '\\';
		plain[n++] = rest.p[i];
	}
	*s_r = bytes_make(plain, n);
	return true;
}

/* The three forms of mime_write_nstring(). */
static bool read_nstring(struct cursor *c, struct arena *a, struct bytes *s_r)
{
	struct bytes digits;
	uint64_t n;

	*s_r = BYTES_NONE;
	if (cursor_take(c, '"'))
		return read_quoted(c, a, s_r);
	if (!cursor_take(c, '{'))
		return cursor_take_nocase(c, BYTES_LIT("NIL"));
	return cursor_bytes(c, bytes_find(cursor_rest(c), '}'), &digits) && bytes_to_u64(digits, SIZE_MAX, &n) &&
	       cursor_take_nocase(c, BYTES_LIT("}\r\n")) && cursor_bytes(c, (size_t)n, s_r);
}

/* NIL, or "((name route mailbox host)(...))": the first is kept. */
static bool parse_addresses(struct cursor *c, struct arena *a, struct envelope_address *first_r)
{
	bool is_first = true;

	if (cursor_take_nocase(c, BYTES_LIT("NIL")))
		return true;
	if (!cursor_take(c, '('))
		return false;
	while (cursor_take(c, '(')) {
		struct envelope_address one;
		struct bytes route;

		if (!read_nstring(c, a, &one.name) || !cursor_take(c, ' ') || !read_nstring(c, a, &route) ||
		    !cursor_take(c, ' ') || !read_nstring(c, a, &one.mailbox) || !cursor_take(c, ' ') ||
		    !read_nstring(c, a, &one.host) || !cursor_take(c, ')'))
			return false;
		if (is_first)
			*first_r = one;
		is_first = false;
		(void)cursor_take(c, ' ');
	}
	return cursor_take(c, ')');
}

bool envelope_read(struct bytes text, enum envelope_field up_to, struct arena *a, struct envelope *e)
{
	struct cursor c = cursor_of(text);
	struct envelope_address ignored;

	*e = (struct envelope){ 0 };
	if (!cursor_take(&c, '(') || !read_nstring(&c, a, &e->date))
		return false;
	if (up_to == ENVELOPE_DATE)
		return true;
	if (!cursor_take(&c, ' ') || !read_nstring(&c, a, &e->subject))
		return false;
	if (up_to == ENVELOPE_SUBJECT)
		return true;
	if (!cursor_take(&c, ' ') || !parse_addresses(&c, a, &e->from))
		return false;
	if (up_to == ENVELOPE_FROM)
		return true;
	return cursor_take(&c, ' ') && parse_addresses(&c, a, &ignored) && cursor_take(&c, ' ') &&
	       parse_addresses(&c, a, &ignored) && cursor_take(&c, ' ') && parse_addresses(&c, a, &e->to) &&
	       cursor_take(&c, ' ') && parse_addresses(&c, a, &e->cc) && cursor_take(&c, ' ') &&
	       parse_addresses(&c, a, &ignored) && cursor_take(&c, ' ') && read_nstring(&c, a, &e->in_reply_to) &&
	       cursor_take(&c, ' ') && read_nstring(&c, a, &e->message_id);
}
