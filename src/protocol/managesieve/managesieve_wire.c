/* managesieve_wire.c - "{3}" and "{3+}" are the same, since nobody waits before a literal; a line may end with LF. */
#include "managesieve_wire.h"

#include "utf8.h"

#define QUOTED_MAX 1024

/* HEAD is "{3+}" and a line end. */
static bool literal_size(struct bytes head, uint64_t *size_r)
{
	head = bytes_trim(head);
	if (!bytes_starts(head, BYTES_LIT("{")) || !bytes_ends(head, BYTES_LIT("}")))
		return false;
	return bytes_to_u64(bytes_sub(head, 1, head.n - (bytes_ends(head, BYTES_LIT("+}")) ? 3 : 2)), UINT32_MAX,
	                    size_r);
}

enum managesieve_framed managesieve_frame(struct bytes in, uint64_t *size_r)
{
	size_t room = MANAGESIEVE_LINE_MAX;

	for (*size_r = 0; *size_r < in.n;) {
		struct bytes line = bytes_sub(in, (size_t)*size_r, room);
		size_t end = bytes_find(line, '\n');
		uint64_t literal;

		if (end == line.n)
			return end == room ? MANAGESIEVE_TOO_LONG : MANAGESIEVE_PARTIAL;
		line.n = end + 1;
		room -= line.n;
		*size_r += line.n;
		if (!literal_size(bytes_from(line, bytes_rfind(line, '{')), &literal))
			return MANAGESIEVE_COMPLETE;
		*size_r += literal;
	}
	return MANAGESIEVE_PARTIAL;
}

bool managesieve_take_string(struct cursor *c, struct arena *a, struct bytes *string_r)
{
	size_t left = bytes_find(cursor_rest(c), '\n'), n = 0;
	struct bytes head;
	uint64_t size;
	uint8_t *text, byte;

	if (!cursor_take(c, '"'))
		return cursor_bytes(c, left + 1, &head) && literal_size(head, &size) &&
		       cursor_bytes(c, (size_t)size, string_r);
	text = arena_alloc(a, left);
	while (!cursor_take(c, '"')) {
		bool is_escaped = cursor_take(c, '\\');

		if (!cursor_u8(c, &byte) || byte == '\0' || byte == '\r' || byte == '\n' ||
		    (is_escaped && byte != '"' && byte != '\\'))
			return false;
		text[n++] = byte;
	}
	*string_r = bytes_make(text, n);
	return true;
}

struct bytes managesieve_take_word(struct cursor *c)
{
	struct bytes word = { c->p, 0 };

	for (; !cursor_at_end(c) && (ascii_is_alnum(*c->p) || *c->p == '/' || *c->p == '-'); c->p++)
		word.n++;
	return word;
}

bool managesieve_read_string(struct bytes line, struct arena *a, struct bytes *string_r)
{
	struct cursor c = cursor_of(line);

	return managesieve_take_string(&c, a, string_r) && bytes_trim(cursor_rest(&c)).n == 0;
}

void managesieve_write_literal(struct buffer *to, struct bytes string)
{
	buffer_addf(to, "{%zu}\r\n", string.n);
	buffer_add(to, string);
}

static bool can_be_quoted(struct bytes string)
{
	size_t size = string.n, n;

	for (; string.n > 0; string = bytes_from(string, n)) {
		n = utf8_valid(string);
		if (n == 0 || string.p[0] < ' ')
			return false;
		size += string.p[0] == '"' || string.p[0] == '\\';
	}
	return size <= QUOTED_MAX;
}

void managesieve_write_string(struct buffer *to, struct bytes string)
{
	if (!can_be_quoted(string)) {
		managesieve_write_literal(to, string);
		return;
	}
	buffer_add_quoted(to, string);
}

void managesieve_write_response(struct buffer *to, const char *status, struct bytes text)
{
	struct buffer valid = { 0 };
	bool is_plain = true;

	while (text.n > 0) {
		size_t n = utf8_valid(text);

		/* Clients that search the line instead of parsing it stumble over these. */
		is_plain = is_plain && text.p[0] != '"' && text.p[0] != '\\' && text.p[0] != '{';
		buffer_add(&valid, n > 0 ? bytes_sub(text, 0, n) : BYTES_LIT("?"));
		text = bytes_from(text, n > 0 ? n : 1);
	}
	buffer_addf(to, "%s ", status);
	if (is_plain)
		managesieve_write_string(to, buffer_bytes(&valid));
	else
		managesieve_write_literal(to, buffer_bytes(&valid));
	buffer_add_str(to, "\r\n");
	buffer_fini(&valid);
}

struct managesieve_response managesieve_read_response(struct bytes line)
{
	struct managesieve_response r = { .status = MANAGESIEVE_DATA };
	struct cursor c = cursor_of(line);
	struct bytes word = managesieve_take_word(&c);

	if (bytes_equal_nocase_str(word, "OK"))
		r.status = MANAGESIEVE_OK;
	else if (bytes_equal_nocase_str(word, "NO"))
		r.status = MANAGESIEVE_NO;
	else if (bytes_equal_nocase_str(word, "BYE"))
		r.status = MANAGESIEVE_BYE;
	if (cursor_take_nocase(&c, BYTES_LIT(" (")))
		r.code = managesieve_take_word(&c);
	return r;
}
