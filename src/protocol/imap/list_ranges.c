/* list_ranges.c - a range may have names that do not match. It always has the names below a match, from which the
 * lister learns about children, and about levels that are no mailboxes. */
#include "list_ranges.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "chars.h"

#define DELETED_LEVEL "DELETED."

struct range_builder {
	struct arena *arena;
	struct list_ranges ranges;
	size_t cap;
};

/* The internal form of a pattern's beginning, as far as each byte has exactly one. */
struct pattern_stem {
	struct bytes text;
	bool ends_level; /* the pattern ends there, or continues with '@' */
};

static struct pattern_stem stem_of_pattern(const struct names *n, struct bytes pattern, struct arena *a)
{
	const struct bytes plain = BYTES_LIT(" #$'()+,-.:=_~");
	uint8_t *text = arena_alloc(a, pattern.n);
	size_t i;

	for (i = 0; i < pattern.n; i++) {
		const uint8_t c = pattern.p[i];

		if (c != (uint8_t)n->sep && !ascii_is_alnum(c) && bytes_find(plain, c) == plain.n)
			break;
		text[i] = c == (uint8_t)n->sep ? '.' : c == '.' ? '^' : c;
	}
	return (struct pattern_stem){ bytes_make(text, i), i == pattern.n || pattern.p[i] == '@' };
}

static void add_list_range(struct range_builder *b, struct bytes domain, struct bytes stem, const char *low,
                           const char *high)
{
	struct list_ranges *r = &b->ranges;

	r->at = arena_grow(b->arena, r->at, r->count, &b->cap, sizeof(*r->at));
	r->at[r->count++] = (struct list_range){
		bytes_of(arena_printf(b->arena, "%.*s%.*s%s", BYTES_FMT(domain), BYTES_FMT(stem), low)),
		bytes_of(arena_printf(b->arena, "%.*s%.*s%s", BYTES_FMT(domain), BYTES_FMT(stem), high)),
	};
}

static void add_stem_ranges(struct range_builder *b, struct bytes domain, struct pattern_stem stem)
{
	if (stem.text.n > 0 && bytes_starts_nocase(BYTES_LIT("INBOX."), bytes_sub(stem.text, 0, 6))) {
		/* INBOX matches in any case. */
		add_list_range(b, domain, BYTES_LIT(""), "I", "J");
		add_list_range(b, domain, BYTES_LIT(""), "i", "j");
	} else if (stem.ends_level) {
		add_list_range(b, domain, stem.text, "", "/"); /* follows the internal separator */
		add_list_range(b, domain, stem.text, "@", "A");
	} else {
		add_list_range(b, domain, stem.text, "", "\xff");
	}
}

/* DOMAINS is as list_domains_fn appends them. */
static void add_domain_ranges(struct range_builder *b, struct bytes domains, struct pattern_stem stem)
{
	const struct bytes deleted = BYTES_LIT(DELETED_LEVEL);

	add_stem_ranges(b, BYTES_LIT(""), stem);
	while (domains.n > 0 && b->ranges.count <= LIST_MAX_RANGES) {
		const struct bytes domain = bytes_sub(domains, 0, bytes_find(domains, '!') + 1);

		domains = bytes_from(domains, domain.n);
		add_stem_ranges(b, domain, stem);
		if (bytes_starts(domain, deleted) && bytes_starts(stem.text, deleted))
			add_stem_ranges(b, domain,
			                (struct pattern_stem){ bytes_from(stem.text, deleted.n), stem.ends_level });
	}
}

/* The domain in which PATTERN ends, in the same form. Empty: it ends otherwise, or the separator is '.', with which
 * a level of a longer domain matches too. */
static struct bytes domains_of_pattern(const struct names *n, struct bytes pattern, struct arena *a)
{
	const struct bytes domain = bytes_from(pattern, bytes_rfind(pattern, '@') + 1);

	if (n->sep == '.' || domain.n == 0 || !chars_are_alnum_or(domain, "-._"))
		return BYTES_NONE;
	return bytes_of(arena_printf(a, "%.*s!" DELETED_LEVEL "%.*s!", BYTES_FMT(domain), BYTES_FMT(domain)));
}

/* False: all names have to be read. */
static bool add_pattern_ranges(struct range_builder *b, const struct lister *l, list_domains_fn *domains, void *arg)
{
	struct buffer all = { 0 };
	bool ok = true, has_all = false;

	for (size_t i = 0; ok && i < l->cmd->pattern_count; i++) {
		const struct bytes pattern = buffer_bytes(&l->patterns[i]);
		const struct pattern_stem stem = stem_of_pattern(l->names, pattern, b->arena);
		const struct bytes named = domains_of_pattern(l->names, pattern, b->arena);

		ok = stem.text.n > 0 && (named.n > 0 || has_all || (has_all = domains(arg, &all)));
		if (ok)
			add_domain_ranges(b, named.n > 0 ? named : buffer_bytes(&all), stem);
	}
	buffer_fini(&all);
	return ok && b->ranges.count > 0 && b->ranges.count <= LIST_MAX_RANGES;
}

static int compare_list_ranges(const void *a, const void *b)
{
	return bytes_compare(((const struct list_range *)a)->low, ((const struct list_range *)b)->low);
}

struct list_ranges list_ranges_of(const struct lister *l, list_domains_fn *domains, void *arg, struct arena *a)
{
	struct range_builder b = { .arena = a };
	struct list_range *at;
	size_t last = 0;

	if (!l->names->is_admin || !add_pattern_ranges(&b, l, domains, arg))
		return (struct list_ranges){ arena_zalloc(a, sizeof(*at)), 1 };
	at = b.ranges.at;
	qsort(at, b.ranges.count, sizeof(*at), compare_list_ranges);
	for (size_t i = 1; i < b.ranges.count; i++) {
		if (bytes_compare(at[i].low, at[last].high) > 0)
			at[++last] = at[i];
		else if (bytes_compare(at[i].high, at[last].high) > 0)
			at[last].high = at[i].high;
	}
	return (struct list_ranges){ at, last + 1 };
}

struct bytes list_ranges_start(const struct list_ranges *r, struct bytes from)
{
	return bytes_compare(from, r->at->low) > 0 ? from : r->at->low;
}

bool list_ranges_is_beyond(const struct list_ranges *r, struct bytes name)
{
	return r->at->high.n > 0 && bytes_compare(name, r->at->high) >= 0;
}

void list_ranges_drop_first(struct list_ranges *r)
{
	r->at++;
	r->count--;
}
