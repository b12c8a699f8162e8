/* outcome_row.c - keeps the last outcome of a sample of recent users, and compares the affected ones with the others
 * over the same interval. */
#include "outcome_row.h"

#include <string.h>
#include <sys/param.h>

#define OUTCOME_PERIOD_MS 10000
#define OUTCOME_MEMORY_MS (OUTCOME_PERIODS * OUTCOME_PERIOD_MS)
#define OUTCOME_WINDOW_MS 5000
#define OUTCOME_CURRENT_MS 10000
#define OUTCOME_SERIES_GAP_MS 1500 /* overdue requests are entered once a second */
#define OUTCOME_LASTING_MS 2000
#define OUTCOME_LASTING_FAILURES 5
#define OUTCOME_PARTIAL_SHARE 20 /* one user of so many */
#define OUTCOME_WAYS 8

static uint32_t late_after_ms(bool is_bulk)
{
	return is_bulk ? 5 * OUTCOME_LATE_MS : OUTCOME_LATE_MS;
}

/* All kinds of failure are equally bad. */
static enum outcome severity_of(enum outcome outcome)
{
	return MIN(outcome, OUTCOME_FAILED);
}

static bool is_remembered(const struct outcome_user *u, uint64_t now_ms)
{
	return u->at_ms != 0 && now_ms < u->at_ms + OUTCOME_MEMORY_MS;
}

static bool is_recent_period(const struct outcome_period *p, uint64_t now_ms)
{
	return p->number + OUTCOME_PERIODS > now_ms / OUTCOME_PERIOD_MS;
}

/* The user's place, or else the one that has been unused for longest. */
static size_t place_of_user(const struct outcome_sample *sample, uint64_t user)
{
	size_t oldest = user % OUTCOME_USERS;

	for (size_t way = 0; way < OUTCOME_WAYS; way++) {
		const size_t i = (user + way) % OUTCOME_USERS;

		if (sample->users[i].user == user)
			return i;
		if (sample->users[i].at_ms < sample->users[oldest].at_ms)
			oldest = i;
	}
	return oldest;
}

/* On a busy site a user stays in the sample only briefly, so a trouble dates from the last gap between such outcomes.
 */
static uint64_t start_of_series(const struct outcome_sample *sample, enum outcome outcome, uint64_t now_ms)
{
	const struct outcome_series *s = &sample->series[severity_of(outcome)];

	return now_ms < s->last_ms + OUTCOME_SERIES_GAP_MS ? s->first_ms : now_ms;
}

static void note_user_outcome(struct outcome_sample *sample, const struct outcome_event *e, enum outcome outcome,
                              uint64_t now_ms)
{
	struct outcome_user *u = &sample->users[place_of_user(sample, e->user)];
	const bool is_known = u->user == e->user && is_remembered(u, now_ms);

	if (outcome == OUTCOME_IGNORED) {
		if (is_known && u->outcome == OUTCOME_OVERDUE)
			*u = (struct outcome_user){ 0 };
		return;
	}
	if (is_known && severity_of(outcome) < severity_of(u->outcome) && u->kind != e->kind) {
		u->other_successes++;
		return;
	}
	/* A client that has given up a request may already have repeated it with success. */
	if (is_known && u->outcome < OUTCOME_FAILED && u->at_ms + e->wait_ms > now_ms &&
	    (outcome == OUTCOME_UNANSWERED || (outcome == OUTCOME_OVERDUE && u->kind == e->kind)))
		return;
	/* A late answer is usually overdue first, which must not interrupt a series of them. */
	if (is_known && u->outcome == OUTCOME_OVERDUE && outcome == OUTCOME_LATE)
		u->repeats++;
	else if (!is_known || severity_of(outcome) != severity_of(u->outcome))
		*u = (struct outcome_user){ .user = e->user, .since_ms = start_of_series(sample, outcome, now_ms) };
	sample->series[severity_of(outcome)] = (struct outcome_series){ start_of_series(sample, outcome, now_ms),
		                                                        now_ms };
	u->repeats += outcome != OUTCOME_OVERDUE;
	u->at_ms = now_ms;
	u->kind = e->kind;
	u->outcome = outcome;
}

/* The time before a reset says nothing about the service as it is now. */
static uint32_t wait_since_reset(const struct outcome_row *r, const struct outcome_event *e, uint64_t now_ms)
{
	return (uint32_t)MIN(e->wait_ms, now_ms - MIN(now_ms, r->reset_ms));
}

