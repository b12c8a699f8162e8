/* jmap_terms.h - the words and quoted phrases of a text in a filter (RFC 8621 section 4.4.1). Pure. */
#ifndef ROOST_JMAP_TERMS_H
#define ROOST_JMAP_TERMS_H

#include "arena.h"

/* Take the next one off *TEXT. It is not empty, and is in A or borrowed from the text. With NEEDS_WORDS, those that
 * have only punctuation are skipped. False: none is left. */
bool jmap_next_term(struct bytes *text, bool needs_words, struct arena *a, struct bytes *term_r);

#endif
