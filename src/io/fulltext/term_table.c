/* term_table.c - a hash table with linear probing. Senders choose the terms, so the hash has a secret seed. */
#include "term_table.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "map.h"

#define FIRST_SLOTS 2048

struct term_slot {
	uint32_t hash;
	uint32_t successor; /* the term's number plus 1; 0: the slot is free */
};

static uint64_t load_bytes(const uint8_t *p, size_t n)
{
	uint64_t value = 0;

	memcpy(&value, p, n);
	return value;
}

static uint64_t fold_product(uint64_t a, uint64_t b)
{
	const unsigned __int128 product = (unsigned __int128)a * b;

	return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Every word of every message is hashed, and map_hash() is slow for that. The two halves of a
 * short text overlap, so that no loop depends on its length. */
static uint32_t hash_term(const struct term_table *t, struct bytes text)
{
	const uint8_t *end = text.p + text.n;
	uint64_t state = t->seeds[0] + text.n, first = 0, last = 0;

	if (text.n >= 8) {
		for (const uint8_t *p = text.p; p + 16 < end; p += 8)
			state = fold_product(load_bytes(p, 8) ^ state, t->seeds[1]);
		first = load_bytes(text.n > 16 ? end - 16 : text.p, 8);
		last = load_bytes(end - 8, 8);
	} else if (text.n >= 4) {
		first = load_bytes(text.p, 4);
		last = load_bytes(end - 4, 4);
	} else if (text.n > 0) {
		first = (uint64_t)text.p[0] << 8 | text.p[text.n / 2];
		last = end[-1];
	}
	return (uint32_t)(fold_product(fold_product(first ^ state, last ^ t->seeds[1]), t->seeds[0]) >> 32);
}

static void place_slot(struct term_table *t, struct term_slot slot)
{
	size_t at = slot.hash & (t->slot_count - 1);

	while (t->slots[at].successor != 0)
		at = (at + 1) & (t->slot_count - 1);
	t->slots[at] = slot;
}

static void grow_slots(struct term_table *t)
{
	struct term_slot *old = t->slots;
	const size_t old_count = t->slot_count;

	t->seeds[0] = map_hash(BYTES_LIT("first"));
	t->seeds[1] = map_hash(BYTES_LIT("second"));
	t->slot_count = FIRST_SLOTS;
	while (t->slot_count < 3 * (size_t)t->count)
		t->slot_count *= 2;
	t->slots = must_calloc(t->slot_count, sizeof(*t->slots));
	for (size_t i = 0; i < old_count; i++) {
		if (old[i].successor != 0)
			place_slot(t, old[i]);
	}
	free(old);
}

/* Hash all terms, and make room for one more. */
static void complete_slots(struct term_table *t)
{
	if (t->count >= t->slot_count / 2)
		grow_slots(t);
	for (; t->hashed < t->count; t->hashed++)
		place_slot(t, (struct term_slot){ hash_term(t, term_text_of(t, t->hashed)), t->hashed + 1 });
}

static bool is_same_term(const struct term_table *t, uint32_t number, enum term_field field, struct bytes text)
{
	const struct bytes own = term_text_of(t, number);

	if (own.n != text.n || term_field_of(t, number) != field)
		return false;
	return memcmp(own.p, text.p, text.n) == 0;
}

uint32_t term_table_append(struct term_table *t, enum term_field field, struct bytes text)
{
	uint8_t *to = buffer_reserve(&t->list, text.n + 2);

	to[0] = (uint8_t)field;
	memcpy(to + 1, text.p, text.n);
	to[text.n + 1] = TERM_END;
	t->list.n += text.n + 2;
	t->ends = must_grow(t->ends, t->count, &t->cap, sizeof(*t->ends));
	t->ends[t->count] = (uint32_t)t->list.n;
	return t->count++;
}

uint32_t term_table_add(struct term_table *t, enum term_field field, struct bytes text)
{
	uint32_t hash;
	size_t at;

	complete_slots(t);
	hash = hash_term(t, text);
	for (at = hash & (t->slot_count - 1); t->slots[at].successor != 0; at = (at + 1) & (t->slot_count - 1)) {
		const uint32_t number = t->slots[at].successor - 1;

		if (t->slots[at].hash == hash && is_same_term(t, number, field, text))
			return number;
	}
	t->slots[at] = (struct term_slot){ hash, ++t->hashed };
	return term_table_append(t, field, text);
}

void term_table_fini(struct term_table *t)
{
	buffer_fini(&t->list);
	free(t->ends);
	free(t->slots);
	*t = (struct term_table){ 0 };
}
