/* mime_encode.h - the encodings of a new message (RFC 2045, 2047, 2231 and 5322). Text is UTF-8. Pure. */
#ifndef ROOST_PROTOCOL_MIME_ENCODE_H
#define ROOST_PROTOCOL_MIME_ENCODE_H

#include "buffer.h"

#define MIME_LINE_WANTED 76
#define MIME_LINE_LIMIT 998 /* RFC 5322 section 2.1.1 */

/* At most MAX bytes of TEXT, without a part of a character. */
struct bytes mime_cut(struct bytes text, size_t max);
/* Whether a line of TEXT is over MIME_LINE_LIMIT. */
bool mime_has_long_line(struct bytes text);

/* Append MARK, and C in two hexadecimal digits. */
void mime_encode_escape(struct buffer *to, uint8_t mark, uint8_t c);
/* Append TEXT with LINE_END for each of its line ends, and without other control characters than tabs. */
void mime_encode_without_controls(struct buffer *to, struct bytes text, const char *line_end);
/* Append TEXT as encoded words, with a space before each, and LINE_END between them. */
void mime_encode_words(struct buffer *to, struct bytes text, const char *line_end);
/* Append the trimmed TEXT, which begins at COLUMN. Lines are broken before spaces, and none has only spaces. */
void mime_encode_folded(struct buffer *to, struct bytes text, size_t column);
/* Append "; " and a parameter in the form of RFC 2231, in several sections if it is long. */
void mime_encode_parameter(struct buffer *to, struct bytes name, struct bytes value);
/* Append one LINE in quoted-printable. Neither has a line end at its end. */
void mime_encode_quoted_printable(struct buffer *to, struct bytes line);
/* Append CONTENT in lines of base64, each with its line end. */
void mime_encode_base64(struct buffer *to, struct bytes content);
/* Append a date-time (RFC 5322 section 3.3). ZONE is in minutes east of UTC. */
void mime_encode_date(struct buffer *to, int64_t seconds, int zone);

#endif
