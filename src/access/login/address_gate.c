/* address_gate.c - admits one address's attempts. All counts are derived from its list of guesses. */
#include "address_gate.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "json.h"

#define RESERVE_PERIOD_MS 3600000u
#define RESERVE_PARTS 5
#define MIN_RESERVE 15
#define MAX_RESERVE (GATE_MAX_GUESSES / 3)
#define GUESS_MEMORY_MS (7 * 24 * 3600000u) /* after its last repetition; longer than a weekend */
#define MAX_GATE_POLL_MS 1000
#define MAX_CAUSES 5

struct gate_guess {
	struct list by_age;
	uint64_t name, what, first_ms, last_ms;
	bool is_from_reserve, is_abandoned;
	char user[];
};

uint64_t gate_delay_ms(const struct gate_rules *r, unsigned n)
{
	uint64_t ms = n > 0 ? r->delay_ms : 0;

	for (; n > 1 && ms > 0 && ms < r->delay_max_ms; n--)
		ms *= 2;
	return MIN(ms, r->delay_max_ms);
}

void gate_init(struct address_gate *g)
{
	*g = (struct address_gate){ 0 };
	list_init(&g->guesses);
	for (size_t i = 0; i < GATE_LANES; i++) {
		list_init(&g->waiting[i]);
		list_init(&g->checking[i]);
	}
}

/* ---- guesses ---- */

static struct gate_guess *guess_at(struct list *m)
{
	return LIST_OBJECT(m, struct gate_guess, by_age);
}

static void forget_guess(struct address_gate *g, struct gate_guess *guess)
{
	list_remove(&guess->by_age);
	free(guess);
	g->guess_count--;
}

void gate_fini(struct address_gate *g)
{
	LIST_EACH(m, &g->guesses)
	forget_guess(g, guess_at(m));
}

/* NAME 0: at any name. */
static unsigned count_guesses(const struct address_gate *g, const struct gate_rules *r, uint64_t name, uint64_t now)
{
	unsigned n = 0;

	for (struct list *m = g->guesses.prev; m != &g->guesses && guess_at(m)->first_ms + r->forget_ms > now;
	     m = m->prev)
		n += name == 0 || guess_at(m)->name == name;
	return n;
}

unsigned gate_recent_guesses(const struct address_gate *g, const struct gate_rules *r, uint64_t now)
{
	return count_guesses(g, r, 0, now);
}

static struct gate_guess *find_guess(const struct address_gate *g, uint64_t what, uint64_t now)
{
	for (struct list *m = g->guesses.prev; what != 0 && m != &g->guesses; m = m->prev) {
		if (guess_at(m)->what == what && guess_at(m)->last_ms + GUESS_MEMORY_MS > now)
			return guess_at(m);
	}
	return NULL;
}

/* The guess that was repeated longest ago, so that a guesser does not push out the password of an outdated device.
 * Those of the last hour stay if possible, because they still count. */
static struct gate_guess *least_useful_guess(const struct address_gate *g, uint64_t now)
{
	struct gate_guess *least = guess_at(g->guesses.next);

	LIST_EACH(m, &g->guesses)
	{
		if (guess_at(m)->first_ms + RESERVE_PERIOD_MS <= now && guess_at(m)->last_ms < least->last_ms)
			least = guess_at(m);
	}
	return least;
}

static void add_guess(struct address_gate *g, const struct gate_attempt *a, bool is_abandoned, uint64_t now)
{
	const size_t size = strlen(a->user) + 1;
	struct gate_guess *guess = must_calloc(1, sizeof(*guess) + size);

	if (g->guess_count == GATE_MAX_GUESSES)
		forget_guess(g, least_useful_guess(g, now));
	guess->name = a->name;
	guess->what = a->what;
	guess->first_ms = guess->last_ms = now;
	guess->is_from_reserve = a->lane == LANE_RESERVE;
	guess->is_abandoned = is_abandoned;
	memcpy(guess->user, a->user, size);
	list_push(&g->guesses, &guess->by_age);
	g->guess_count++;
}

struct gate_cause {
	const struct gate_guess *guess;
	unsigned count;
};

static int compare_causes(const void *left, const void *right)
{
	const struct gate_cause *a = left, *b = right;

	return a->count != b->count ? (int)b->count - (int)a->count : strcmp(a->guess->user, b->guess->user);
}

