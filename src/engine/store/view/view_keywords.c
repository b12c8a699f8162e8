/* view_keywords.c - the keywords of a mailbox in a view. */
#include "view_keywords.h"

#include "index_keywords.h"
#include "keyword_census.h"
#include "store_view_private.h"

struct keyword_table store_view_keywords(struct store_view *v, const struct mailbox *m)
{
	mailbox_id_t id = m->id;
	struct keyword_table table = index_keywords(view_part(v, &id)->txn, m);

	table.id = id;
	return table;
}

/* The same census as the writer's, when a new name exceeds the limit. */
static bool census_finds_room(struct kv_txn *t, const struct mailbox *m, unsigned limit)
{
	struct keyword_census c;
	size_t budget = KEYWORD_CENSUS_STEP;
	unsigned remaining = keyword_count(m);

	keyword_census_begin(m, &c);
	if (keyword_census_step(&c, t, m, &budget) && keywords_may_be_freed(t, m))
		remaining = keyword_set_count(&c.used);
	keyword_census_end(&c);
	return c.phase != CENSUS_OF_LIVE && keyword_set_count(&c.live) < limit && remaining < KEYWORD_SLOTS;
}

bool store_view_accepts_keyword(struct store_view *v, const struct mailbox *m, unsigned limit)
{
	struct mailbox local;

	if (keyword_count(m) < limit)
		return true;
	local = *m;
	v = view_part(v, &local.id);
	return store_format_level(v->store) < STORE_LEVEL_KEYWORD_SETS ||
	       (m->exists <= KEYWORD_CENSUS_STEP && census_finds_room(v->txn, &local, limit));
}
