/* ops_keywords_of_many.c - STORE and COPY map the values of many messages. Each different value is computed once. */
#include <string.h>

#include "index_keywords.h"
#include "ops_keywords_private.h"
#include "ops_mailbox.h"

static uint64_t remember_new_value(struct keyword_edit *ed, uint64_t old, uint64_t value)
{
	uint64_t *kept = arena_alloc(ed->arena, sizeof(*kept));

	*kept = value;
	(void)map_put_u64(&ed->changes, old, kept);
	return value;
}

/* ---- STORE ---- */

enum store_result keyword_store_begin(struct store_turn *turn, const struct intent_store *in, struct arena *a,
                                      struct keyword_store *ks_r)
{
	const bool replaces = in->how == INTENT_FLAGS_REPLACE;
	struct keyword_edit *ed;

	*ks_r = (struct keyword_store){ .how = in->how, .keep = replaces && !in->keeps_keywords ? 0 : UINT64_MAX };
	if (in->keyword_count == 0 || (replaces && in->keeps_keywords))
		return STORE_OK;
	ed = ks_r->edit = keyword_edit_begin(turn, in->mailbox, a);
	keyword_edit_add(ed, in->keywords, in->keyword_count, in->how != INTENT_FLAGS_TAKE, &ed->named);
	ks_r->is_of_masks = keyword_set_is_mask(&ed->named);
	if (in->how == INTENT_FLAGS_TAKE)
		ks_r->keep = ~ed->named.words[0];
	else
		ks_r->add = ed->named.words[0];
	return ed->result == STORE_OK ? STORE_OK : keyword_edit_finish(ed);
}

uint64_t keyword_store_apply_to_set(const struct keyword_store *ks, uint64_t value)
{
	struct keyword_edit *ed = ks->edit;
	const uint64_t *known = map_get_u64(&ed->changes, value);
	struct keyword_set before, after = ed->named;

	if (known != NULL)
		return *known;
	keyword_slots_of(index_keywords(ed->turn->txn, &ed->mailbox), value, &before);
	if (ks->how == INTENT_FLAGS_ADD)
		keyword_set_join(&after, &before);
	for (size_t i = 0; ks->how == INTENT_FLAGS_TAKE && i < KEYWORD_SET_WORDS; i++)
		after.words[i] = before.words[i] & ~after.words[i];
	return remember_new_value(ed, value,
	                          memcmp(&before, &after, sizeof(after)) == 0 ? value : keyword_edit_value(ed, &after));
}

enum store_result keyword_store_finish(const struct keyword_store *ks)
{
	return ks->edit == NULL ? STORE_OK : keyword_edit_finish(ks->edit);
}

/* ---- COPY ---- */

/* Give each keyword of MESSAGES a slot in the target. Returns those slots by the slots in the source. */
static const uint16_t *translate_keyword_slots(struct keyword_edit *ed, struct keyword_table source,
                                               const struct message *messages, size_t count)
{
	uint16_t *slots = arena_array(ed->arena, KEYWORD_SLOTS, sizeof(*slots));
	struct bytes *names;
	struct keyword_census c;
	size_t n = 0;

	keyword_census_begin(source.mailbox, &c);
	for (size_t i = 0; i < count; i++)
		keyword_census_add(&c, source, messages[i].keywords);
	keyword_census_end(&c);
	/* The names are copied first, because making room in the target writes to the index. */
	names = arena_array(ed->arena, keyword_set_count(&c.used), sizeof(*names));
	for (unsigned slot = 0; slot < KEYWORD_SLOTS; slot++) {
		if (keyword_set_has(&c.used, slot))
			names[n++] = arena_copy(ed->arena, keyword_lookup(source, slot));
	}
	n = 0;
	for (unsigned slot = 0; slot < KEYWORD_SLOTS && ed->result == STORE_OK; slot++) {
		enum store_result result = STORE_OK;

		if (keyword_set_has(&c.used, slot))
			slots[slot] = (uint16_t)keyword_edit_slot(ed, names[n++], true, &result);
		ed->result = result;
	}
	return slots;
}

static uint64_t translate_keyword_value(struct keyword_edit *ed, struct keyword_table source, const uint16_t *slots,
                                        uint64_t value)
{
	const uint64_t *known = map_get_u64(&ed->changes, value);
	struct keyword_set set;
	struct keyword_walk w;

	if (known != NULL)
		return *known;
	set = (struct keyword_set){ 0 };
	for (keyword_walk_begin(source, value, &w); keyword_walk_next_slot(&w);)
		keyword_set_add(&set, slots[w.slot]);
	return remember_new_value(ed, value, keyword_edit_value(ed, &set));
}

static bool any_has_keywords(const struct message *messages, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (messages[i].keywords != 0)
			return true;
	}
	return false;
}

enum store_result keywords_translate(struct store_turn *turn, mailbox_id_t from, mailbox_id_t to,
                                     struct message *messages, size_t count, bool is_exempt)
{
	struct arena a = { 0 };
	struct mailbox m;
	struct keyword_table source;
	struct keyword_edit *ed;
	const uint16_t *slots;
	enum store_result result;

	if (from == to || !any_has_keywords(messages, count))
		return STORE_OK;
	result = result_of_kv(index_mailbox(turn->txn, from, &m));
	if (result != STORE_OK)
		return result;
	source = index_keywords(turn->txn, &m);
	ed = keyword_edit_begin(turn, to, &a);
	ed->is_exempt = is_exempt;
	if (is_exempt) {
		ed->limit = ed->has_rows ? KEYWORD_SLOTS : KEYWORD_BITS;
		ed->reserved += keywords_cost_of_mailbox(&m);
	}
	slots = translate_keyword_slots(ed, source, messages, count);
	for (size_t i = 0; i < count && ed->result == STORE_OK; i++) {
		if (messages[i].keywords != 0)
			messages[i].keywords = translate_keyword_value(ed, source, slots, messages[i].keywords);
	}
	result = keyword_edit_finish(ed);
	arena_fini(&a);
	return result;
}
