/* mime_snippet.h - the places where a search has found its keys, as HTML. Pure.
 *
 * A snippet is one line of UTF-8 in which "&", "<" and ">" are escaped, and each match is within <mark> and </mark>.
 * The KEYS are made by mime_add_words(), and match as they do in a loose search. */
#ifndef ROOST_MIME_SNIPPET_H
#define ROOST_MIME_SNIPPET_H

#include "mime.h"

/* Append the complete Subject field of HEADER. False, and nothing is appended: no key matches. */
bool mime_subject_snippet(struct bytes header, const struct bytes *keys, size_t count, struct buffer *to);
/* The same for at most MAX bytes around the first match in the first text part of MESSAGE that has one. */
bool mime_body_snippet(struct bytes message, const struct mime_limits *limits, const struct bytes *keys, size_t count,
                       size_t max, struct buffer *to);

#endif
