/* relief.c - counts the complaints of the present term, and spaces out the moves that they cause. */
#include "relief.h"

#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"

#define RELIEF_VOTE_MS 7000
#define RELIEF_OBJECTION_MS 800 /* for the other frontends to answer the first complaint */
#define RELIEF_SLOW_SYNC_MS 1000
#define RELIEF_LAG_MEMORY_MS 10000
#define RELIEF_LAG_PATIENCE_MS 10000
#define RELIEF_LAG_DEADLINE_MS 22000 /* into the trouble, for a forced move; clients wait for 30 s */
#define RELIEF_HAND_OVER_MS 1500
#define RELIEF_ASYNC_HAND_OVER_MS 12000 /* a takeover without the master leaves mail to be salvaged */
#define RELIEF_ATTEMPT_MS 30000
#define RELIEF_FUTILE_MS 45000
#define RELIEF_FIRST_GAP_MS 60000u
#define RELIEF_FUTILE_GAP_MS 300000u
#define RELIEF_MAX_MOVES 7
#define RELIEF_FORGIVEN_MS 1800000

void relief_note_term(struct relief *r, uint64_t epoch, int master, uint64_t now_ms)
{
	if (epoch == r->epoch)
		return;
	if (master != r->master && r->majority_ms > r->moved_ms && now_ms < r->majority_ms + RELIEF_VOTE_MS) {
		r->moves = MIN(r->moves + 1, RELIEF_MAX_MOVES);
		r->moved_ms = now_ms;
		r->was_futile = false;
	}
	r->epoch = epoch;
	r->master = master;
	r->vote_count = 0;
	r->asked_ms = 0;
}

bool relief_is_under_way(const struct relief *r, uint64_t now_ms)
{
	return r->asked_ms != 0 && now_ms < r->majority_ms + RELIEF_VOTE_MS;
}

static void add_relief_vote(struct relief *r, const struct relief_complaint *c, uint64_t now_ms)
{
	bool continues_series = false, has_objection_expired = false;
	size_t kept = 0;

	for (size_t i = 0; i < r->vote_count; i++) {
		if (now_ms >= r->votes[i].at_ms + RELIEF_VOTE_MS) {
			has_objection_expired |= r->votes[i].c.stance == RELIEF_OBJECTS;
			continue;
		}
		continues_series = true;
		if (r->votes[i].c.frontend != c->frontend)
			r->votes[kept++] = r->votes[i];
	}
	/* An objection only answers a complaint, so its frontend needs the time to repeat it. */
	if (!continues_series || has_objection_expired)
		r->first_vote_ms = now_ms;
	r->vote_count = kept + 1;
	r->votes = must_realloc(r->votes, r->vote_count, sizeof(*r->votes));
	r->votes[kept] = (struct relief_vote){ *c, now_ms };
}

/* A frontend that has sent nothing counts against C, so one that is cut off or of an earlier release is not ignored. */
static bool has_majority(const struct relief *r, const struct relief_complaint *c, uint64_t now_ms)
{
	size_t agreeing = 0, abstaining = 0;
	bool affects_users = false, has_objection = false;

	for (size_t i = 0; i < r->vote_count; i++) {
		const struct relief_complaint *vote = &r->votes[i].c;

		has_objection |= vote->stance == RELIEF_OBJECTS;
		if (vote->partner != c->partner)
			continue;
		if (vote->stance == RELIEF_COMPLAINS) {
			agreeing++;
			affects_users |= !vote->is_only_of_probes;
		} else if (vote->stance == RELIEF_ABSTAINS && c->kinds != 0 && (c->kinds & ~vote->kinds) == 0) {
			abstaining++;
		}
	}
	if (2 * agreeing + abstaining <= c->frontends)
		return false;
	if (affects_users || agreeing + abstaining >= c->frontends)
		return true;
	return !has_objection && now_ms >= r->first_vote_ms + RELIEF_OBJECTION_MS;
}

static unsigned unforgiven_moves(const struct relief *r, uint64_t now_ms)
{
	return r->moves - (unsigned)MIN(r->moves, (now_ms - r->majority_ms) / RELIEF_FORGIVEN_MS);
}

uint64_t relief_wait_ms(const struct relief *r, uint64_t now_ms)
{
	const unsigned moves = unforgiven_moves(r, now_ms);
	const uint64_t gap_ms = moves == 0
	                                ? 0
	                                : (r->was_futile ? RELIEF_FUTILE_GAP_MS : RELIEF_FIRST_GAP_MS) << (moves - 1);

	return gap_ms - MIN(gap_ms, now_ms - r->moved_ms);
}

/* Requests also hang if the master waits for this member. It drops such a member after ten leases, and the first
 * complaint takes seven seconds. */
static uint64_t hand_over_patience_ms(const struct relief_complaint *c, const struct relief_facts *x)
{
	const uint64_t ms = x->is_async ? RELIEF_ASYNC_HAND_OVER_MS : RELIEF_HAND_OVER_MS;

	return c->is_silent ? MAX(ms + 5500, 10 * x->lease_ms) - 5500 : ms;
}

/* The hosts may share an overload, in which one long turn of the master's loop looks like a hang. */
static bool waits_because_of_lag(const struct relief *r, const struct relief_complaint *c, const struct relief_facts *x)
{
	if (x->lagged_ms == 0 || x->now_ms >= x->lagged_ms + RELIEF_LAG_MEMORY_MS)
		return false;
	if (c->age_ms >= RELIEF_LAG_DEADLINE_MS - MIN(RELIEF_LAG_DEADLINE_MS, hand_over_patience_ms(c, x)))
		return false;
	return x->now_ms < r->first_majority_ms + RELIEF_LAG_PATIENCE_MS;
}

enum relief_step relief_note_complaint(struct relief *r, const struct relief_complaint *c, const struct relief_facts *x)
{
	const uint64_t patience_ms = hand_over_patience_ms(c, x);
	const bool has_slow_disk = x->sync_ms >= RELIEF_SLOW_SYNC_MS;

	add_relief_vote(r, c, x->now_ms);
	if (c->stance != RELIEF_COMPLAINS || !has_majority(r, c, x->now_ms))
		return RELIEF_WAIT;
	r->moves = unforgiven_moves(r, x->now_ms);
	if (x->now_ms >= r->majority_ms + RELIEF_VOTE_MS)
		r->first_majority_ms = x->now_ms;
	r->majority_ms = x->now_ms;
	r->was_futile = r->was_futile || (r->moves > 0 && x->now_ms < r->moved_ms + RELIEF_FUTILE_MS);
	if (c->partner != x->self || !x->could_take_over || relief_wait_ms(r, x->now_ms) > 0)
		return RELIEF_WAIT;
	if (x->shares_cause || (c->is_silent && has_slow_disk) || waits_because_of_lag(r, c, x))
		return RELIEF_WAIT;
	if (r->asked_ms == 0 || x->now_ms >= r->asked_ms + patience_ms + RELIEF_ATTEMPT_MS) {
		r->asked_ms = x->now_ms;
		r->has_forced = false;
		return RELIEF_ASK;
	}
	if (r->has_forced || has_slow_disk || x->now_ms < r->asked_ms + patience_ms)
		return RELIEF_WAIT;
	r->has_forced = true;
	return RELIEF_FORCE;
}

void relief_fini(struct relief *r)
{
	free(r->votes);
	*r = (struct relief){ 0 };
}
