/* chars.h - tests and converts the characters in a name or a field, independent of the locale. An empty text has no
 * forbidden character, so callers check the length themselves. Pure. */
#ifndef ROOST_BASE_CHARS_H
#define ROOST_BASE_CHARS_H

#include "arena.h"

/* Returns the length of the longest prefix of TEXT that consists of ASCII letters, digits and SYMBOLS. */
size_t chars_span_alnum_or(struct bytes text, const char *symbols);
bool chars_are_alnum_or(struct bytes text, const char *symbols);
/* Returns whether every byte of TEXT is between '!' and '~', and is not in EXCEPTIONS. */
bool chars_are_visible_except(struct bytes text, const char *exceptions);
/* Returns whether TEXT contains an ASCII control character, which includes TAB and DEL. */
bool chars_have_control(struct bytes text);
/* The same without DEL. */
bool chars_have_c0_control(struct bytes text);
/* Returns a copy in A whose ASCII letters are in lower case. A NUL follows it. */
struct bytes chars_lower(struct arena *a, struct bytes text);

#endif
