/* mime_snippet.c - keys are found in a folded copy of the text, and their places are mapped back to the original. */
#include "mime_snippet.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "mime_loose.h"
#include "mime_private.h"

#define SNIPPET_LEAD_BYTES 40 /* before the first match; escaped, they must leave room for its beginning */
#define SNIPPET_MAX_SUBJECT_BYTES 16384
#define MARK_START "<mark>"
#define MARK_END "</mark>"

struct snippet_keys {
	const struct bytes *at;
	size_t count;
};

static size_t snippet_character_end(struct bytes text, size_t at)
{
	do
		at++;
	while (at < text.n && (text.p[at] & 0xc0) == 0x80);
	return at;
}

/* The words of a text, in the form of the keys. */
struct folded_text {
	struct bytes original;
	struct buffer folded;
	struct buffer origins; /* a uint32_t for each folded byte: the offset of its character */
};

static void add_with_origin(struct folded_text *t, uint8_t c, uint32_t origin)
{
	const bool separates = mime_separates_words(c);

	if (separates && t->folded.n > 0 && t->folded.p[t->folded.n - 1] == ' ')
		return;
	buffer_add_u8(&t->folded, separates ? ' ' : ascii_lower(c));
	memcpy(buffer_reserve(&t->origins, sizeof(origin)), &origin, sizeof(origin));
	t->origins.n += sizeof(origin);
}

static void fold_with_origins(struct folded_text *t)
{
	struct buffer folded = { 0 }, simplified = { 0 };

	for (size_t at = 0, end; at < t->original.n; at = end) {
		end = snippet_character_end(t->original, at);
		if (t->original.p[at] < 0x80) {
			add_with_origin(t, t->original.p[at], (uint32_t)at);
			continue;
		}
		buffer_clear(&folded);
		buffer_clear(&simplified);
		charset_fold(bytes_sub(t->original, at, end - at), &folded);
		mime_simplify(buffer_bytes(&folded), &simplified);
		for (size_t i = 0; i < simplified.n; i++)
			add_with_origin(t, simplified.p[i], (uint32_t)at);
	}
	buffer_fini(&folded);
	buffer_fini(&simplified);
}

/* Single words are found in ASCII without moving any byte, so such a text needs no origins. */
static void fold_snippet_text(struct folded_text *t, struct snippet_keys keys)
{
	bool needs_origins = !bytes_is_ascii(t->original);

	for (size_t i = 0; i < keys.count; i++)
		needs_origins = needs_origins || bytes_find(keys.at[i], ' ') < keys.at[i].n;
	if (needs_origins) {
		fold_with_origins(t);
	} else {
		buffer_add(&t->folded, t->original);
		bytes_lower(t->folded.p, buffer_bytes(&t->folded));
	}
}

static size_t snippet_origin(const struct folded_text *t, size_t at)
{
	const uint32_t *origins = (const void *)t->origins.p;

	return at == t->folded.n ? t->original.n : origins != NULL ? origins[at] : at;
}

/* The first match of KEY that begins from FROM on and before END; or END. */
static size_t find_snippet_key(const struct folded_text *t, struct bytes key, size_t from, size_t end)
{
	struct bytes range;
	size_t found;

	if (key.n == 0 || from >= end)
		return end;
	range = bytes_sub(buffer_bytes(&t->folded), from, end - from + key.n - 1);
	found = bytes_search(range, key);
	return found < range.n ? from + found : end;
}

/* Set IS_MARKED for each byte of the matches in TEXT that begin within REACH bytes of the first. Returns where that is,
 * or text.n. */
static size_t mark_matches(struct bytes text, struct snippet_keys keys, size_t reach, uint8_t *is_marked)
{
	struct folded_text t = { .original = text };
	size_t first, end;

	fold_snippet_text(&t, keys);
	first = t.folded.n;
	for (size_t i = 0; i < keys.count; i++)
		first = find_snippet_key(&t, keys.at[i], 0, first);
	for (end = first; end < t.folded.n && snippet_origin(&t, end) - snippet_origin(&t, first) < reach; end++)
		continue;
	for (const struct bytes *key = keys.at; key < keys.at + keys.count; key++) {
		for (size_t at = first; (at = find_snippet_key(&t, *key, at, end)) < end; at += key->n) {
			const size_t from = snippet_origin(&t, at);

			memset(is_marked + from, 1,
			       snippet_character_end(text, snippet_origin(&t, at + key->n - 1)) - from);
		}
	}
	first = snippet_origin(&t, first);
	buffer_fini(&t.folded);
	buffer_fini(&t.origins);
	return first;
}

