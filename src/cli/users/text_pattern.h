/* text_pattern.h - searches many short texts for one substring, in any case. The texts are not converted. Pure. */
#ifndef ROOST_CLI_TEXT_PATTERN_H
#define ROOST_CLI_TEXT_PATTERN_H

#include "arena.h"

struct text_pattern {
	struct bytes lower;         /* if it is ASCII */
	struct letter_cases *cases; /* otherwise, for each of COUNT characters */
	size_t count;
	bool may_begin[256]; /* by the first byte of a match of CASES */
};

/* The result belongs to A. An empty SUBSTRING is in every text. */
struct text_pattern text_pattern_make(struct bytes substring, struct arena *a);
bool text_pattern_is_in(const struct text_pattern *p, struct bytes text);

#endif
