/* mime_header.c - header fields and the small parts of their syntax. */
#include <string.h>

#include "mime_private.h"

struct bytes mime_header_of(struct bytes message)
{
	size_t at = 0;

	while (at < message.n) {
		size_t n = bytes_find(bytes_from(message, at), '\n');
		struct bytes line = bytes_sub(message, at, n);

		if (at + n >= message.n)
			return message; /* no blank line: all of it is header */
		at += n + 1;
		if (line.n == 0 || (line.n == 1 && line.p[0] == '\r'))
			return bytes_sub(message, 0, at);
	}
	return message;
}

/* Of the first field of HEADER: it goes on as long as lines begin with a blank. */
static size_t field_size(struct bytes header)
{
	size_t end = 0;

	do {
		const uint8_t *lf = memchr(header.p + end, '\n', header.n - end);

		end = lf == NULL ? header.n : (size_t)(lf - header.p) + 1;
	} while (end < header.n && (header.p[end] == ' ' || header.p[end] == '\t'));
	return end;
}

bool mime_next_field(struct bytes *header, struct bytes *name_r, struct bytes *body_r)
{
	while (header->n > 0) {
		struct bytes field = { header->p, field_size(*header) };
		size_t colon;

		*header = bytes_from(*header, field.n);
		while (field.n > 0 && (field.p[field.n - 1] == '\n' || field.p[field.n - 1] == '\r'))
			field.n--;
		colon = bytes_find(field, ':');
		if (field.n == 0 || colon == field.n)
			continue;
		*name_r = bytes_trim(bytes_sub(field, 0, colon));
		*body_r = bytes_from(field, colon + 1);
		return true;
	}
	return false;
}

bool mime_next_named(struct bytes *header, struct bytes name, struct bytes *body_r)
{
	struct bytes field;

	while (header->n > 0) {
		/* Most are passed over by their first letter. */
		if (name.n > 0 && header->p[0] > ' ' && (header->p[0] | 0x20) != (name.p[0] | 0x20))
			*header = bytes_from(*header, field_size(*header));
		else if (mime_next_field(header, &field, body_r) && bytes_equal_nocase(field, name))
			return true;
	}
	return false;
}

struct bytes mime_field(struct bytes header, const char *name)
{
	struct bytes body;

	return mime_next_named(&header, bytes_of(name), &body) ? body : BYTES_NONE;
}

bool mime_is_listed(struct bytes name, const struct bytes *names, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (name.n == names[i].n && bytes_equal_nocase(name, names[i]))
			return true;
	}
	return false;
}

void mime_header_fields(struct buffer *to, struct bytes header, const struct bytes *names, size_t count, bool is_not)
{
	struct bytes rest = header, name, body;

	while (rest.n > 0) {
		struct bytes before = rest, one;

		if (!mime_next_field(&rest, &name, &body))
			break;
		one = bytes_sub(before, 0, before.n - rest.n);
		/* A malformed line that was skipped stands in front: begin at the field itself. */
		one = bytes_make(name.p, (size_t)(one.p + one.n - name.p));
		if (mime_is_listed(name, names, count) != is_not) {
			buffer_add(to, one);
			if (one.p[one.n - 1] != '\n')
				buffer_add_str(to, "\r\n");
		}
	}
	buffer_add_str(to, "\r\n");
}

struct bytes mime_unfold(struct bytes body, struct arena *a)
{
	uint8_t *to = arena_alloc(a, body.n);
	size_t n = 0;

	for (size_t i = 0; i < body.n; i++) {
		if (body.p[i] != '\r' && body.p[i] != '\n')
			to[n++] = body.p[i];
	}
	return bytes_trim(bytes_make(to, n));
}

struct bytes mime_take_comment(struct cursor *c)
{
	const uint8_t *start = ++c->p;
	size_t depth = 1;

	while (!cursor_at_end(c)) {
		uint8_t o = *c->p++;

		if (o == '(')
			depth++;
		else if (o == '\\' && !cursor_at_end(c))
			c->p++;
		else if (o == ')' && --depth == 0)
			return bytes_make(start, (size_t)(c->p - 1 - start));
	}
	return bytes_make(start, (size_t)(c->p - start));
}

void mime_skip_cfws(struct cursor *c)
{
	while (!cursor_at_end(c)) {
		if (*c->p == '(')
			(void)mime_take_comment(c);
		else if (mime_is_space(*c->p))
			c->p++;
		else
			return;
	}
}

struct bytes mime_take_token(struct cursor *c)
{
	const uint8_t *start = c->p;

	while (!cursor_at_end(c) && *c->p > ' ' && *c->p != 0x7f && strchr("()<>@,;:\\\"/[]?=", *c->p) == NULL)
		c->p++;
	return bytes_make(start, (size_t)(c->p - start));
}

bool mime_take_quoted(struct cursor *c, struct arena *a, struct bytes *s_r)
{
	const uint8_t *end;
	uint8_t *to;
	size_t n = 0;

	if (!cursor_take(c, '"'))
		return false;
	/* No more memory than the string has bytes: a header may hold a great many of them. */
	for (end = c->p; end < c->end && *end != '"'; end++)
		end += *end == '\\' && end + 1 < c->end;
	to = arena_alloc(a, (size_t)(end - c->p));
	while (!cursor_at_end(c)) {
		uint8_t o = *c->p++;

		if (o == '"')
			break;
		if (o == '\\' && !cursor_at_end(c))
			o = *c->p++;
		if (o != '\r' && o != '\n')
			to[n++] = o;
	}
	*s_r = bytes_make(to, n);
	return true;
}

struct bytes mime_take_line(struct bytes *text, struct bytes *end_r)
{
	size_t n = bytes_find(*text, '\n');
	struct bytes line = bytes_sub(*text, 0, n - (n > 0 && text->p[n - 1] == '\r'));

	if (end_r != NULL)
		*end_r = bytes_sub(*text, line.n, n + 1 - line.n);
	*text = bytes_from(*text, n + 1);
	return line;
}