/* The beginning of a word shortly before MATCH, or else MATCH. */
static size_t snippet_start(struct bytes text, size_t match)
{
	size_t at;

	if (match <= SNIPPET_LEAD_BYTES)
		return 0;
	for (at = match - SNIPPET_LEAD_BYTES; at < match && text.p[at - 1] != ' '; at++)
		continue;
	return at;
}

static struct bytes as_html(struct bytes character)
{
	switch (character.p[0]) {
	case '&':
		return BYTES_LIT("&amp;");
	case '<':
		return BYTES_LIT("&lt;");
	case '>':
		return BYTES_LIT("&gt;");
	default:
		return character.p[0] < ' ' || character.p[0] == 0x7f ? BYTES_LIT(" ") : character;
	}
}

static void write_marked(struct bytes text, const uint8_t *is_marked, size_t max, struct buffer *to)
{
	const size_t start = to->n;
	bool is_open = false;

	for (size_t at = 0, end; at < text.n; at = end) {
		const bool wants_open = is_marked[at] != 0;
		const char *tag = wants_open == is_open ? "" : wants_open ? MARK_START : MARK_END;
		struct bytes html;

		end = snippet_character_end(text, at);
		html = as_html(bytes_sub(text, at, end - at));
		if (to->n - start + strlen(tag) + html.n + (wants_open ? strlen(MARK_END) : 0) > max)
			break;
		buffer_add_str(to, tag);
		buffer_add(to, html);
		is_open = wants_open;
	}
	if (is_open)
		buffer_add_str(to, MARK_END);
}

/* SHOWN is squeezed, and then released. With a MAX of SIZE_MAX, all of it is written. */
static bool write_snippet(struct buffer *shown, struct snippet_keys keys, size_t max, struct buffer *to)
{
	struct bytes text;
	uint8_t *is_marked;
	size_t first;

	mime_squeeze(shown, 0);
	text = bytes_trim(buffer_bytes(shown));
	is_marked = must_calloc(text.n + 1, 1);
	first = mark_matches(text, keys, max, is_marked);
	if (first < text.n) {
		const size_t start = max == SIZE_MAX ? 0 : snippet_start(text, first);

		write_marked(bytes_from(text, start), is_marked + start, max, to);
	}
	free(is_marked);
	buffer_fini(shown);
	return first < text.n;
}

bool mime_subject_snippet(struct bytes header, const struct bytes *keys, size_t count, struct buffer *to)
{
	const struct bytes raw = bytes_sub(mime_field(header, "Subject"), 0, SNIPPET_MAX_SUBJECT_BYTES);
	struct buffer shown = { 0 };
	struct arena a = { 0 };

	charset_decode_header(mime_unfold(raw, &a), &shown);
	arena_fini(&a);
	return write_snippet(&shown, (struct snippet_keys){ keys, count }, SIZE_MAX, to);
}

static bool write_part_snippet(struct bytes message, const struct mime_part *part, struct snippet_keys keys, size_t max,
                               struct buffer *to)
{
	struct buffer shown = { 0 };
	struct mime_readable r;

	for (const struct mime_part *child = part->children; child != NULL; child = child->next) {
		if (write_part_snippet(message, child, keys, max, to))
			return true;
	}
	if (part->children != NULL || !bytes_equal_nocase_str(part->type, "text"))
		return false;
	mime_readable_init(&r, message, part, SIZE_MAX);
	if (bytes_equal_nocase_str(part->subtype, "html")) {
		struct html_reader html = { .rest = r.text };

		while (mime_html_read(&html, &shown))
			continue;
	} else {
		buffer_add(&shown, r.text);
	}
	mime_readable_fini(&r);
	return write_snippet(&shown, keys, max, to);
}

bool mime_body_snippet(struct bytes message, const struct mime_limits *limits, const struct bytes *keys, size_t count,
                       size_t max, struct buffer *to)
{
	struct arena a = { 0 };
	const bool has_match = write_part_snippet(message, mime_parse(message, limits, &a),
	                                          (struct snippet_keys){ keys, count }, max, to);

	arena_fini(&a);
	return has_match;
}
