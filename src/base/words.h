/* words.h - words in a text that are separated by blanks and tabs, one after the other. Pure. */
#ifndef ROOST_BASE_WORDS_H
#define ROOST_BASE_WORDS_H

#include "buffer.h"
#include "bytes.h"

/* Take the first word off *IN. False: there is none; *WORD_R is empty then. */
bool words_next(struct bytes *in, struct bytes *word_r);
/* Whether WORD is one of them, whatever its ASCII case. */
bool words_have(struct bytes list, struct bytes word);
/* LIST up to the first word that begins with '#'. */
struct bytes words_before_remark(struct bytes list);
/* Append the names in a hand-written list of accounts, separated by single spaces. Commas also separate names. A remark
 * begins with '#', ';', '(' or "//". A '#' within a name is part of it, but might begin a remark too, so that name is
 * the last one. Returns whether any text was left out. */
bool words_of_accounts(struct bytes list, struct buffer *to);

#endif
