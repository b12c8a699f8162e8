/* list_pattern.h - matching mailbox names against LIST's patterns (RFC 3501 section 6.3.8). Pure. */
#ifndef ROOST_IMAP_LIST_PATTERN_H
#define ROOST_IMAP_LIST_PATTERN_H

#include "bytes.h"

/* Longest pattern that is looked at; a longer one matches nothing. */
#define LIST_PATTERN_MAX 1024
/* The same for a name. No mailbox or entry has such a name. */
#define LIST_NAME_MAX 1023

/* Which beginnings of a name match: bit N is for its first N bytes. */
struct list_matches {
	uint64_t bits[LIST_NAME_MAX / 64 + 1];
};

/* Match the external NAME and all its beginnings against the patterns that consist of HEAD and one of the COUNT TAILS.
 * '*' is any bytes, '%' any but SEP. INBOX matches in any case. Each byte of HEAD and TAILS costs one step for every 64
 * bytes of NAME. */
void list_match_all(struct bytes head, const struct bytes *tails, size_t count, struct bytes name, char sep,
                    struct list_matches *m_r);
/* Whether the first N bytes of the name match. */
bool list_matches_has(const struct list_matches *m, size_t n);
/* Find a parent of NAME that matches, the one of *n_r bytes. Call with *n_r 0 first, then again for the next deeper
 * one. */
bool list_matches_parent(const struct list_matches *m, struct bytes name, char sep, size_t *n_r);

/* Whether all of NAME matches one PATTERN. */
bool list_match(struct bytes pattern, struct bytes name, char sep);

#endif
