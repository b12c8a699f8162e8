/* ops_upkeep.c - intents that a member submits to maintain its partition. */
#include "intent_row.h"
#include "store_digest.h"
#include "turn_private.h"

static enum store_result run_level(struct store_turn *turn, struct intent *in, struct arena *a,
                                   struct intent_answer *out)
{
	const uint64_t level = in->level.level;
	struct entry e = { .type = ENTRY_LEVEL, .level = level };

	(void)a;
	(void)out;
	return level <= store_format_level(turn->store) || level > STORE_FORMAT_LEVEL ? STORE_BAD
	                                                                              : turn_entry(turn, &e);
}

const struct intent_row intent_level = { INTENT_GROWS, NULL, run_level, ROUTE_NAMED, NULL, NULL, NULL };

static enum store_result run_digest(struct store_turn *turn, struct intent *in, struct arena *a,
                                    struct intent_answer *out)
{
	struct entry_digest slice[DIGEST_MAILBOXES];
	struct entry e = { .type = ENTRY_DIGEST, .digest.slice = slice };
	enum store_result result = digest_fill(turn->store, turn->txn, &e) ? turn_entry(turn, &e) : STORE_FAILED;

	if (result == STORE_OK)
		digest_note_written(turn->store, &e);
	return result;
}

static uint64_t cost_of_digest(const struct intent *in)
{
	(void)in;
	return 4096;
}

const struct intent_row intent_digest = { INTENT_GROWS, cost_of_digest, run_digest, ROUTE_NAMED, NULL, NULL, NULL };

static enum store_result run_renew(struct store_turn *turn, struct intent *intent, struct arena *a,
                                   struct intent_answer *out)
{
	const struct intent_renew *in = &intent->renew;
	struct entry e = {
		.type = ENTRY_RENEW, .renew.progress = in->progress, .count = in->count, .renew.bodies = in->at
	};

	for (size_t i = 0; i < in->count; i++) {
		if (in->at[i].structure.n > STRUCTURE_MAX)
			return STORE_BAD;
	}
	return store_format_level(turn->store) < STORE_LEVEL_RENEW ? STORE_BAD : turn_entry(turn, &e);
}

static uint64_t cost_of_renew(const struct intent *in)
{
	uint64_t cost = 0;

	for (size_t i = 0; i < in->renew.count; i++)
		cost += RENEWED_ROW + in->renew.at[i].structure.n;
	return cost;
}

const struct intent_row intent_renew = { INTENT_GROWS, cost_of_renew, run_renew, ROUTE_NAMED, NULL, NULL, NULL };
