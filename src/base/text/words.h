/* words.h - words in a text that are separated by blanks and tabs, one after the other. Pure. */
#ifndef ROOST_BASE_WORDS_H
#define ROOST_BASE_WORDS_H

#include "bytes.h"

/* Take the first word off *IN. False: there is none; *WORD_R is empty then. */
bool words_next(struct bytes *in, struct bytes *word_r);
/* Whether WORD is one of them, whatever its ASCII case. */
bool words_have(struct bytes list, struct bytes word);

#endif