void gate_add_causes(const struct address_gate *g, const struct gate_rules *r, uint64_t now, struct buffer *to)
{
	struct gate_cause causes[GATE_MAX_GUESSES] = { 0 };
	size_t n = 0;

	LIST_EACH(m, &g->guesses)
	{
		const struct gate_guess *guess = guess_at(m);
		size_t i = 0;

		if (guess->user[0] == '\0' || guess->first_ms + MAX(r->forget_ms, RESERVE_PERIOD_MS) <= now)
			continue;
		while (i < n && causes[i].guess->name != guess->name)
			i++;
		causes[i].guess = guess;
		causes[i].count++;
		n += i == n;
	}
	qsort(causes, n, sizeof(*causes), compare_causes);
	for (size_t i = 0; i < MIN(n, MAX_CAUSES); i++) {
		buffer_add_str(to, i > 0 ? ",{" : "{");
		json_key_string(to, "user", bytes_of(causes[i].guess->user));
		json_key_u64(to, "guesses", causes[i].count);
		buffer_add_u8(to, '}');
	}
}

/* ---- lanes ---- */

static struct gate_attempt *attempt_at(struct list *m)
{
	return LIST_OBJECT(m, struct gate_attempt, in_lane);
}

static enum gate_lane turn_lane_of(const struct gate_attempt *a)
{
	return a->user[0] != '\0' ? LANE_KNOWN_TURN : LANE_TURN;
}

static void join_lane(struct address_gate *g, struct gate_attempt *a, enum gate_lane lane)
{
	list_remove(&a->in_lane);
	a->lane = lane;
	list_push(&g->waiting[lane], &a->in_lane);
}

static bool is_turn_free(const struct address_gate *g, uint64_t now)
{
	return g->next_turn_ms <= now && list_is_empty(&g->checking[LANE_KNOWN_TURN]) &&
	       list_is_empty(&g->checking[LANE_TURN]);
}

/* The reserve's running checks of other passwords for A's name. */
static unsigned count_rival_checks(const struct address_gate *g, const struct gate_attempt *a)
{
	unsigned n = 0;

	LIST_EACH(m, &g->checking[LANE_RESERVE])
	n += attempt_at(m)->name == a->name && (a->what == 0 || attempt_at(m)->what != a->what);
	return n;
}

/* With IF_ALL_FAIL, the reserve's running checks count as guesses. An address without recent guesses opens one part to
 * everybody, so that its first logins are checked concurrently. */
static bool fits_reserve(const struct address_gate *g, const struct gate_rules *r, const struct gate_attempt *a,
                         bool if_all_fail, uint64_t now)
{
	const uint64_t size = MIN(MAX(RESERVE_PERIOD_MS / MAX(r->delay_max_ms, 1) / 3, MIN_RESERVE), MAX_RESERVE);
	const struct list *running = &g->checking[LANE_RESERVE];
	const bool is_known = a->user[0] != '\0';
	unsigned closed = is_known ? count_guesses(g, r, a->name, now)
	                           : RESERVE_PARTS - 1 + count_guesses(g, r, 0, now);
	unsigned used = 0;

	for (struct list *m = g->guesses.prev; m != &g->guesses && guess_at(m)->first_ms + RESERVE_PERIOD_MS > now;
	     m = m->prev)
		used += guess_at(m)->is_from_reserve;
	for (struct list *m = running->next; if_all_fail && m != running; m = m->next)
		used++;
	if (is_known && if_all_fail)
		closed += count_rival_checks(g, a);
	if (is_known && closed < RESERVE_PARTS)
		closed = a->is_overdue ? 0 : MAX(closed, 1);
	return closed < RESERVE_PARTS && used < size * (RESERVE_PARTS - closed) / RESERVE_PARTS;
}

static void admit_first(struct address_gate *g, enum gate_lane lane, const struct gate_attempt *caller)
{
	struct gate_attempt *a;

	if (list_is_empty(&g->waiting[lane]))
		return;
	a = attempt_at(list_shift(&g->waiting[lane]));
	list_push(&g->checking[lane], &a->in_lane);
	a->is_admitted = true;
	if (a != caller)
		a->wake(a);
}

