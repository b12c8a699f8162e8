/* ops_keywords.c - an edit gives slots to new names, and stores each set of slots once, under its hash. */
#include "ops_keywords_private.h"

#include "index_keywords.h"
#include "keyword_limits.h"
#include "ops_limit.h"
#include "ops_mailbox.h"
#include "store_level.h"

/* A mailbox with this many bytes of sets is swept soon. */
#define CROWDED_SET_BYTES (1u << 20)

uint64_t keywords_cost_of_names(const struct bytes *names, size_t count)
{
	uint64_t cost = count > 0 ? ENTRY_KEYWORD_ROW_BYTES : 0;

	for (size_t i = 0; i < count; i++)
		cost += ENTRY_KEYWORD_ROW_BYTES + names[i].n + 2;
	return cost;
}

uint64_t keywords_cost_of_mailbox(const struct mailbox *m)
{
	return (uint64_t)keyword_count(m) * (ENTRY_KEYWORD_ROW_BYTES + KEYWORD_NAME_MAX) + m->keyword_set_bytes;
}

static void free_keyword_edit(void *arg)
{
	struct keyword_edit *ed = arg;

	map_fini(&ed->names);
	map_fini(&ed->sets);
	map_fini(&ed->changes);
}

static struct keyword_table edited_keywords(struct keyword_edit *ed)
{
	return index_keywords(ed->turn->txn, &ed->mailbox);
}

static void read_edited_mailbox(struct keyword_edit *ed)
{
	ed->result = result_of_kv(index_mailbox(ed->turn->txn, ed->added.e.mailbox, &ed->mailbox));
	if (ed->result == STORE_OK)
		ed->name_count = keyword_count(&ed->mailbox) + (unsigned)ed->names.n;
}

struct keyword_edit *keyword_edit_begin(struct store_turn *turn, mailbox_id_t mailbox, struct arena *a)
{
	struct keyword_edit *ed = arena_zalloc(a, sizeof(*ed));

	arena_on_free(a, free_keyword_edit, ed);
	ed->turn = turn;
	ed->arena = a;
	ed->has_rows = store_level_in_turn(turn->store) >= STORE_LEVEL_KEYWORD_SETS;
	ed->limit = ed->has_rows || turn->keywords_max < KEYWORD_BITS ? turn->keywords_max : KEYWORD_BITS;
	ed->added.e = (struct entry){ .type = ENTRY_KEYWORD_ROWS, .mailbox = mailbox };
	ed->reserved = KEYWORDS_COST / 2;
	read_edited_mailbox(ed);
	ed->next_row = KEYWORD_BITS + ed->mailbox.keyword_rows;
	return ed;
}

/* ---- making room ---- */

/* The slots and sets that the edit has returned count as used, although no message has them yet. */
static void add_edit_to_census(struct keyword_edit *ed, struct keyword_census *c)
{
	keyword_set_join(&c->live, &ed->given);
	keyword_set_join(&c->used, &ed->given);
	MAP_EACH (entry, &ed->sets)
		(void)map_put(&c->sets, entry.key, entry.value);
}

/* Free the unused names and sets, if the mailbox is small enough for a census in one step. */
static void make_room_for_keywords(struct keyword_edit *ed)
{
	struct keyword_census c;
	size_t budget = KEYWORD_CENSUS_STEP;
	uint64_t next_set = 0;
	bool is_complete;

	if (!ed->has_rows || ed->has_census || ed->mailbox.exists > KEYWORD_CENSUS_STEP)
		return;
	ed->has_census = true;
	keyword_census_begin(&ed->mailbox, &c);
	is_complete = keyword_census_step(&c, ed->turn->txn, &ed->mailbox, &budget);
	add_edit_to_census(ed, &c);
	if (is_complete && keywords_may_be_freed(ed->turn->txn, &ed->mailbox))
		ed->result = keywords_free_unused(ed->turn, &ed->mailbox, &c, &next_set, ed->arena);
	if (ed->result == STORE_OK)
		read_edited_mailbox(ed);
	if (c.phase != CENSUS_OF_LIVE && keyword_set_count(&c.live) < ed->name_count)
		ed->exempt_count = ed->name_count - keyword_set_count(&c.live);
	keyword_census_end(&c);
}

/* ---- names ---- */

static bool has_room_for_name(const struct keyword_edit *ed)
{
	return ed->name_count - ed->exempt_count < ed->limit && ed->name_count < KEYWORD_SLOTS;
}

