/* mime_forms.c - decodes the text and the addresses of header fields. Unlike searching, it decodes only the encoded
 * words that are well formed and stand alone. */
#include "mime_forms.h"

#include <stdlib.h>
#include <string.h>

#include <utf8proc.h>

#include "arena_grow.h"
#include "chars.h"
#include "mime.h"
#include "mime_syntax.h"
#include "utf8.h"

#define MAX_COMBINING_MARKS 30 /* in a row, as in Unicode's Stream-Safe Text Format */

/* ---- the Text form ---- */

/* Whether all of WORD is an encoded word with a known charset. */
static bool is_encoded_word(struct bytes word)
{
	struct bytes label, rest;

	if (!bytes_starts(word, BYTES_LIT("=?")) || !bytes_ends(word, BYTES_LIT("?=")))
		return false;
	rest = bytes_from(bytes_sub(word, 0, word.n - 2), 2);
	label = bytes_cut(&rest, '?');
	if (rest.n < 2 || (ascii_lower(rest.p[0]) != 'q' && ascii_lower(rest.p[0]) != 'b') || rest.p[1] != '?')
		return false;
	rest = bytes_from(rest, 2);
	return bytes_find(rest, '?') == rest.n && charset_is_known(bytes_sub(label, 0, bytes_find(label, '*')));
}

/* The offset of the first byte from AT on that is white space, or with IS_SPACE false that is not. */
static size_t find_space(struct bytes text, size_t at, bool is_space)
{
	while (at < text.n && (text.p[at] == ' ' || text.p[at] == '\t') != is_space)
		at++;
	return at;
}

/* The end of the encoded words that begin at AT; AT if there are none. */
static size_t skip_encoded_words(struct bytes text, size_t at)
{
	for (;;) {
		const size_t start = find_space(text, at, false), end = find_space(text, start, true);

		if (!is_encoded_word(bytes_sub(text, start, end - start)))
			return at;
		at = end;
	}
}

/* Append the decoded WORDS without control characters. */
static void add_encoded_words(struct buffer *to, struct bytes words)
{
	size_t n = to->n;

	charset_decode_header(words, to);
	for (size_t i = n; i < to->n; i++) {
		if (to->p[i] == 0xc2 && i + 1 < to->n && to->p[i + 1] < 0xa0)
			i++;
		else if (to->p[i] >= ' ' && to->p[i] != 0x7f)
			to->p[n++] = to->p[i];
	}
	to->n = n;
}

static void add_unfolded_text(struct buffer *to, struct bytes text)
{
	size_t plain = 0;

	for (size_t at = 0; at < text.n; at = find_space(text, find_space(text, at, true), false)) {
		const size_t end = text.p[at] == '=' ? skip_encoded_words(text, at) : at;

		if (end == at)
			continue;
		(void)charset_to_utf8(BYTES_NONE, bytes_sub(text, plain, at - plain), to);
		add_encoded_words(to, bytes_sub(text, at, end - at));
		plain = at = end;
	}
	(void)charset_to_utf8(BYTES_NONE, bytes_from(text, plain), to);
}

static bool has_too_many_marks(struct bytes text)
{
	size_t marks = 0;

	for (size_t n; marks <= MAX_COMBINING_MARKS && text.n > 0 && (n = utf8_valid(text)) > 0;
	     text = bytes_from(text, n)) {
		const utf8proc_category_t kind = n > 1 ? utf8proc_category((utf8proc_int32_t)utf8_value(text, n))
		                                       : UTF8PROC_CATEGORY_CN;

		marks = kind == UTF8PROC_CATEGORY_MN || kind == UTF8PROC_CATEGORY_MC ? marks + 1 : 0;
	}
	return marks > MAX_COMBINING_MARKS;
}

/* Convert TEXT from the offset FROM on to NFC. utf8proc sorts a run of combining marks in quadratic time, so a text
 * with a long run stays as it is. */
