/* suggestion.h - finds the command or option that a mistyped word was probably meant to be. Pure. */
#ifndef ROOST_CLI_SUGGESTION_H
#define ROOST_CLI_SUGGESTION_H

#include "bytes.h"
#include "fault.h"

/* Initialize TYPED, and leave the rest zero. */
struct suggestion {
	struct bytes typed;
	const char *best; /* NULL while no candidate is similar enough */
	size_t distance;
};

/* Suggest SHOWN (borrowed) if WORD is similar to the typed word, and more so than all earlier candidates. */
void suggestion_consider(struct suggestion *s, const char *word, const char *shown);
/* Set WHY to "unknown KIND ...", with the suggestion if there is one. Returns false. */
bool suggestion_report(const struct suggestion *s, const char *kind, struct fault *why);

#endif
