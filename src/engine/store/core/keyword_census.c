/* keyword_census.c - a message that changes or is expunged during a census gets a new modseq, and is read again. */
#include "keyword_census.h"

#include "entry_event.h"
#include "index_keywords.h"
#include "index_modseq.h"
#include "names.h"

void keyword_census_begin(const struct mailbox *m, struct keyword_census *c_r)
{
	*c_r = (struct keyword_census){ .phase = CENSUS_OF_LIVE, .modseq = m->highestmodseq + 1 };
}

void keyword_census_end(struct keyword_census *c)
{
	map_fini(&c->sets);
}

static void count_keywords_in(struct keyword_census *c, struct keyword_table table, uint64_t value, bool is_live)
{
	struct keyword_set set;
	size_t stored;

	if (!keyword_may_be_reference(value)) {
		c->used.words[0] |= value;
		c->live.words[0] |= is_live ? value : 0;
		return;
	}
	if (map_put_u64(&c->sets, value, c) != NULL)
		return;
	stored = keyword_lookup(table, value).n;
	c->set_bytes += stored > 0 ? KEYWORD_SET_COST(stored) : 0;
	keyword_slots_of(table, value, &set);
	keyword_set_join(&c->used, &set);
	if (is_live)
		keyword_set_join(&c->live, &set);
}

void keyword_census_add(struct keyword_census *c, struct keyword_table table, uint64_t value)
{
	count_keywords_in(c, table, value, true);
}

/* One of the first two phases. True: it is complete. */
static bool census_of_records(struct keyword_census *c, struct kv_txn *t, const struct mailbox *m, size_t *budget)
{
	const bool is_live = c->phase == CENSUS_OF_LIVE;
	struct index_scan scan;
	struct message msg;
	int64_t time;
	bool has;

	if (is_live)
		index_scan_messages(t, m->id, c->uid, &scan);
	else
		index_scan_kept(t, m->id, c->uid, &scan);
	while ((has = is_live ? index_next_message(&scan, &msg) : index_next_kept(&scan, &msg, &time)) &&
	       !scan.is_damaged && *budget > 0) {
		count_keywords_in(c, index_keywords(t, m), msg.keywords, is_live);
		c->uid = msg.uid + 1;
		--*budget;
	}
	if (!index_scan_end(&scan) || has)
		return false;
	c->phase = is_live ? CENSUS_OF_KEPT : CENSUS_OF_CHANGES;
	c->uid = 0;
	return true;
}

static bool census_of_changes(struct keyword_census *c, struct kv_txn *t, const struct mailbox *m, size_t *budget)
{
	struct modseq_walk w;
	struct view_change change;
	bool has;

	modseq_walk_begin(t, m->id, c->modseq, c->uid, &w);
	while ((has = modseq_walk_next(&w, &change)) && !w.scan.is_damaged && *budget > 0) {
		struct message msg;
		int64_t time;
		const enum kv_result r = change.is_gone ? index_kept(t, m->id, change.uid, &msg, &time)
		                                        : index_message(t, m->id, change.uid, &msg);

		if (r == KV_FAILED)
			break;
		if (r == KV_OK)
			count_keywords_in(c, index_keywords(t, m), msg.keywords, !change.is_gone);
		c->modseq = change.modseq;
		c->uid = change.uid + 1;
		--*budget;
	}
	has = has || w.scan.is_damaged;
	modseq_walk_end(&w);
	return !has;
}

bool keyword_census_step(struct keyword_census *c, struct kv_txn *t, const struct mailbox *m, size_t *budget)
{
	while (c->phase != CENSUS_OF_CHANGES) {
		if (!census_of_records(c, t, m, budget))
			return false;
	}
	return census_of_changes(c, t, m, budget) && !kv_has_failed(t);
}

bool keyword_census_has_all(const struct keyword_census *c, const struct mailbox *m)
{
	return keyword_set_count(&c->used) >= keyword_count(m) && c->set_bytes >= m->keyword_set_bytes;
}

/* Changes of a standby copy, and of a mailbox that is arriving, keep the modseqs of their source. */
bool keyword_census_is_possible(const struct mailbox *m)
{
	return (keyword_count(m) > 0 || m->keyword_set_bytes > 0) && !names_is_standby(m->name) &&
	       !names_is_moving(m->name) && !names_is_deleted(m->name, NULL, NULL);
}

bool keywords_may_be_freed(struct kv_txn *t, const struct mailbox *m)
{
	return !names_is_moving(m->name) && !imap_events_wait(t, m->id);
}
