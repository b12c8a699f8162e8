/* mime_parse.c - the tree of parts, in one pass over the message: header fields, then the body's lines for the
 * boundaries of all multiparts that are open. */
#include <string.h>

#include "mime_private.h"
#include "text_scan.h"

struct parser {
	struct bytes message;
	const struct mime_limits *limits;
	struct arena *a;
	size_t parts;
};

static void content_type(struct parser *ps, struct mime_part *part, struct bytes body)
{
	struct cursor c = cursor_of(body);
	struct bytes type, subtype;

	mime_skip_cfws(&c);
	type = mime_take_token(&c);
	mime_skip_cfws(&c);
	if (type.n == 0 || !cursor_take(&c, '/'))
		return;
	mime_skip_cfws(&c);
	subtype = mime_take_token(&c);
	if (subtype.n == 0)
		return;
	part->type = type;
	part->subtype = subtype;
	mime_take_params(&c, ps->a, &part->params);
}

static void disposition(struct parser *ps, struct mime_part *part, struct bytes body)
{
	struct cursor c = cursor_of(body);

	mime_skip_cfws(&c);
	part->disposition = mime_take_token(&c);
	if (part->disposition.n == 0)
		part->disposition = BYTES_NONE;
	else
		mime_take_params(&c, ps->a, &part->disposition_params);
}

static void set_once(struct parser *ps, struct bytes *field, struct bytes body)
{
	if (field->p == NULL)
		*field = mime_unfold(body, ps->a);
}

/* Of several fields of one name the first counts. */
static void read_header(struct parser *ps, struct mime_part *part)
{
	struct bytes header = bytes_sub(ps->message, part->header_off, part->header_len);
	struct bytes name, body;

	header = bytes_sub(header, 0, ps->limits->header);
	while (mime_next_field(&header, &name, &body)) {
		if (name.n < 10 || !bytes_starts_nocase(name, BYTES_LIT("Content-")))
			continue;
		if (part->type.p == NULL && bytes_equal_nocase_str(name, "Content-Type"))
			content_type(ps, part, body);
		else if (part->disposition.p == NULL && bytes_equal_nocase_str(name, "Content-Disposition"))
			disposition(ps, part, body);
		else if (part->encoding.p == NULL && bytes_equal_nocase_str(name, "Content-Transfer-Encoding"))
			part->encoding = mime_encoding_of(body);
		else if (bytes_equal_nocase_str(name, "Content-Id"))
			set_once(ps, &part->id, body);
		else if (bytes_equal_nocase_str(name, "Content-Description"))
			set_once(ps, &part->description, body);
		else if (bytes_equal_nocase_str(name, "Content-Md5"))
			set_once(ps, &part->md5, body);
		else if (bytes_equal_nocase_str(name, "Content-Language"))
			set_once(ps, &part->language, body);
		else if (bytes_equal_nocase_str(name, "Content-Location"))
			set_once(ps, &part->location, body);
	}
}

/* Whether LINE delimits BOUNDARY: "--boundary", for the last "--boundary--" (RFC 2046 section 5.1.1). */
static bool is_delimiter(struct bytes line, struct bytes boundary, bool *is_last_r)
{
	struct bytes rest;

	if (line.n < boundary.n + 2 || line.p[0] != '-' || line.p[1] != '-' ||
	    memcmp(line.p + 2, boundary.p, boundary.n) != 0)
		return false;
	rest = bytes_from(line, boundary.n + 2);
	*is_last_r = rest.n >= 2 && rest.p[0] == '-' && rest.p[1] == '-';
	return bytes_trim(*is_last_r ? bytes_from(rest, 2) : rest).n == 0;
}

static void parse_part(struct parser *ps, struct mime_part *part, size_t off, size_t end, size_t depth, bool in_digest);

static struct mime_part *new_part(struct parser *ps, struct mime_part *parent, unsigned number)
{
	struct mime_part *part = arena_zalloc(ps->a, sizeof(*part));

	part->parent = parent;
	part->number = number;
	ps->parts++;
	return part;
}

/* Where a delimiter's line begins and ends. */
struct delimiter {
	size_t off, end;
	bool is_last;
};