void outcome_row_add(struct outcome_row *r, const struct outcome_event *e, enum outcome outcome, uint64_t now_ms)
{
	const uint64_t number = now_ms / OUTCOME_PERIOD_MS;
	const uint32_t wait_ms = wait_since_reset(r, e, now_ms);
	struct outcome_period *p = &r->periods[number % OUTCOME_PERIODS];
	enum outcome counter = outcome == OUTCOME_SHED ? OUTCOME_FAILED : outcome;

	if (p->number != number)
		*p = (struct outcome_period){ .number = number };
	if (outcome == OUTCOME_SERVED) {
		counter = e->wait_ms > late_after_ms(e->is_bulk) ? OUTCOME_LATE : OUTCOME_SERVED;
		outcome = wait_ms > late_after_ms(e->is_bulk) ? OUTCOME_LATE : OUTCOME_SERVED;
		p->slowest_ms[e->is_bulk] = MAX(p->slowest_ms[e->is_bulk], wait_ms);
		r->answered_ms = now_ms;
		if (outcome == OUTCOME_LATE && !e->is_bulk)
			r->late_ms = now_ms;
	}
	if (counter < OUTCOME_COUNTERS) {
		p->counts.of[counter]++;
		p->counts.wait_ms += e->wait_ms;
		r->total.of[counter]++;
		r->total.wait_ms += e->wait_ms;
	}
	note_user_outcome(&r->samples[OUTCOME_GROUP_ALL], e, outcome, now_ms);
	if (e->is_write)
		note_user_outcome(&r->samples[OUTCOME_GROUP_WRITES], e, outcome, now_ms);
}

void outcome_row_reset(struct outcome_row *r, uint64_t now_ms)
{
	memset(r->samples, 0, sizeof(r->samples));
	r->reset_ms = now_ms;
}

static uint64_t overdue_after_ms(const struct outcome_row *r, bool is_bulk, uint64_t now_ms)
{
	uint64_t ms = 2 * late_after_ms(is_bulk);

	for (const struct outcome_period *p = r->periods; p < r->periods + OUTCOME_PERIODS; p++) {
		if (is_recent_period(p, now_ms))
			ms = MAX(ms, 3 * (uint64_t)p->slowest_ms[is_bulk]);
	}
	return ms;
}

bool outcome_row_is_overdue(const struct outcome_row *r, const struct outcome_event *e, uint64_t now_ms)
{
	return wait_since_reset(r, e, now_ms) >= overdue_after_ms(r, e->is_bulk, now_ms);
}

bool outcome_row_is_strained(const struct outcome_row *r, uint64_t now_ms)
{
	return r->late_ms != 0 && now_ms < r->late_ms + overdue_after_ms(r, false, now_ms);
}

bool outcome_row_has_failed(const struct outcome_row *r, uint64_t user, uint64_t now_ms)
{
	const struct outcome_sample *sample = &r->samples[OUTCOME_GROUP_ALL];
	const struct outcome_user *u = &sample->users[place_of_user(sample, user)];

	return u->user == user && is_remembered(u, now_ms) && u->outcome >= OUTCOME_FAILED;
}

/* The users whose last outcome has at least some severity. */
struct user_tally {
	unsigned remembered;
	uint64_t all_repeats, latest_ms, since_ms;
	/* In the window: */
	unsigned affected, others, shed, silent;
	uint64_t repeats, other_successes;
};

/* On a quiet site, the window reaches back to the last two affected users. */
static struct user_tally tally_users(const struct outcome_sample *sample, enum outcome severity, uint64_t now_ms)
{
	struct user_tally t = { .since_ms = now_ms };
	uint64_t second_ms = 0;

	for (const struct outcome_user *u = sample->users; u < sample->users + OUTCOME_USERS; u++) {
		if (!is_remembered(u, now_ms) || u->outcome < severity)
			continue;
		t.remembered++;
		t.all_repeats += u->repeats;
		second_ms = MAX(second_ms, MIN(t.latest_ms, u->at_ms));
		t.latest_ms = MAX(t.latest_ms, u->at_ms);
		t.since_ms = MIN(t.since_ms, u->since_ms);
	}
	for (const struct outcome_user *u = sample->users; u < sample->users + OUTCOME_USERS; u++) {
		if (!is_remembered(u, now_ms) ||
		    (u->at_ms + OUTCOME_WINDOW_MS < now_ms && u->at_ms < (second_ms != 0 ? second_ms : t.latest_ms)))
			continue;
		if (u->outcome < severity) {
			t.others++;
			continue;
		}
		t.affected++;
		t.shed += u->outcome == OUTCOME_SHED;
		t.silent += u->outcome == OUTCOME_OVERDUE || u->outcome == OUTCOME_UNANSWERED;
		t.repeats += u->repeats;
		t.other_successes += u->other_successes;
	}
	return t;
}

