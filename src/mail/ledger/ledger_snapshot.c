/* ledger_snapshot.c - writes a ledger as a new log. Objects get new indexes, but the numbers of changes stay. */
#include <stdlib.h>

#include "ledger_private.h"

#define MAX_OLD_BRANCHES 4096 /* from before the horizon */

struct ledger_snapshot {
	const struct ledger_content *c;
	struct buffer *to;
	uint32_t horizon;                  /* what was destroyed up to this number is forgotten */
	uint32_t *floors;                  /* by type */
	uint32_t *threads, *emails, *sets; /* the new indexes; 0: it is not written yet */
	uint32_t thread_count, email_count, set_count;
};

static void add_to_snapshot(struct ledger_snapshot *s, struct ledger_op op)
{
	ledger_op_write(s->to, &op);
}

/* Whether the object with STAMP is written. If not, states from before its end become invalid. */
static bool snapshot_keeps(struct ledger_snapshot *s, uint32_t type, const struct ledger_stamp *stamp)
{
	if (stamp->is_live || stamp->changed > s->horizon)
		return true;
	if (stamp->changed > s->floors[type])
		s->floors[type] = stamp->changed;
	return false;
}

static void snapshot_times(struct ledger_snapshot *s, const struct ledger_pairs *branches, uint32_t horizon_day)
{
	const struct ledger_pairs *days = &s->c->days;
	size_t old_branches = 0;

	s->horizon = days->count > 0 ? days->at[0].value : 0;
	for (size_t i = 0; i < days->count; i++) {
		/* The changes after an element are all of its day. */
		if (days->at[i].key < horizon_day && i + 1 < days->count)
			s->horizon = days->at[i + 1].value;
		else
			add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_DAY,
			                                       .n = { days->at[i].key, days->at[i].value } });
	}
	while (old_branches < branches->count && branches->at[old_branches].key <= s->horizon)
		old_branches++;
	for (size_t i = 0; i < branches->count; i++) {
		const struct ledger_pair *b = &branches->at[i];
		bool is_needed = i + MAX_OLD_BRANCHES >= old_branches;

		for (uint32_t type = 0; !is_needed && type < s->c->type_count; type++)
			is_needed = s->c->types[type].state >= b->key && s->c->types[type].state < b[1].key;
		if (is_needed)
			add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_BRANCH, .n = { b->key, b->value } });
	}
}

static void snapshot_types(struct ledger_snapshot *s)
{
	for (uint32_t i = 0; i < s->c->type_count; i++) {
		const struct ledger_type *t = &s->c->types[i];

		add_to_snapshot(s,
		                (struct ledger_op){ LEDGER_OP_TYPE, { i, t->state, s->floors[i] }, bytes_of(t->name) });
	}
}

static void snapshot_items(struct ledger_snapshot *s, uint32_t type)
{
	const struct ledger_type *t = ledger_items(s->c, type);
	uint32_t count = 0;

	for (const struct tracked_item *item = t->items + 1; item < t->items + t->item_count; item++) {
		if (!snapshot_keeps(s, type, &item->stamp))
			continue;
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_ITEM,
		                                       { type, ++count, item->hash, item->minor_hash, item->major },
		                                       bytes_of(item->id) });
		add_to_snapshot(s, ledger_stamp_op(type, count, &item->stamp));
	}
}

static uint32_t snapshot_thread(struct ledger_snapshot *s, uint32_t thread)
{
	const struct ledger_thread *t = ledger_thread(&s->c->l, thread);

	if (s->threads[thread] == 0) {
		s->threads[thread] = ++s->thread_count;
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_THREAD, .n = { t->id } });
		add_to_snapshot(s, ledger_stamp_op(LEDGER_TYPE_THREAD, s->thread_count, &t->stamp));
	}
	return s->threads[thread];
}

