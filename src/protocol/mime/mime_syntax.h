/* mime_syntax.h - the pieces of a message, one by one: tokens, parameters, addresses, charsets, texts. Pure. */
#ifndef ROOST_MIME_SYNTAX_H
#define ROOST_MIME_SYNTAX_H

#include "cursor.h"
#include "mime.h"

/* mime_header.c: take a line off TEXT. It is returned without its end, which is in *END_R unless that is NULL. */
struct bytes mime_take_line(struct bytes *text, struct bytes *end_r);
/* As mime_next_field(), for those called NAME. */
bool mime_next_named(struct bytes *header, struct bytes name, struct bytes *body_r);
/* C stands at "(": what is within the brackets. */
struct bytes mime_take_comment(struct cursor *c);
/* Skip blanks, line folds and comments. */
void mime_skip_cfws(struct cursor *c);
/* A token (RFC 2045 section 5.1); empty: none. */
struct bytes mime_take_token(struct cursor *c);
/* A quoted string without its quotes and escapes (in the arena if it had any); false: none here. */
bool mime_take_quoted(struct cursor *c, struct arena *a, struct bytes *s_r);
/* FIELD's body with folds taken out, trimmed, in the arena. */
struct bytes mime_unfold(struct bytes body, struct arena *a);

/* mime_params.c: ";name=value" pairs up to the end. */
void mime_take_params(struct cursor *c, struct arena *a, struct mime_params *p_r);
/* The value of NAME; decoded into A, as UTF-8, if it has the form of RFC 2231. p NULL: there is none. */
struct bytes mime_param(const struct mime_params *p, const char *name, struct arena *a);

/* mime_address.c: as in ENVELOPE, a group begins with one whose host is p NULL, and ends with one whose mailbox is. */
struct mime_address {
	struct bytes name, route, mailbox, host; /* lent during the call */
};
typedef void mime_address_fn(struct buffer *to, const struct mime_address *address);
void mime_each_address(struct bytes body, mime_address_fn *fn, struct buffer *to);

/* charset.c: append IN as UTF-8. Without a LABEL that is known it is UTF-8 where it can be, else windows-1252.
 * False: LABEL is unknown or IN is malformed, so some of the result is a guess. */
bool charset_to_utf8(struct bytes label, struct bytes in, struct buffer *to);
bool charset_is_known(struct bytes label);
bool charset_keeps_ascii(struct bytes label);
/* Append a character; 0x80 to 0x9f are those of windows-1252. */
void charset_add_character(struct buffer *to, uint32_t c);

/* mime_decode.c: RFC 2047 words decoded to UTF-8. */
void charset_decode_header(struct bytes body, struct buffer *to);
/* MARK and two hexadecimal digits are a byte; if it IS_WORD "_" is a blank. */
void mime_decode_escapes(struct bytes in, uint8_t mark, bool is_word, struct buffer *to);
/* The name in the body of a Content-Transfer-Encoding field. */
struct bytes mime_encoding_of(struct bytes body);
/* Append IN decoded. False, and nothing: ENCODING is neither base64 nor quoted-printable. */
bool mime_decode_transfer(struct bytes encoding, struct bytes in, struct buffer *to);

/* mime_readable.c: the text in the first MOST bytes of PART's body. HTML keeps its markup. */
struct mime_readable {
	struct bytes text; /* UTF-8; in MEMORY, or in the message */
	bool is_ascii;     /* false: it may not be */
	struct buffer memory;
};
void mime_readable_init(struct mime_readable *r, struct bytes message, const struct mime_part *part, size_t most);
void mime_readable_fini(struct mime_readable *r);

/* mime_preview.c: as mime_preview(), of a message that is parsed. */
void mime_preview_of(struct bytes message, const struct mime_part *root, struct buffer *to);

/* mime_html.c: append the next piece of the text, which may be empty. False: there is no more. */
struct html_reader {
	struct bytes rest; /* UTF-8, borrowed */
	size_t quotes;     /* how many quotations the last piece is within */
};
bool mime_html_read(struct html_reader *r, struct buffer *to);

/* mime_date.c: as mime_date(), with the sender's zone in minutes east of UTC. */
bool mime_date_and_zone(struct bytes body, int64_t *seconds_r, int64_t *local_days_r, int *zone_r);

#endif