static bool is_free_keyword_slot(struct keyword_edit *ed, unsigned slot)
{
	return !keyword_set_has(&ed->given, slot) && keyword_lookup(edited_keywords(ed), slot).n == 0;
}

/* The first KEYWORD_BITS slots are preferred. Among the others, the search begins after as many as are in use. */
static unsigned find_free_keyword_slot(struct keyword_edit *ed)
{
	for (unsigned slot = 0; slot < KEYWORD_BITS; slot++) {
		if (is_free_keyword_slot(ed, slot))
			return slot;
	}
	for (unsigned tries = KEYWORD_BITS; ed->has_rows && tries < KEYWORD_SLOTS; tries++) {
		if (ed->next_row >= KEYWORD_SLOTS)
			ed->next_row = KEYWORD_BITS;
		if (is_free_keyword_slot(ed, ed->next_row++))
			return ed->next_row - 1;
	}
	return KEYWORD_NO_SLOT;
}

static enum store_result keyword_limit_reached(struct keyword_edit *ed)
{
	if (ed->name_count - ed->exempt_count < ed->limit)
		return limit_reached(ed->turn, keyword_limit_reason(KEYWORD_LIMIT_OF_SLOTS), NULL, KEYWORD_SLOTS);
	if (ed->limit < ed->turn->keywords_max)
		return limit_reached(ed->turn, keyword_limit_reason(KEYWORD_LIMIT_OF_LEVEL), NULL, ed->limit);
	return limit_reached(ed->turn, keyword_limit_reason(KEYWORD_LIMIT_OF_MAILBOX), "imap_max_keywords", ed->limit);
}

static unsigned add_keyword_name(struct keyword_edit *ed, struct bytes name, struct bytes key,
                                 enum store_result *result_r)
{
	unsigned *slot = arena_alloc(ed->arena, sizeof(*slot));

	if (!has_room_for_name(ed))
		make_room_for_keywords(ed);
	*slot = ed->result == STORE_OK && has_room_for_name(ed) ? find_free_keyword_slot(ed) : KEYWORD_NO_SLOT;
	if (*slot == KEYWORD_NO_SLOT) {
		*result_r = ed->result != STORE_OK ? ed->result : keyword_limit_reached(ed);
		return KEYWORD_NO_SLOT;
	}
	(void)map_put(&ed->names, key, slot);
	keyword_rows_add(&ed->added, ed->arena, *slot, name);
	ed->name_count++;
	return *slot;
}

unsigned keyword_edit_slot(struct keyword_edit *ed, struct bytes name, bool may_add, enum store_result *result_r)
{
	unsigned slot;

	*result_r = ed->result == STORE_OK && !keyword_is_valid(name) ? STORE_BAD : ed->result;
	if (*result_r != STORE_OK)
		return KEYWORD_NO_SLOT;
	slot = keyword_slot(edited_keywords(ed), name);
	if (slot == KEYWORD_NO_SLOT) {
		uint8_t room[KEYWORD_ROW_NAME_MAX];
		const struct bytes key = keyword_row_of_name(name, room).name;
		const unsigned *added = map_get(&ed->names, key);

		if (added != NULL)
			slot = *added;
		else if (may_add)
			slot = add_keyword_name(ed, name, key, result_r);
	}
	if (slot != KEYWORD_NO_SLOT)
		keyword_set_add(&ed->given, slot);
	return slot;
}

enum store_result keyword_edit_try(struct keyword_edit *ed, struct bytes name, bool may_add, struct keyword_set *set)
{
	enum store_result result;
	const unsigned slot = keyword_edit_slot(ed, name, may_add, &result);

	ed->reserved += ENTRY_KEYWORD_ROW_BYTES + name.n;
	if (slot != KEYWORD_NO_SLOT)
		keyword_set_add(set, slot);
	return result;
}

void keyword_edit_add(struct keyword_edit *ed, const struct bytes *names, size_t count, bool may_add,
                      struct keyword_set *set)
{
	for (size_t i = 0; i < count && ed->result == STORE_OK; i++)
		ed->result = keyword_edit_try(ed, names[i], may_add, set);
}

/* ---- sets ---- */

static bool has_room_for_sets(const struct keyword_edit *ed, uint64_t stored_bytes)
{
	return ed->is_exempt || ed->added_set_bytes == 0 || stored_bytes + ed->added_set_bytes <= MAX_KEYWORD_SET_BYTES;
}

