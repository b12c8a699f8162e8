/* trigram_index.h - finds the few places of a text at which a word may occur, so that a search for many words reads the
 * text only once. The case of ASCII letters is ignored. */
#ifndef ROOST_SIEVE_TRIGRAM_INDEX_H
#define ROOST_SIEVE_TRIGRAM_INDEX_H

#include "bytes.h"

#define TRIGRAM_BLOCK 1024 /* bytes of text, for which the index has half as many */

struct trigram_index;

/* The bytes that the index of TEXT takes. */
size_t trigram_index_size(struct bytes text);
/* TEXT must outlive the result, which the caller passes to free(). */
struct trigram_index *trigram_index_new(struct bytes text);
/* Returns the next piece of the text that may contain WORD, or nothing. *CURSOR begins as 0. Every occurrence lies
 * within one piece, and pieces do not overlap. */
struct bytes trigram_index_next(const struct trigram_index *x, struct bytes word, size_t *cursor);

#endif
