/* parcel_keywords.c - numbers the keywords of a mailbox consecutively for a target of a lower format level. */
#include "parcel_keywords.h"

#include "entry_event.h"
#include "index_keywords.h"
#include "names.h"
#include "parcel.h"
#include "store_view.h"
#include "view_find.h"

bool old_keywords_of(struct kv_txn *t, const struct mailbox *m, struct old_keywords *o_r, struct fault *why)
{
	struct keyword_set gaps = { 0 };
	struct buffer stored = { 0 };
	struct keyword_walk w;
	unsigned next = 0;

	*o_r = (struct old_keywords){ .is_needed = m->keyword_version != 0 || m->keyword_set_bytes != 0,
		                      .table = index_keywords(t, m) };
	if (!o_r->is_needed)
		return true;
	if (keyword_count(m) > KEYWORD_BITS)
		return fault_set(
			why, FAULT_LIMIT,
			"%.*s has %u keywords, but the new server supports only %d: upgrade all its members first",
			BYTES_FMT(m->name), keyword_count(m), KEYWORD_BITS);
	for (keyword_walk_all(o_r->table, &w); keyword_walk_next_slot(&w); next++) {
		for (; next < w.slot; next++)
			keyword_set_add(&gaps, next);
		keyword_set_add(&o_r->named, w.slot);
	}
	keyword_set_write(&stored, &gaps);
	o_r->gaps = stored.n > 0 ? entry_hash(buffer_bytes(&stored)) | 1 : 0;
	buffer_fini(&stored);
	if ((o_r->gaps != 0 || m->keyword_set_bytes != 0) && imap_events_wait(t, m->id))
		return fault_set(
			why, FAULT_LIMIT,
			"%.*s has IMAP events whose keywords the new server cannot read: wait for its Sieve script, or upgrade that server",
			BYTES_FMT(m->name));
	return true;
}

static unsigned rank_of_keyword_slot(const struct keyword_set *named, unsigned slot)
{
	unsigned rank = (unsigned)__builtin_popcountll(named->words[slot / 64] & (((uint64_t)1 << slot % 64) - 1));

	for (unsigned i = 0; i < slot / 64; i++)
		rank += (unsigned)__builtin_popcountll(named->words[i]);
	return rank;
}

uint64_t old_keywords_mask(const struct old_keywords *o, uint64_t value)
{
	struct keyword_walk w;
	uint64_t mask = 0;

	if (!o->is_needed)
		return value;
	for (keyword_walk_begin(o->table, value, &w); keyword_walk_next_slot(&w);) {
		if (keyword_set_has(&o->named, w.slot))
			mask |= (uint64_t)1 << rank_of_keyword_slot(&o->named, w.slot);
	}
	return mask;
}

void old_keywords_rewrite(const struct old_keywords *o, struct mailbox *record)
{
	struct keyword_walk w;
	struct bytes name;

	if (!o->is_needed)
		return;
	record->keyword_count = record->keyword_version = record->keyword_rows = record->keyword_set_bytes = 0;
	for (keyword_walk_all(o->table, &w); keyword_walk_next(&w, &name);)
		record->keywords[record->keyword_count++] = name;
}

bool parcel_fits_target(struct store_view *v, const struct parcel_tree *tree, struct fault *why)
{
	struct old_keywords old;
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool fits = true;

	if (tree->target_level >= STORE_LEVEL_KEYWORD_SETS)
		return true;
	store_view_tree(v, tree->root, &it);
	while (fits && view_names_next(&it, &name, &id)) {
		if (index_mailbox(store_view_txn(v), id, &m) == KV_OK)
			fits = old_keywords_of(store_view_txn(v), &m, &old, why);
	}
	view_names_end(&it);
	return fits;
}
