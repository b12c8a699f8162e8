/* option_words.h - the last argument of XSERVE (node_line.h): words "name=value" separated by blanks. Who reads it
 * passes over names that it does not know, so that daemons and mupdate servers of different versions go together. Pure.
 */
#ifndef ROOST_MUPDATE_OPTION_WORDS_H
#define ROOST_MUPDATE_OPTION_WORDS_H

#include "buffer.h"

/* Append NAME=VALUE. An byte of VALUE that cannot stand in a word (a blank, a control character, 8-bit) becomes '?'. */
void option_words_add(struct buffer *to, const char *name, struct bytes value);
/* The value of the first word with NAME, borrowed from WORDS; empty: there is none. */
struct bytes option_words_find(struct bytes words, const char *name);

#endif