/* The reserve's first attempt waits for running checks, unless it would block the lane with a flood at one name. */
static void admit_waiting(struct address_gate *g, const struct gate_rules *r, const struct gate_attempt *caller,
                          uint64_t now)
{
	LIST_EACH(m, &g->waiting[LANE_RESERVE])
	{
		struct gate_attempt *a = attempt_at(m);

		if (fits_reserve(g, r, a, true, now))
			admit_first(g, LANE_RESERVE, caller);
		else if (fits_reserve(g, r, a, false, now) && (a->what == 0 || count_rival_checks(g, a) < 2))
			break;
		else
			join_lane(g, a, turn_lane_of(a));
	}
	if (is_turn_free(g, now))
		admit_first(g, list_is_empty(&g->waiting[LANE_KNOWN_TURN]) ? LANE_TURN : LANE_KNOWN_TURN, caller);
	if (list_is_empty(&g->checking[LANE_REPETITION]))
		admit_first(g, LANE_REPETITION, caller);
}

void gate_clear(struct address_gate *g, const struct gate_rules *r, uint64_t now)
{
	LIST_EACH(m, &g->guesses)
	forget_guess(g, guess_at(m));
	g->next_turn_ms = 0;
	admit_waiting(g, r, NULL, now);
}

void gate_enter(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, bool is_exempt,
                uint64_t now)
{
	const struct gate_guess *earlier = is_exempt ? NULL : find_guess(g, a->what, now);

	list_init(&a->in_lane);
	a->lane = GATE_LANES;
	a->is_admitted = is_exempt;
	a->entered_ms = now;
	if (is_exempt)
		return;
	admit_waiting(g, r, NULL, now);
	if (earlier != NULL && !earlier->is_abandoned)
		join_lane(g, a, LANE_REPETITION);
	else
		join_lane(g, a,
		          is_turn_free(g, now) || !fits_reserve(g, r, a, false, now) ? turn_lane_of(a) : LANE_RESERVE);
	admit_waiting(g, r, a, now);
}

/* An attempt outlasts two pauses and their checks: the current one, and that of a guesser who is next in line. */
static bool misses_turn(const struct address_gate *g, const struct gate_rules *r, const struct gate_attempt *a,
                        uint64_t now)
{
	return !a->is_admitted && a->lane == turn_lane_of(a) &&
	       g->next_turn_ms > MAX(now, a->entered_ms + r->delay_max_ms * 10 / 3);
}

enum gate_state gate_poll(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, uint64_t now,
                          uint64_t *wait_ms_r)
{
	if (misses_turn(g, r, a, now) && a->lane == LANE_KNOWN_TURN && !a->is_overdue) {
		a->is_overdue = true;
		join_lane(g, a, LANE_RESERVE);
	}
	if (!a->is_admitted)
		admit_waiting(g, r, a, now);
	if (a->is_admitted)
		return GATE_ADMITTED;
	if (a->lane == turn_lane_of(a) && g->next_turn_ms > now)
		*wait_ms_r = g->next_turn_ms - now;
	else /* a running check may begin a pause */
		*wait_ms_r = MIN(MAX(r->delay_max_ms / 4, 1), MAX_GATE_POLL_MS);
	return misses_turn(g, r, a, now) ? GATE_REFUSED : GATE_WAITS;
}

bool gate_leave(struct address_gate *g, const struct gate_rules *r, struct gate_attempt *a, enum gate_outcome outcome,
                uint64_t now)
{
	struct gate_guess *earlier = outcome == GATE_UNCHECKED ? NULL : find_guess(g, a->what, now);
	const bool is_guess = outcome == GATE_WRONG ? earlier == NULL || earlier->is_abandoned
	                                            : outcome == GATE_ABANDONED && earlier == NULL;

	list_remove(&a->in_lane);
	if (is_guess)
		add_guess(g, a, outcome == GATE_ABANDONED, now);
	else if (earlier != NULL && outcome == GATE_RIGHT)
		forget_guess(g, earlier);
	else if (earlier != NULL)
		earlier->last_ms = now;
	if (is_guess && a->lane == turn_lane_of(a))
		g->next_turn_ms = now + gate_delay_ms(r, count_guesses(g, r, 0, now)) * 3 / 2;
	admit_waiting(g, r, NULL, now);
	return is_guess;
}
