/* mime_loose.h - searching as people type: without regard to accents and punctuation. Pure.
 *
 * A text is *simplified* after it is folded. Each character is replaced without regard to its neighbours, so a text
 * that contains a string still does when both are simplified. One index of simplified texts therefore serves exact and
 * loose searches. */
#ifndef ROOST_MIME_LOOSE_H
#define ROOST_MIME_LOOSE_H

#include "mime.h"

/* Append FOLDED without accents, and with ASCII for all punctuation and for letters such as the Danish o. */
void mime_simplify(struct bytes folded, struct buffer *to);
/* Whether the byte C of a simplified text only separates words. Symbols, as in "C++" or "R&D", do not. */
bool mime_separates_words(uint8_t c);
/* Append SIMPLIFIED with one space between its words, and nothing around them. */
void mime_add_words(struct bytes simplified, struct buffer *to);

/* Append the key for what a user has TYPED, in UTF-8. Punctuation stays within an address, in a suffix such as ".org",
 * and if there is nothing else. */
void mime_loose_key(struct bytes typed, struct buffer *to);
/* Whether TYPED has more than punctuation. */
bool mime_has_words(struct bytes typed);

/* Whether FOLDED contains such a KEY. */
bool mime_loose_contains(struct bytes folded, struct bytes key);
/* Like mime_header_contains() and mime_text_contains(), for such a KEY. */
bool mime_loose_header(struct bytes header, struct bytes name, struct bytes key);
bool mime_loose_text(struct bytes message, const struct mime_limits *limits, struct bytes key, bool with_headers);

#endif
