/* mime_private.h - shared by the files of mime/. */
#ifndef ROOST_MIME_PRIVATE_H
#define ROOST_MIME_PRIVATE_H

#include "mime_syntax.h"

static inline bool mime_is_space(uint8_t c)
{
	return c <= ' ' && (c == ' ' || c == '\t' || c == '\r' || c == '\n');
}

/* A string of an answer: NIL if p is NULL, quoted, or a literal. */
void mime_write_nstring(struct buffer *to, struct bytes s);

/* mime_header.c: whether a field's NAME is one of NAMES. */
bool mime_is_listed(struct bytes name, const struct bytes *names, size_t count);

/* charset_labels.c */
struct charset {
	enum charset_kind {
		CHARSET_UTF8,
		CHARSET_WINDOWS_1252,
		CHARSET_BIG5,
		CHARSET_ABOVE_ASCII, /* up to here a text without a byte above 127 is ASCII */
		CHARSET_JIS,
		CHARSET_UTF16,
		CHARSET_OTHER, /* iconv may know it */
	} kind;
	struct bytes iconv_name; /* fixed, or part of the label */
};
struct charset charset_of(struct bytes label);

/* charset_fold.c: decomposed and case-folded, marks kept, without what is invisible, as soft hyphens are. */
void charset_fold(struct bytes utf8, struct buffer *to);
bool charset_is_invisible(int32_t c);

struct mime_sought {
	struct bytes key;  /* folded */
	struct bytes word; /* its longest: a text without it need not be squeezed */
};
struct mime_sought mime_sought_of(struct bytes key);
/* Whether TEXT, as a mime_text_fn gets it, has the bytes of KEY. */
bool mime_has_string(struct bytes text, struct bytes key, unsigned what);
/* mime_header_contains() with a TEST whose argument is a struct mime_sought. */
bool mime_search_header(struct bytes header, struct bytes name, struct bytes key, mime_text_fn *test);

#endif
