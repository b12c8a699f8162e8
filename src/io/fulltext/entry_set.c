/* entry_set.c - growing a set, and copying entries between sets. */
#include "entry_set.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

void entry_set_fini(struct entry_set *set)
{
	free(set->entries);
	buffer_fini(&set->bits);
	term_table_fini(&set->terms);
	free(set->uses);
	*set = (struct entry_set){ 0 };
}

size_t entry_set_size(const struct entry_set *set)
{
	return set->bits.n + set->terms.list.n + set->use_count;
}

struct filter_entry *entry_set_extend(struct entry_set *set, size_t count)
{
	struct filter_entry *first;

	if (set->count + count >= set->cap) {
		set->cap = 2 * set->count + count + 1;
		set->entries = must_realloc(set->entries, set->cap, sizeof(*set->entries));
	}
	first = set->entries + set->count;
	set->count += count;
	return memset(first, 0, count * sizeof(*first));
}

uint32_t *entry_set_extend_uses(struct entry_set *set, size_t count)
{
	if (set->use_count + count >= set->use_cap) {
		set->use_cap = 2 * set->use_count + count + 1;
		set->uses = must_realloc(set->uses, set->use_cap, sizeof(*set->uses));
	}
	set->use_count += count;
	return set->uses + set->use_count - count;
}

static void copy_filter(const struct entry_copier *c, const struct filter_entry *e, enum filter_part part,
                        struct filter_entry *copy)
{
	const size_t width = e->width[part];
	uint8_t *to = buffer_reserve(&c->to->bits, width * FILTER_SLICES);

	for (size_t i = 0; width > 0 && i < FILTER_SLICES; i++)
		memcpy(to + i * width, c->from->bits.p + e->at[part] + i * e->stride[part], width);
	copy->at[part] = (uint32_t)c->to->bits.n;
	copy->stride[part] = (uint32_t)width;
	c->to->bits.n += width * FILTER_SLICES;
}

/* Returns the term's number in c->to. It needs no lookup while that set has only terms of c->from. */
static uint32_t copy_term(struct entry_copier *c, uint32_t term)
{
	const enum term_field field = term_field_of(&c->from->terms, term);
	const struct bytes text = term_text_of(&c->from->terms, term);

	if (c->copied != c->to->terms.count)
		return term_table_add(&c->to->terms, field, text);
	c->copied++;
	return term_table_append(&c->to->terms, field, text);
}

static void copy_uses(struct entry_copier *c, const struct filter_entry *e, struct filter_entry *copy)
{
	uint32_t *uses;

	if (c->successors == NULL)
		c->successors = must_calloc(c->from->terms.count, sizeof(*c->successors));
	copy->first_use = (uint32_t)c->to->use_count;
	uses = entry_set_extend_uses(c->to, e->use_count);
	for (size_t i = 0; i < e->use_count; i++) {
		const uint32_t term = c->from->uses[e->first_use + i];

		if (c->successors[term] == 0)
			c->successors[term] = 1 + copy_term(c, term);
		uses[i] = c->successors[term] - 1;
	}
}

struct filter_entry entry_copy_of(struct entry_copier *c, const struct filter_entry *e)
{
	struct filter_entry copy = *e;

	copy_filter(c, e, FILTER_HEADER, &copy);
	copy_filter(c, e, FILTER_BODY, &copy);
	copy_uses(c, e, &copy);
	return copy;
}

void entry_copier_fini(struct entry_copier *c)
{
	free(c->successors);
	c->successors = NULL;
	c->copied = 0;
}
