/* suggestion.c - a word is similar if it starts with the typed text, or differs from it by one or two edits. */
#include "suggestion.h"

#include "edit_distance.h"

static struct bytes without_dashes(struct bytes word)
{
	while (bytes_starts(word, BYTES_LIT("-")))
		word = bytes_from(word, 1);
	return word;
}

void suggestion_consider(struct suggestion *s, const char *word, const char *shown)
{
	const struct bytes typed = without_dashes(s->typed), candidate = without_dashes(bytes_of(word));
	const size_t max_distance = typed.n >= 4 ? 2 : typed.n == 3 ? 1 : 0;
	const bool is_prefix = typed.n >= 2 && bytes_starts_nocase(candidate, typed);
	size_t distance = edit_distance(typed, candidate);

	if (is_prefix && distance > 1)
		distance = 1;
	if ((is_prefix || distance <= max_distance) && (s->best == NULL || distance < s->distance)) {
		s->best = shown;
		s->distance = distance;
	}
}

bool suggestion_report(const struct suggestion *s, const char *kind, struct fault *why)
{
	const struct bytes typed = bytes_sub(s->typed, 0, 100);

	if (s->best == NULL)
		return fault_set(why, FAULT_CLIENT, "unknown %s \"%.*s\"", kind, BYTES_FMT(typed));
	return fault_set(why, FAULT_CLIENT, "unknown %s \"%.*s\"; did you mean \"%s\"?", kind, BYTES_FMT(typed),
	                 s->best);
}
