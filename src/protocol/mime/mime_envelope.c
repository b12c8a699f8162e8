/* mime_envelope.c - ten fields, four of them strings, six of them lists of addresses. */
#include "mime_envelope.h"

#include "arena_grow.h"
#include "cursor.h"
#include "mime.h"

#define MAX_STRUCTURE_DEPTH 1001 /* of the parser, at the highest `mime_max_depth` */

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

/* ---- BODYSTRUCTURE ---- */

/* A string, and the space after it if there is one. */
static bool read_item(struct cursor *c, struct arena *a, struct bytes *s_r)
{
	if (!read_nstring(c, a, s_r))
		return false;
	(void)cursor_take(c, ' ');
	return true;
}

/* Skip COUNT strings, numbers or lists, or fewer if the enclosing list ends. */
static bool skip_items(struct cursor *c, struct arena *a, size_t count)
{
	struct bytes ignored;
	size_t depth = 0;

	while (count > 0 && (depth > 0 || cursor_peek(c) != ')')) {
		if (cursor_take(c, '(')) {
			depth++;
		} else if (cursor_take(c, ')')) {
			depth--;
		} else if (!cursor_at_end(c) && ascii_is_digit(*c->p)) {
			while (!cursor_at_end(c) && ascii_is_digit(*c->p))
				c->p++;
		} else if (!read_nstring(c, a, &ignored)) {
			return false;
		}
		(void)cursor_take(c, ' ');
		count -= depth == 0;
	}
	return true;
}

static bool end_items(struct cursor *c, struct arena *a)
{
	if (!skip_items(c, a, SIZE_MAX) || !cursor_take(c, ')'))
		return false;
	(void)cursor_take(c, ' ');
	return true;
}

static bool read_stored_params(struct cursor *c, struct arena *a, struct mime_params *p)
{
	size_t count = 0, cap = 0;

	if (!cursor_take(c, '('))
		return skip_items(c, a, 1);
	while (cursor_peek(c) != ')') {
		p->at = arena_grow(a, p->at, count, &cap, sizeof(*p->at));
		if (!read_item(c, a, &p->at[count++]))
			return false;
	}
	p->count = count / 2;
	return end_items(c, a);
}

/* The fields before the disposition. */
static bool read_single_part(struct cursor *c, struct arena *a, struct mime_part *part)
{
	if (!read_item(c, a, &part->type) || !read_item(c, a, &part->subtype) ||
	    !read_stored_params(c, a, &part->params) || !read_item(c, a, &part->id) || !skip_items(c, a, 3))
		return false;
	part->is_message = cursor_peek(c) == '(';
	/* The envelope and the structure of a message, the number of lines of that or of a text, and the MD5. */
	return skip_items(c, a, part->is_message ? 4 : bytes_equal_nocase_str(part->type, "text") ? 2 : 1);
}

static struct mime_part *read_stored_part(struct cursor *c, struct arena *a, struct mime_part *parent, size_t depth)
{
	struct mime_part *part = arena_zalloc(a, sizeof(*part)), **last = &part->children;
	bool ok = depth <= MAX_STRUCTURE_DEPTH && cursor_take(c, '(');

	part->parent = parent;
	for (unsigned number = 1; ok && cursor_peek(c) == '('; number++) {
		*last = read_stored_part(c, a, part, depth + 1);
		if (*last == NULL)
			return NULL;
		(*last)->number = number;
		last = &(*last)->next;
	}
	part->is_multipart = part->children != NULL;
	if (part->is_multipart) {
		part->type = BYTES_LIT("multipart");
		ok = read_item(c, a, &part->subtype) && read_stored_params(c, a, &part->params);
	} else {
		ok = ok && read_single_part(c, a, part);
	}
	if (ok && cursor_take(c, '('))
		ok = read_item(c, a, &part->disposition) && read_stored_params(c, a, &part->disposition_params) &&
		     end_items(c, a);
	return ok && end_items(c, a) ? part : NULL;
}

struct mime_part *bodystructure_read(struct bytes text, struct arena *a)
{
	struct cursor c = cursor_of(text);

	return read_stored_part(&c, a, NULL, 0);
}
