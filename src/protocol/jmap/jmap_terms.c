/* jmap_terms.c - a quotation mark without its partner is a part of a word. */
#include "jmap_terms.h"

#include "mime_loose.h"

/* Take a phrase off TEXT, which begins with its quotation mark. False: it has no end. */
static bool take_search_phrase(struct bytes *text, struct buffer *to)
{
	for (size_t i = 1; i < text->n; i++) {
		if (text->p[i] == text->p[0]) {
			*text = bytes_from(*text, i + 1);
			return true;
		}
		if (text->p[i] == '\\' && i + 1 < text->n && bytes_find(BYTES_LIT("'\"\\"), text->p[i + 1]) < 3)
			i++;
		buffer_add_u8(to, text->p[i]);
	}
	return false;
}

/* Take the next phrase or word off TEXT, which is trimmed and not empty. */
static struct bytes take_search_term(struct bytes *text, struct arena *a)
{
	struct buffer phrase = { 0 };
	struct bytes term = { text->p, 0 };

	if ((text->p[0] == '"' || text->p[0] == '\'') && take_search_phrase(text, &phrase)) {
		term = arena_copy(a, bytes_trim(buffer_bytes(&phrase)));
	} else {
		while (term.n < text->n && bytes_trim(bytes_sub(*text, term.n, 1)).n > 0)
			term.n++;
		*text = bytes_from(*text, term.n);
	}
	buffer_fini(&phrase);
	return term;
}

bool jmap_next_term(struct bytes *text, bool needs_words, struct arena *a, struct bytes *term_r)
{
	while ((*text = bytes_trim(*text)).n > 0) {
		*term_r = take_search_term(text, a);
		if (needs_words ? mime_has_words(*term_r) : term_r->n > 0)
			return true;
	}
	return false;
}
