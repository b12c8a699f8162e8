/* intent.c - finds the row of an intent. */
#include "intent_row.h"

#define POINT_TO_ROW(op, row) [op] = &(row),
static const struct intent_row *const rows[] = { INTENTS(POINT_TO_ROW) };

uint64_t intent_cost(const struct intent *in)
{
	const struct intent_row *row = rows[in->op];
	uint64_t cost = 1024 + (row->cost != NULL ? row->cost(in) : 0);

	if (in->event.cause != EVENT_NONE)
		cost += cost < ATTRIBUTE_VALUE_MAX / 3 ? 3 * cost : ATTRIBUTE_VALUE_MAX;
	/* Sets may name many UIDs that are not there. */
	return cost > (1u << 30) ? 1u << 30 : cost;
}

enum intent_need intent_need(const struct intent *in)
{
	/* What has arrived is served, or goes. */
	const bool is_end = in->op == INTENT_ARRIVE && in->arrive.how != ARRIVE_PARCEL;

	return in->only_repeats || is_end ? INTENT_FREES : rows[in->op]->need;
}

enum store_result intent_run(struct store *s, struct intent *in, struct arena *a, struct intent_answer *out)
{
	return rows[in->op]->run(s, in, a, out);
}

uint64_t intent_count_uids(const struct uid_range *uids, size_t count)
{
	uint64_t total = 0;

	for (size_t i = 0; i < count; i++)
		total += (uint64_t)uids[i].last - uids[i].first + 1;
	return total;
}