static enum store_result keyword_set_limit_reached(struct keyword_edit *ed)
{
	return limit_reached(ed->turn, keyword_limit_reason(KEYWORD_LIMIT_OF_SETS), NULL, MAX_KEYWORD_SET_BYTES);
}

/* Assign REFERENCE to the set STORED. Returns false if it already refers to another set. */
static bool claim_keyword_reference(struct keyword_edit *ed, uint64_t reference, struct bytes stored)
{
	struct bytes *known = map_get_u64(&ed->sets, reference);
	const struct bytes there = known != NULL ? *known : keyword_lookup(edited_keywords(ed), reference);

	if (there.n > 0 && !bytes_equal(there, stored))
		return false;
	if (known != NULL)
		return true;
	known = arena_alloc(ed->arena, sizeof(*known));
	*known = arena_copy(ed->arena, stored);
	(void)map_put_u64(&ed->sets, reference, known);
	if (there.n == 0) {
		keyword_rows_add(&ed->added, ed->arena, reference, *known);
		ed->added_set_bytes += KEYWORD_SET_COST(stored.n);
	}
	return true;
}

uint64_t keyword_edit_value(struct keyword_edit *ed, const struct keyword_set *set)
{
	struct buffer stored = { 0 };
	uint64_t number;

	if (!ed->has_rows || ed->result != STORE_OK || keyword_set_is_mask(set))
		return set->words[0];
	keyword_set_write(&stored, set);
	number = entry_hash(buffer_bytes(&stored));
	while (!claim_keyword_reference(ed, keyword_reference(number), buffer_bytes(&stored)))
		number++;
	buffer_fini(&stored);
	if (!has_room_for_sets(ed, 0))
		ed->result = keyword_set_limit_reached(ed);
	return keyword_reference(number);
}

/* ---- finishing ---- */

/* Before STORE_LEVEL_KEYWORD_SETS, an entry lists all names of the mailbox. */
static enum store_result write_all_keywords(struct keyword_edit *ed)
{
	struct mailbox *m = &ed->mailbox;
	struct entry e = { .type = ENTRY_KEYWORDS, .mailbox = m->id, .keywords = m->keywords };

	for (size_t i = 0; i < ed->added.e.count; i++)
		keyword_put_in_record(m, (unsigned)ed->added.e.keyword_rows[i].key, ed->added.e.keyword_rows[i].value);
	e.count = m->keyword_count;
	return ed->added.e.count > 0 ? turn_entry(ed->turn, &e) : STORE_OK;
}

static bool is_crowded_with_keywords(const struct keyword_edit *ed)
{
	return ed->name_count >= ed->limit - ed->limit / 4 || ed->mailbox.keyword_set_bytes >= CROWDED_SET_BYTES;
}

enum store_result keyword_edit_finish(struct keyword_edit *ed)
{
	if (!ed->has_rows)
		return ed->result == STORE_OK ? write_all_keywords(ed) : ed->result;
	if (is_crowded_with_keywords(ed))
		ed->turn->crowded_mailbox = ed->mailbox.id;
	if (ed->result == STORE_OK && !has_room_for_sets(ed, ed->mailbox.keyword_set_bytes)) {
		ed->has_census = false;
		make_room_for_keywords(ed);
	}
	if (ed->result == STORE_OK && !has_room_for_sets(ed, ed->mailbox.keyword_set_bytes))
		return keyword_set_limit_reached(ed);
	if (kv_has_failed(ed->turn->txn))
		return STORE_FAILED;
	return ed->result == STORE_OK ? keyword_rows_write(ed->turn, &ed->added, ed->reserved) : ed->result;
}

enum store_result keywords_from_names(struct store_turn *turn, mailbox_id_t mailbox, const struct bytes *names,
                                      size_t count, bool may_add, uint64_t *value_r)
{
	struct arena a = { 0 };
	struct keyword_edit *ed;
	struct keyword_set set;
	enum store_result result;

	*value_r = 0;
	if (count == 0)
		return STORE_OK;
	ed = keyword_edit_begin(turn, mailbox, &a);
	set = (struct keyword_set){ 0 };
	keyword_edit_add(ed, names, count, may_add, &set);
	*value_r = keyword_edit_value(ed, &set);
	result = keyword_edit_finish(ed);
	arena_fini(&a);
	return result;
}
