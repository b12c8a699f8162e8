/* edit_distance.h - measures how similar two words are, to suggest a correction for a typing error. Pure. */
#ifndef ROOST_BASE_EDIT_DISTANCE_H
#define ROOST_BASE_EDIT_DISTANCE_H

#include "bytes.h"

/* The Levenshtein distance, ignoring ASCII case. Returns SIZE_MAX if a word has 64 bytes or more. */
size_t edit_distance(struct bytes a, struct bytes b);

#endif