/* A user who is alone must also see most of their requests affected. */
static bool are_most_affected(const struct user_tally *t)
{
	return t->affected > t->others && (t->affected > 1 || t->other_successes < MAX(t->repeats, 1));
}

static struct outcome_verdict judge_sample(const struct outcome_sample *sample, uint64_t now_ms)
{
	const struct user_tally failed = tally_users(sample, OUTCOME_FAILED, now_ms);
	const struct user_tally late = tally_users(sample, OUTCOME_LATE, now_ms);
	const bool has_lasted = failed.latest_ms >= failed.since_ms + OUTCOME_LASTING_MS;
	const bool is_current = now_ms < failed.latest_ms + OUTCOME_CURRENT_MS;
	struct outcome_verdict v = { .users = failed.remembered, .since_ms = failed.since_ms };

	if (are_most_affected(&failed) && (has_lasted || failed.repeats >= OUTCOME_LASTING_FAILURES)) {
		v.state = OUTCOMES_FAILING;
		v.is_silent = 2 * failed.silent >= failed.affected;
		v.blames_server = has_lasted && is_current &&
		                  (v.is_silent || failed.all_repeats >= OUTCOME_LASTING_FAILURES) &&
		                  failed.affected - failed.shed > MAX(failed.others + failed.shed, 1);
	} else if (has_lasted && is_current && failed.affected > 1 &&
	           failed.affected * OUTCOME_PARTIAL_SHARE >= failed.affected + failed.others) {
		v.state = OUTCOMES_PARTIAL;
	} else if (are_most_affected(&late) && late.affected > failed.affected && late.repeats > failed.repeats + 1) {
		v = (struct outcome_verdict){ .state = OUTCOMES_SLOW,
			                      .users = late.remembered,
			                      .since_ms = late.since_ms };
	}
	return v;
}

struct outcome_verdict outcome_row_judge(const struct outcome_row *r, uint64_t now_ms)
{
	const struct outcome_verdict all = judge_sample(&r->samples[OUTCOME_GROUP_ALL], now_ms);
	struct outcome_verdict writes = judge_sample(&r->samples[OUTCOME_GROUP_WRITES], now_ms);

	if (!writes.blames_server)
		return all;
	/* A fault that only writes meet must not be denied by another frontend's readers. */
	if (all.blames_server && all.users > writes.users)
		return all;
	writes.group = OUTCOME_GROUP_WRITES;
	writes.state = MAX(all.state, OUTCOMES_PARTIAL);
	return writes;
}

bool outcome_row_has_served(const struct outcome_row *r, enum outcome_group group, uint64_t since_ms, uint64_t now_ms)
{
	const struct outcome_user *users = r->samples[group].users;
	unsigned served = 0, failed = 0;

	for (const struct outcome_user *u = users; u < users + OUTCOME_USERS; u++) {
		if (!is_remembered(u, now_ms) || u->at_ms < since_ms)
			continue;
		if (u->outcome < OUTCOME_FAILED)
			served++;
		else
			failed++;
	}
	return served > 0 && served >= failed;
}

struct outcome_counts outcome_row_last_minute(const struct outcome_row *r, uint64_t now_ms)
{
	struct outcome_counts sum = { 0 };

	for (const struct outcome_period *p = r->periods; p < r->periods + OUTCOME_PERIODS; p++) {
		if (is_recent_period(p, now_ms))
			outcome_counts_add(&sum, &p->counts);
	}
	return sum;
}

void outcome_counts_add(struct outcome_counts *to, const struct outcome_counts *c)
{
	for (size_t i = 0; i < OUTCOME_COUNTERS; i++)
		to->of[i] += c->of[i];
	to->wait_ms += c->wait_ms;
}

uint64_t outcome_counts_sum(const struct outcome_counts *c)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < OUTCOME_COUNTERS; i++)
		sum += c->of[i];
	return sum;
}