static void snapshot_emails(struct ledger_snapshot *s)
{
	const struct ledger *l = &s->c->l;

	for (uint32_t i = 1; i < l->thread_count; i++) {
		if (snapshot_keeps(s, LEDGER_TYPE_THREAD, &ledger_thread(l, i)->stamp))
			(void)snapshot_thread(s, i);
	}
	for (uint32_t i = 1; i < l->email_count; i++) {
		const struct ledger_email *e = ledger_email(l, i);
		uint32_t thread;

		if (!snapshot_keeps(s, LEDGER_TYPE_EMAIL, &e->stamp))
			continue;
		thread = snapshot_thread(s, e->thread);
		s->emails[i] = ++s->email_count;
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_EMAIL,
		                                       { s->email_count, thread, (uint64_t)e->received, e->size },
		                                       bytes_of(e->id) });
		add_to_snapshot(s, ledger_stamp_op(LEDGER_TYPE_EMAIL, s->email_count, &e->stamp));
	}
}

static void snapshot_thread_key(struct ledger_snapshot *s, uint64_t key, uint32_t thread)
{
	if (s->threads[thread] != 0)
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_KEY, .n = { key, s->threads[thread] } });
}

static void snapshot_thread_keys(struct ledger_snapshot *s)
{
	const struct hash_index *new = &s->c->new_hashes[LEDGER_THREAD_KEYS];
	struct ledger_walk w;

	ledger_tree_walk(s->c, LEDGER_THREAD_KEYS, UINT64_MAX, false, &w);
	for (const struct ledger_entry *e; (e = ledger_tree_next(&w)) != NULL;) {
		if (hash_index_get(new, e->key) == 0)
			snapshot_thread_key(s, e->key, e->value);
	}
	for (size_t i = 0; i < new->slot_count; i++)
		snapshot_thread_key(s, new->slots[i].key, new->slots[i].value);
}

static uint32_t snapshot_keywords(struct ledger_snapshot *s, uint32_t set)
{
	if (set != 0 && s->sets[set] == 0) {
		s->sets[set] = ++s->set_count;
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_KEYWORDS, .text = s->c->sets[set].text });
	}
	return s->sets[set];
}

static void snapshot_folders(struct ledger_snapshot *s)
{
	const struct ledger *l = &s->c->l;
	struct ledger_walk w;
	uint32_t count = 0;

	for (const struct ledger_folder *f = l->folders + 1; f < l->folders + l->folder_count; f++) {
		if (f->id == NULL)
			continue;
		add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_FOLDER,
		                                       { ++count, f->uidvalidity, f->modseq, f->shares_seen },
		                                       bytes_of(f->id) });
		ledger_tree_walk(s->c, LEDGER_UIDS + (uint32_t)(f - l->folders), 0, true, &w);
		for (const struct ledger_entry *e; (e = ledger_tree_next(&w)) != NULL;) {
			const struct ledger_copy *copy = ledger_copy(l, e->value);
			const uint32_t set = snapshot_keywords(s, copy->keywords);

			add_to_snapshot(s, (struct ledger_op){ LEDGER_OP_COPY, .n = { count, copy->uid,
			                                                              s->emails[copy->email], set } });
		}
	}
}

void ledger_write_snapshot(const struct ledger_content *c, uint32_t horizon, struct buffer *to)
{
	struct ledger_pairs branches = { 0 };
	struct ledger_snapshot s = {
		.c = c,
		.to = to,
		.floors = must_calloc(c->type_count, sizeof(uint32_t)),
		.threads = must_calloc(c->l.thread_count, sizeof(uint32_t)),
		.emails = must_calloc(c->l.email_count, sizeof(uint32_t)),
		.sets = must_calloc(c->set_count, sizeof(uint32_t)),
	};

	for (uint32_t i = 0; i < c->type_count; i++)
		s.floors[i] = c->types[i].floor;
	ledger_tree_list(c, LEDGER_BRANCHES, &branches);
	snapshot_times(&s, &branches, horizon);
	free(branches.at);
	snapshot_types(&s);
	for (uint32_t i = LEDGER_FIXED_TYPES; i < c->type_count; i++)
		snapshot_items(&s, i);
	snapshot_emails(&s);
	snapshot_thread_keys(&s);
	snapshot_folders(&s);
	snapshot_types(&s); /* again, with the raised floors */
	free(s.floors);
	free(s.threads);
	free(s.emails);
	free(s.sets);
}
