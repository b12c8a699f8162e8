/* mime_line_ends.c - only a message that has a bare LF or a byte order mark is parsed, to find its binary parts. */
#include "mime_line_ends.h"

#include <string.h>

#include "text_scan.h"

struct crlf_copy {
	struct bytes message;
	size_t at; /* MESSAGE is copied up to here */
	uint8_t *to;
};

size_t mime_count_bare_lf(struct bytes text)
{
	size_t count = 0;

	for (size_t at = text_scan_bare_lf(text); at < text.n; at += 1 + text_scan_bare_lf(bytes_from(text, at + 1)))
		count++;
	return count;
}

static void copy_lines(struct crlf_copy *c, size_t end)
{
	for (; c->at < end; c->at++) {
		if (c->message.p[c->at] == '\n' && (c->at == 0 || c->message.p[c->at - 1] != '\r'))
			*c->to++ = '\r';
		*c->to++ = c->message.p[c->at];
	}
}

/* Copy up to the end of the last binary content within PART. */
static void copy_binary_parts(struct crlf_copy *c, const struct mime_part *part)
{
	for (const struct mime_part *child = part->children; child != NULL; child = child->next)
		copy_binary_parts(c, child);
	if (part->children != NULL || !bytes_equal_nocase_str(part->encoding, "binary") || part->body_off < c->at)
		return;
	copy_lines(c, part->body_off);
	memcpy(c->to, c->message.p + c->at, part->body_len);
	c->to += part->body_len;
	c->at += part->body_len;
}

struct bytes mime_without_bom(struct bytes message)
{
	const struct bytes bom = BYTES_LIT("\xef\xbb\xbf");

	while (message.n > bom.n && bytes_starts(message, bom))
		message = bytes_from(message, bom.n);
	return message;
}

struct bytes mime_with_crlf(struct bytes message, const struct mime_limits *limits, struct arena *a)
{
	const size_t count = mime_count_bare_lf(message);
	struct crlf_copy c = { .message = mime_without_bom(message) };
	struct arena parts = { 0 };
	uint8_t *start;

	if (count == 0 && c.message.n == message.n)
		return message;
	c.to = start = arena_alloc(a, message.n + count);
	copy_binary_parts(&c, mime_parse(c.message, limits, &parts));
	copy_lines(&c, c.message.n);
	arena_fini(&parts);
	return bytes_make(start, (size_t)(c.to - start));
}