/* The first from AT on; where there is none, an empty last one at END. */
static struct delimiter find_delimiter(const struct parser *ps, struct bytes boundary, size_t at, size_t end)
{
	while (at < end) {
		struct bytes rest = bytes_sub(ps->message, at, end - at);
		size_t n = bytes_find(rest, '\n');
		struct delimiter d = { at, at + n + (n < rest.n), false };

		if (rest.p[0] == '-' && is_delimiter(bytes_sub(rest, 0, n), boundary, &d.is_last))
			return d;
		at += n + text_scan_lf_before(bytes_from(rest, n), '-') + 1;
	}
	return (struct delimiter){ end, end, true };
}

/* Where the part ends that begins at START: the line end before a delimiter belongs to that. */
static size_t end_before(const struct parser *ps, size_t start, struct delimiter d)
{
	size_t stop = d.off;

	if (d.off < d.end && stop > start && ps->message.p[stop - 1] == '\n')
		stop--;
	if (d.off < d.end && stop > start && ps->message.p[stop - 1] == '\r')
		stop--;
	return stop;
}

static struct bytes boundary_of(struct parser *ps, const struct mime_part *part, size_t depth)
{
	if (depth >= ps->limits->depth || !bytes_equal_nocase_str(part->type, "multipart"))
		return BYTES_NONE;
	return mime_param(&part->params, "boundary", ps->a);
}

/* Cut the body at its delimiters, up to END at most; returns where the last one ends. A multipart within sees only its
 * own piece, so an outer delimiter ends it. But one with the same boundary has all up to the first closing delimiter.
 */
static size_t parse_multipart(struct parser *ps, struct mime_part *part, struct bytes boundary, size_t end,
                              size_t depth)
{
	struct delimiter d = find_delimiter(ps, boundary, part->body_off, end);
	bool is_digest = bytes_equal_nocase_str(part->subtype, "digest");
	struct mime_part **last = &part->children;

	for (unsigned number = 1; !d.is_last && ps->parts < ps->limits->parts; number++) {
		struct mime_part *child = *last = new_part(ps, part, number);
		size_t start = d.end;

		last = &child->next;
		d = find_delimiter(ps, boundary, start, end);
		parse_part(ps, child, start, end_before(ps, start, d), depth + 1, is_digest);
		if (!d.is_last && bytes_equal(boundary_of(ps, child, depth + 1), boundary)) {
			d = find_delimiter(ps, boundary, parse_multipart(ps, child, boundary, end, depth + 1), end);
			child->body_len = end_before(ps, child->body_off, d) - child->body_off;
		}
	}
	part->is_multipart = part->children != NULL;
	return d.end;
}

static void parse_part(struct parser *ps, struct mime_part *part, size_t off, size_t end, size_t depth, bool in_digest)
{
	struct bytes header = mime_header_of(bytes_sub(ps->message, off, end - off));
	struct bytes boundary;

	part->header_off = off;
	part->header_len = header.n;
	part->body_off = off + header.n;
	part->body_len = end - part->body_off;
	read_header(ps, part);
	if (part->type.p == NULL) {
		part->type = in_digest ? BYTES_LIT("message") : BYTES_LIT("text");
		part->subtype = in_digest ? BYTES_LIT("rfc822") : BYTES_LIT("plain");
	}
	boundary = boundary_of(ps, part, depth);
	if (boundary.n > 0) {
		(void)parse_multipart(ps, part, boundary, end, depth);
	} else if (bytes_equal_nocase_str(part->type, "message") &&
	           (bytes_equal_nocase_str(part->subtype, "rfc822") ||
	            bytes_equal_nocase_str(part->subtype, "global")) &&
	           depth < ps->limits->depth && ps->parts < ps->limits->parts) {
		part->is_message = true;
		part->children = new_part(ps, part, 1);
		parse_part(ps, part->children, part->body_off, end, depth + 1, false);
	}
}

/* A multipart in which no part was found is plain text: so it can be read and searched. */
static void retype_empty_multiparts(struct mime_part *part)
{
	if (!part->is_multipart && bytes_equal_nocase_str(part->type, "multipart")) {
		part->type = BYTES_LIT("text");
		part->subtype = BYTES_LIT("plain");
	}
	for (struct mime_part *c = part->children; c != NULL; c = c->next)
		retype_empty_multiparts(c);
}

struct mime_part *mime_parse(struct bytes message, const struct mime_limits *limits, struct arena *a)
{
	struct parser ps = { message, limits, a, 0 };
	struct mime_part *root = new_part(&ps, NULL, 0);

	parse_part(&ps, root, 0, message.n, 0, false);
	retype_empty_multiparts(root);
	return root;
}
