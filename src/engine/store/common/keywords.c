/* keywords.c - a stored set has a varint for each slot: the number of slots that were skipped before it. */
#include "keywords.h"

#include <endian.h>
#include <string.h>

#include "arena_grow.h"
#include "chars.h"

#define SLOT_DIGITS 3
#define REFERENCE_DIGITS 12

/* ---- sets of slots ---- */

void keyword_set_join(struct keyword_set *s, const struct keyword_set *more)
{
	for (size_t i = 0; i < KEYWORD_SET_WORDS; i++)
		s->words[i] |= more->words[i];
}

unsigned keyword_set_count(const struct keyword_set *s)
{
	unsigned count = 0;

	for (size_t i = 0; i < KEYWORD_SET_WORDS; i++)
		count += (unsigned)__builtin_popcountll(s->words[i]);
	return count;
}

bool keyword_set_is_mask(const struct keyword_set *s)
{
	for (size_t i = 1; i < KEYWORD_SET_WORDS; i++) {
		if (s->words[i] != 0)
			return false;
	}
	return !keyword_may_be_reference(s->words[0]);
}

void keyword_set_write(struct buffer *to, const struct keyword_set *s)
{
	unsigned next = 0;

	for (unsigned i = 0; i < KEYWORD_SET_WORDS; i++) {
		for (uint64_t word = s->words[i]; word != 0; word &= word - 1) {
			const unsigned slot = 64 * i + (unsigned)__builtin_ctzll(word);

			buffer_add_varint(to, slot - next);
			next = slot + 1;
		}
	}
}

/* Read one slot of a stored set. *NEXT is the lowest that is possible, and is advanced past it. */
static bool read_keyword_slot(struct cursor *c, unsigned *next)
{
	const size_t before = cursor_left(c);
	uint64_t skipped;

	if (!cursor_varint(c, &skipped) || skipped >= KEYWORD_SLOTS - *next ||
	    before - cursor_left(c) != (skipped < 128 ? 1u : 2u))
		return false;
	*next += (unsigned)skipped + 1;
	return true;
}

bool keyword_set_read(struct bytes b, struct keyword_set *s_r)
{
	struct cursor c = cursor_of(b);
	unsigned next = 0;

	*s_r = (struct keyword_set){ 0 };
	do {
		if (!read_keyword_slot(&c, &next))
			return false;
		keyword_set_add(s_r, next - 1);
	} while (!cursor_at_end(&c));
	return true;
}

/* ---- rows ---- */

static struct attribute numbered_keyword_row(struct bytes prefix, uint64_t number, size_t digits, uint8_t *room)
{
	memcpy(room, prefix.p, prefix.n);
	for (size_t i = digits; i-- > 0; number >>= 4)
		room[prefix.n + i] = (uint8_t) "0123456789abcdef"[number & 15];
	return (struct attribute){ .user = BYTES_LIT(KEYWORDS_USER), .name = bytes_make(room, prefix.n + digits) };
}

struct attribute keyword_row(uint64_t key, uint8_t room[KEYWORD_ROW_NAME_MAX])
{
	return keyword_may_be_reference(key)
	               ? numbered_keyword_row(BYTES_LIT(KEYWORD_SET_PREFIX), key, REFERENCE_DIGITS, room)
	               : numbered_keyword_row(BYTES_LIT("slot:"), key, SLOT_DIGITS, room);
}

struct attribute keyword_row_of_name(struct bytes name, uint8_t room[KEYWORD_ROW_NAME_MAX])
{
	struct attribute row = numbered_keyword_row(BYTES_LIT("name:"), 0, 0, room);

	for (size_t i = 0; i < name.n; i++)
		room[row.name.n++] = ascii_lower(name.p[i]);
	return row;
}

bool keyword_row_reference(const struct attribute *row, uint64_t *reference_r)
{
	const struct bytes prefix = BYTES_LIT(KEYWORD_SET_PREFIX);
	uint64_t number = 0;

	if (row->name.n != prefix.n + REFERENCE_DIGITS || !bytes_starts(row->name, prefix) ||
	    !bytes_read_hex(bytes_from(row->name, prefix.n), (uint8_t *)&number + 2, REFERENCE_DIGITS / 2))
		return false;
	*reference_r = keyword_reference(be64toh(number));
	return true;
}

/* ---- a mailbox's keywords ---- */

bool keyword_is_valid(struct bytes name)
{
	return name.n > 0 && name.n <= KEYWORD_NAME_MAX && chars_are_visible_except(name, "(){%*\"\\]");
}

static uint64_t named_keyword_bits(const struct mailbox *m)
{
	uint64_t mask = 0;

	for (unsigned i = 0; i < m->keyword_count; i++)
		mask |= (uint64_t)(m->keywords[i].n > 0) << i;
	return mask;
}

unsigned keyword_count(const struct mailbox *m)
{
	return (unsigned)__builtin_popcountll(named_keyword_bits(m)) + m->keyword_rows;
}

