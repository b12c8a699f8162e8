/* names_fuzzy.c - a depth-first search through the spellings of a name. It follows a spelling only while some mailbox
 * begins with it, so its cost does not depend on the number of mailboxes. */
#include "names_fuzzy.h"

#define LOOKUPS_MAX 2000

struct fuzzy_search {
	const struct names_source *source;
	struct buffer name;  /* the spelling that is being tried */
	struct buffer first; /* the result of the last lookup */
	struct buffer best;
	unsigned lookups;
};

/* Whether a mailbox begins with the first N bytes of the spelling. */
static bool has_prefix(struct fuzzy_search *f, size_t n)
{
	buffer_clear(&f->first);
	return f->lookups++ < LOOKUPS_MAX &&
	       f->source->first(f->source->arg, bytes_sub(buffer_bytes(&f->name), 0, n), &f->first);
}

/* Set TO to the characters that match C, C itself first. Returns their number. */
static size_t spellings_of(uint8_t c, uint8_t to[3])
{
	const struct bytes spaces = BYTES_LIT(" -_");
	const size_t space = bytes_find(spaces, c);

	to[0] = c;
	if (space < spaces.n) {
		to[1] = spaces.p[(space + 1) % spaces.n];
		to[2] = spaces.p[(space + 2) % spaces.n];
		return 3;
	}
	to[1] = (uint8_t)(c ^ ('a' ^ 'A'));
	return ascii_is_alpha(c) ? 2 : 1;
}

/* Try the spellings of the name from AT on. */
static void search_spellings(struct fuzzy_search *f, size_t at)
{
	const struct bytes name = buffer_bytes(&f->name);
	uint8_t spellings[3];
	size_t count;

	if ((at == name.n || name.p[at] == '.') && at > f->best.n && has_prefix(f, at) && f->first.n == at) {
		buffer_clear(&f->best);
		buffer_add(&f->best, bytes_sub(name, 0, at));
	}
	if (at >= name.n)
		return;
	if (name.p[at] == '&') { /* a run of modified UTF-7 has only one spelling */
		search_spellings(f, at + bytes_find(bytes_from(name, at), '-') + 1);
		return;
	}
	count = spellings_of(name.p[at], spellings);
	for (size_t i = 0; i < count && f->best.n < name.n; i++) {
		f->name.p[at] = spellings[i];
		if (count == 1 || has_prefix(f, at + 1))
			search_spellings(f, at + 1);
	}
	f->name.p[at] = spellings[0];
}

void names_match_fuzzily(const struct names_source *source, struct buffer *internal, size_t start, size_t first)
{
	struct fuzzy_search f = { .source = source };

	buffer_add(&f.name, bytes_from(buffer_bytes(internal), start));
	if (!has_prefix(&f, f.name.n) || f.first.n != f.name.n)
		search_spellings(&f, first - start);
	if (f.best.n > 0) {
		internal->n = start;
		buffer_add(internal, buffer_bytes(&f.best));
	}
	buffer_fini(&f.name);
	buffer_fini(&f.first);
	buffer_fini(&f.best);
}
