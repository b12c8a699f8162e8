/* outcome_trend.c - remembers when each state of a service has last occurred, and whether it has returned. */
#include "outcome_trend.h"

#define RETURNS_AFTER_MS 5000 /* from its start; the verdict also wavers while the backlog of a fault is served */
#define RETURNS_WITHIN_MS 60000
#define HELD_FOR_MS 45000

void outcome_trend_add(struct outcome_trend *t, const struct outcome_verdict *v, bool is_overloaded, uint64_t now_ms)
{
	struct outcome_spell *spell = &t->spells[v->state];
	const bool was_better = t->last < v->state;

	t->last = v->state;
	if (v->state == OUTCOMES_OK)
		return;
	if (v->state != OUTCOMES_SLOW && !is_overloaded)
		return;
	if (spell->last_ms == 0 || now_ms >= spell->last_ms + RETURNS_WITHIN_MS)
		*spell = (struct outcome_spell){ .first_ms = now_ms };
	else if (was_better && now_ms >= spell->first_ms + RETURNS_AFTER_MS)
		spell->has_returned = true;
	spell->last_ms = now_ms;
	spell->users = v->users;
}

bool outcome_trend_apply(const struct outcome_trend *t, struct outcome_verdict *v, uint64_t now_ms)
{
	for (enum outcome_state state = OUTCOMES_FAILING; state > OUTCOMES_OK && state >= v->state; state--) {
		const struct outcome_spell *spell = &t->spells[state];

		if (!spell->has_returned || now_ms >= spell->last_ms + HELD_FOR_MS)
			continue;
		if (state > v->state)
			v->users = spell->users;
		v->state = state;
		v->since_ms = spell->first_ms;
		return true;
	}
	return false;
}