void keyword_put_in_record(struct mailbox *m, unsigned slot, struct bytes name)
{
	while (m->keyword_count <= slot)
		m->keywords[m->keyword_count++] = BYTES_NONE;
	m->keywords[slot] = name;
	while (m->keyword_count > 0 && m->keywords[m->keyword_count - 1].n == 0)
		m->keyword_count--;
}

struct bytes keyword_lookup(struct keyword_table t, uint64_t key)
{
	uint8_t room[KEYWORD_ROW_NAME_MAX];
	struct attribute row;
	struct bytes value;

	if (key < KEYWORD_BITS)
		return key < t.mailbox->keyword_count ? t.mailbox->keywords[key] : BYTES_NONE;
	row = keyword_row(key, room);
	return t.get(t.arg, t.id, &row, &value) ? value : BYTES_NONE;
}

unsigned keyword_slot(struct keyword_table t, struct bytes name)
{
	uint8_t room[KEYWORD_ROW_NAME_MAX];
	struct attribute row;
	struct bytes value;
	struct cursor c;
	uint16_t slot;

	if (name.n == 0 || name.n > KEYWORD_NAME_MAX)
		return KEYWORD_NO_SLOT;
	for (unsigned i = 0; i < t.mailbox->keyword_count; i++) {
		if (bytes_equal_nocase(t.mailbox->keywords[i], name))
			return i;
	}
	if (t.mailbox->keyword_rows == 0)
		return KEYWORD_NO_SLOT;
	row = keyword_row_of_name(name, room);
	if (!t.get(t.arg, t.id, &row, &value))
		return KEYWORD_NO_SLOT;
	c = cursor_of(value);
	return cursor_u16le(&c, &slot) && slot < KEYWORD_SLOTS ? slot : KEYWORD_NO_SLOT;
}

void keyword_walk_begin(struct keyword_table t, uint64_t value, struct keyword_walk *w_r)
{
	const struct bytes set = keyword_may_be_reference(value) ? keyword_lookup(t, value) : BYTES_NONE;

	*w_r = (struct keyword_walk){ .table = t, .mask = set.n == 0 ? value : 0 };
	if (set.n > 0)
		w_r->set = cursor_of(set);
}

void keyword_walk_all(struct keyword_table t, struct keyword_walk *w_r)
{
	*w_r = (struct keyword_walk){ .table = t,
		                      .mask = named_keyword_bits(t.mailbox),
		                      .next = KEYWORD_BITS,
		                      .rows_left = t.mailbox->keyword_rows };
}

/* Leaves *NAME_R empty unless it had to read the name. */
static bool advance_keyword_walk(struct keyword_walk *w, struct bytes *name_r)
{
	*name_r = BYTES_NONE;
	if (w->mask != 0) {
		w->slot = (unsigned)__builtin_ctzll(w->mask);
		w->mask &= w->mask - 1;
		return true;
	}
	while (w->rows_left > 0 && w->next < KEYWORD_SLOTS) {
		w->slot = w->next++;
		*name_r = keyword_lookup(w->table, w->slot);
		if (name_r->n > 0) {
			w->rows_left--;
			return true;
		}
	}
	if (cursor_at_end(&w->set) || !read_keyword_slot(&w->set, &w->next))
		return false;
	w->slot = w->next - 1;
	return true;
}

bool keyword_walk_next_slot(struct keyword_walk *w)
{
	struct bytes name;

	return advance_keyword_walk(w, &name);
}

bool keyword_walk_next(struct keyword_walk *w, struct bytes *name_r)
{
	while (advance_keyword_walk(w, name_r)) {
		if (name_r->n == 0)
			*name_r = keyword_lookup(w->table, w->slot);
		if (name_r->n > 0)
			return true;
	}
	return false;
}

void keyword_slots_of(struct keyword_table t, uint64_t value, struct keyword_set *s_r)
{
	struct keyword_walk w;

	*s_r = (struct keyword_set){ 0 };
	for (keyword_walk_begin(t, value, &w); keyword_walk_next_slot(&w);)
		keyword_set_add(s_r, w.slot);
}

bool keyword_is_in(struct keyword_table t, uint64_t value, struct bytes name)
{
	const unsigned slot = value == 0 ? KEYWORD_NO_SLOT : keyword_slot(t, name);
	struct keyword_walk w;

	if (slot == KEYWORD_NO_SLOT)
		return false;
	if (!keyword_may_be_reference(value))
		return slot < KEYWORD_BITS && (value >> slot & 1) != 0;
	for (keyword_walk_begin(t, value, &w); keyword_walk_next_slot(&w);) {
		if (w.slot >= slot)
			return w.slot == slot;
	}
	return false;
}

struct bytes *keyword_names(struct keyword_table t, uint64_t value, struct arena *a, size_t *count_r)
{
	struct bytes *names = NULL, name;
	struct keyword_walk w;
	size_t cap = 0;

	*count_r = 0;
	for (keyword_walk_begin(t, value, &w); keyword_walk_next(&w, &name);) {
		names = arena_grow(a, names, *count_r, &cap, sizeof(*names));
		names[(*count_r)++] = arena_copy(a, name);
	}
	return names;
}
