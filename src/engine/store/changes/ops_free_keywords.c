/* ops_free_keywords.c - frees the names and sets of keywords that a census has not found in use. */
#include "arena_grow.h"
#include "index_keywords.h"
#include "index_term.h"
#include "intent_row.h"
#include "ops_keywords_private.h"
#include "ops_mailbox.h"
#include "store_level.h"

#define MAX_FREED_SETS 4000 /* in one entry */
#define MAX_FREED_BYTES ((KEYWORD_SLOTS + MAX_FREED_SETS) * ENTRY_KEYWORD_ROW_BYTES)

void keyword_rows_add(struct keyword_rows *rows, struct arena *a, uint64_t key, struct bytes value)
{
	struct entry *e = &rows->e;

	e->keyword_rows = arena_grow(a, e->keyword_rows, e->count, &rows->cap, sizeof(*e->keyword_rows));
	e->keyword_rows[e->count++] = (struct entry_keyword_row){ key, value };
	rows->bytes += ENTRY_KEYWORD_ROW_BYTES + value.n;
}

enum store_result keyword_rows_write(struct store_turn *turn, struct keyword_rows *rows, uint64_t reserved)
{
	const enum store_result result = rows->bytes > reserved
	                                         ? turn_reserve(turn, rows->bytes + intent_cost(turn->intent))
	                                         : STORE_OK;

	return result == STORE_OK && rows->e.count > 0 ? turn_entry(turn, &rows->e) : result;
}

static void list_unused_sets(struct kv_txn *t, const struct keyword_census *c, uint64_t *next_set, struct arena *a,
                             struct keyword_rows *rows)
{
	struct index_scan scan;
	struct bytes set;
	uint64_t reference;
	size_t examined = 0;

	index_scan_keyword_sets(t, rows->e.mailbox, *next_set, &scan);
	*next_set = 0;
	while (*next_set == 0 && index_next_keyword_set(&scan, &reference, &set)) {
		if (rows->e.count == MAX_FREED_SETS || examined++ == KEYWORD_CENSUS_STEP)
			*next_set = reference;
		else if (map_get_u64(&c->sets, reference) == NULL)
			keyword_rows_add(rows, a, reference, BYTES_NONE);
	}
	index_scan_close(&scan);
}

/* An unused set that remains may have slots that are free. It is harmless, because a set is found by its slots. */
static void list_unused_keywords(struct kv_txn *t, const struct mailbox *m, const struct keyword_census *c,
                                 uint64_t *next_set, struct arena *a, struct keyword_rows *rows_r)
{
	struct keyword_walk w;

	*rows_r = (struct keyword_rows){ .e = { .type = ENTRY_KEYWORD_ROWS, .mailbox = m->id } };
	list_unused_sets(t, c, next_set, a, rows_r);
	for (keyword_walk_all(index_keywords(t, m), &w); keyword_walk_next_slot(&w);) {
		if (!keyword_set_has(&c->used, w.slot))
			keyword_rows_add(rows_r, a, w.slot, BYTES_NONE);
	}
}

enum store_result keywords_free_unused(struct store_turn *turn, const struct mailbox *m, const struct keyword_census *c,
                                       uint64_t *next_set, struct arena *a)
{
	const uint64_t reserved = turn->intent->op == INTENT_FREE_KEYWORDS ? MAX_FREED_BYTES : KEYWORDS_COST / 2;
	struct keyword_rows rows;

	list_unused_keywords(turn->txn, m, c, next_set, a, &rows);
	return keyword_rows_write(turn, &rows, reserved);
}

/* As store_view_epoch() counts terms. */
static bool is_of_current_term(struct kv_txn *t, epoch_t epoch)
{
	struct store_term term;

	return epoch == (index_term(t, &term) == KV_OK ? term.epoch : 0);
}

static enum store_result run_free_keywords(struct store_turn *turn, struct intent *intent, struct arena *a,
                                           struct intent_answer *out)
{
	struct intent_free_keywords *in = &intent->free_keywords;
	size_t budget = KEYWORD_CENSUS_STEP;
	struct mailbox m;
	enum store_result result = result_of_kv(index_mailbox(turn->txn, in->mailbox, &m));

	if (store_level_in_turn(turn->store) < STORE_LEVEL_KEYWORD_SETS)
		return STORE_BAD;
	if (result != STORE_OK)
		return result;
	if (!is_of_current_term(turn->txn, in->epoch) || !keyword_census_is_possible(&m) ||
	    !keywords_may_be_freed(turn->txn, &m) || !keyword_census_step(in->census, turn->txn, &m, &budget))
		return STORE_CONFLICT;
	result = keywords_free_unused(turn, &m, in->census, &in->next_set, a);
	out->is_partial = in->next_set != 0;
	return result;
}

static uint64_t cost_of_free_keywords(const struct intent *in)
{
	(void)in;
	return MAX_FREED_BYTES;
}

/* A frozen move need not wait for it, because no message changes. */
const struct intent_row intent_free_keywords = {
	INTENT_GROWS, cost_of_free_keywords, run_free_keywords, ROUTE_NAMED, NULL, NULL, NULL
};