static void compose_characters(struct buffer *text, size_t from)
{
	const struct bytes given = bytes_from(buffer_bytes(text), from);
	utf8proc_uint8_t *composed = NULL;
	utf8proc_ssize_t n;

	if (bytes_is_ascii(given) || has_too_many_marks(given))
		return;
	n = utf8proc_map(given.p, (utf8proc_ssize_t)given.n, &composed, UTF8PROC_STABLE | UTF8PROC_COMPOSE);
	if (n >= 0) {
		text->n = from;
		buffer_add(text, bytes_make(composed, (size_t)n));
	}
	free(composed);
}

void email_decode_text(struct bytes body, struct buffer *to)
{
	const size_t start = to->n;
	struct buffer unfolded = { 0 };
	uint8_t *out = buffer_reserve(&unfolded, body.n);

	for (size_t i = 0; i < body.n; i++) {
		const uint8_t c = body.p[i];

		if (c != '\r' && c != '\n' && c != '\0' && (c != ' ' || unfolded.n > 0))
			out[unfolded.n++] = c;
	}
	add_unfolded_text(to, buffer_bytes(&unfolded));
	compose_characters(to, start);
	buffer_fini(&unfolded);
}

/* ---- addresses ---- */

/* The state of a mime_address_fn. */
struct address_collector {
	struct buffer text; /* first, since the function gets a pointer to it */
	struct arena *arena;
	struct email_address *at;
	size_t count, cap;
};

static bool needs_quotes(struct bytes local)
{
	for (size_t i = 0; i < local.n; i++) {
		if (local.p[i] <= ' ' || strchr("()<>@,;:\\\"[]", local.p[i]) != NULL)
			return true;
	}
	return false;
}

static void add_local_part(struct buffer *to, struct bytes local)
{
	if (needs_quotes(local))
		buffer_add_quoted(to, local);
	else
		buffer_add(to, local);
}

struct email_address email_decode_address(const struct mime_address *a, struct buffer *scratch)
{
	size_t n;

	buffer_clear(scratch);
	email_decode_text(a->name, scratch);
	n = scratch->n;
	if (a->host.n > 0) {
		add_local_part(scratch, a->mailbox);
		buffer_add_u8(scratch, '@');
	}
	buffer_add(scratch, a->host.n > 0 ? a->host : a->mailbox);
	return (struct email_address){ bytes_trim(bytes_sub(buffer_bytes(scratch), 0, n)),
		                       bytes_from(buffer_bytes(scratch), n) };
}

static void collect_address(struct buffer *walk, const struct mime_address *a)
{
	struct address_collector *w = (struct address_collector *)walk;
	struct email_address address;

	if (a->host.p == NULL)
		return;
	address = email_decode_address(a, &w->text);
	w->at = arena_grow(w->arena, w->at, w->count, &w->cap, sizeof(*w->at));
	w->at[w->count++] = (struct email_address){ arena_copy(w->arena, address.name),
		                                    arena_copy(w->arena, address.email) };
}

struct email_address *email_addresses(struct bytes body, struct arena *a, size_t *count_r)
{
	struct address_collector w = { .arena = a };

	mime_each_address(body, collect_address, &w.text);
	buffer_fini(&w.text);
	*count_r = w.count;
	return w.at;
}

bool email_shows_only(struct bytes body, const struct email_address *addresses, size_t count, struct arena *a)
{
	struct cursor c = cursor_of(body);
	struct bytes quoted;
	size_t next = 0;

	for (mime_skip_cfws(&c); !cursor_at_end(&c); mime_skip_cfws(&c)) {
		const size_t offset = (size_t)(c.p - body.p);
		struct bytes address;
		size_t at;

		if (mime_take_quoted(&c, a, &quoted) || *c.p++ != '@')
			continue;
		if (next == count)
			return false;
		address = addresses[next++].email;
		at = bytes_rfind(address, '@');
		if (at > offset || !bytes_starts(bytes_from(body, offset - at), address))
			return false;
	}
	return next == count;
}
