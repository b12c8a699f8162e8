/* outcome_trend.h - steadies the reported state of an overloaded service, whose verdict changes every few seconds.
 * A state that occurs once ends with its verdict. One that returns is held until it has stayed away. Pure. */
#ifndef ROOST_BASE_OUTCOME_TREND_H
#define ROOST_BASE_OUTCOME_TREND_H

#include "outcome_row.h"

/* Zero-initialise. */
struct outcome_trend {
	enum outcome_state last;
	struct outcome_spell {
		uint64_t first_ms, last_ms; /* last_ms is 0 if the state has not occurred */
		unsigned users;
		bool has_returned;
	} spells[OUTCOMES_FAILING + 1];
};

/* Record the verdict V. Failures without IS_OVERLOADED are never held. */
void outcome_trend_add(struct outcome_trend *t, const struct outcome_verdict *v, bool is_overloaded, uint64_t now_ms);
/* Raise *V to the worst state that is held. Returns whether its state is one that keeps returning. */
bool outcome_trend_apply(const struct outcome_trend *t, struct outcome_verdict *v, uint64_t now_ms);

#endif
