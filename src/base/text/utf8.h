/* utf8.h - characters of UTF-8 (RFC 3629). Pure. */
#ifndef ROOST_BASE_UTF8_H
#define ROOST_BASE_UTF8_H

#include "buffer.h"
#include "bytes.h"

/* Bytes of the valid character at the start of TEXT, which is not empty; 0: there is none. */
size_t utf8_valid(struct bytes text);
/* The number of bytes before the first invalid or incomplete character. TEXT may be empty. */
size_t utf8_valid_prefix(struct bytes text);
/* Whether TEXT is valid, and has no ASCII control characters. */
bool utf8_is_printable(struct bytes text);
/* Bytes of the character at the start of TEXT, which is not empty, as its first byte tells: 1 to 4, and no more than
 * there are. What goes on a character counts as one. */
size_t utf8_length(struct bytes text);
/* The number of the character in the N bytes at the start of TEXT. */
uint32_t utf8_value(struct bytes text, size_t n);
/* Whether the character C is a control character of ASCII or Latin-1. */
bool utf8_is_control(uint32_t c);
/* The same, or C breaks a line or changes the direction of the text after it. */
bool utf8_disturbs_line(uint32_t c);
/* Append one byte of Latin-1. */
void utf8_add_latin1(struct buffer *to, uint8_t c);

#endif
