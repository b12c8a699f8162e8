/* fitness.c - a member is slow if its delay is sustained, above the limit, and several times that of a partner. It is
 * sound if its delays are known to be below the limit. Many members are neither, and nothing is done for their sake. */
#include "fitness.h"

#include "replica_private.h"

#define SLOW_FACTOR 4
#define LATE_SYNCS_PER_LEASE 10 /* two such syncs take as long as the interval between beacons */
#define REPORT_FRESH_MS 3000
#define VERDICT_UNSUPPORTED_MS 60000
#define FLAPPING_DROPS 3
#define FLAPPING_FIRST_WAIT_MS 10000u
#define FLAPPING_NAMED_MS 90000
#define DROP_FORGIVEN_MS 300000
#define PARDON_MS 600000
#define HAND_OVER_FIRST_GAP_MS 300000u
#define HAND_OVER_FIRST_ROOM_GAP_MS 60000u
#define HAND_OVER_DOUBLINGS 8
#define HAND_OVERS_FORGOTTEN_MS (48 * 3600000u)

void fitness_note_report(struct fitness *f, size_t member, const struct fitness_report *report, uint64_t now_ms)
{
	struct fitness_member *m = &f->members[member];

	if (m->record.process != report->process) {
		/* A restarted member may also be at another distance. */
		*m = (struct fitness_member){ .record.process = report->process };
	}
	m->report = *report;
	m->reported_ms = now_ms;
}

void fitness_note_answer(struct fitness *f, size_t member, uint64_t round_trip_ms)
{
	struct fitness_member *m = &f->members[member];

	if (!m->has_answered || round_trip_ms < m->shortest_ms)
		m->shortest_ms = round_trip_ms;
	m->has_answered = true;
	timing_add(&m->answers, round_trip_ms - m->shortest_ms);
}

void fitness_end_round(struct fitness *f)
{
	for (size_t i = 0; i < f->count; i++)
		timing_end_round(&f->members[i].answers);
}

/* Evidence. */

static bool set_has(member_set_t set, size_t member)
{
	return (set & MEMBER_BIT(member)) != 0;
}

static bool has_fresh_report(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	const uint64_t at = f->members[i].reported_ms;

	return at != 0 && x->now_ms < at + REPORT_FRESH_MS + x->lease_ms && !set_has(x->excused, i);
}

static bool is_comparable(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	return set_has(x->in_sync, i) && has_fresh_report(f, x, i);
}

static bool stands_out(const struct fitness_facts *x, uint32_t ms, uint32_t others_ms)
{
	return ms >= x->slow_ms && others_ms < x->slow_ms && ms / SLOW_FACTOR >= others_ms;
}

/* The sustained delay of member I's answers, if neither end's loop or load explains it. Otherwise 0. */
static uint32_t network_delay(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	const struct fitness_report *own = &f->members[f->self].report, *other = &f->members[i].report;
	const uint32_t ms = timing_summarize(&f->members[i].answers).low;

	return !own->is_busy && stands_out(x, ms, timing_worst(own->loop, other->loop).high) ? ms : 0;
}

/* The master's own pauses also delay the answers that it reads. */
static bool answers_in_time(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	const uint32_t ms = timing_summarize(&f->members[i].answers).high;

	return ms != TIMING_UNKNOWN && ms < x->slow_ms + 2 * (uint64_t)f->members[f->self].report.loop.high;
}

/* If several replicas all answer late, the master's network is the suspect. */
static uint32_t blamed_network_delay(const struct fitness *f, const struct fitness_facts *x, size_t suspect)
{
	uint32_t least_ms = UINT32_MAX;
	size_t replicas = 0, punctual = 0;

	for (size_t i = 0; i < f->count; i++) {
		if (i == f->self || !is_comparable(f, x, i))
			continue;
		replicas++;
		punctual += answers_in_time(f, x, i);
		if (network_delay(f, x, i) < least_ms)
			least_ms = network_delay(f, x, i);
	}
	if (suspect == f->self)
		return replicas > 1 ? least_ms : 0;
	/* A member outside the set may be catching up, which saturates its connection. */
	return set_has(x->in_sync, suspect) && (replicas == 1 || punctual > 0) ? network_delay(f, x, suspect) : 0;
}

static bool has_sound_timings(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	const struct fitness_report *r = &f->members[i].report;

	return has_fresh_report(f, x, i) && set_has(x->present, i) && r->sync.high < x->slow_ms &&
	       r->loop.high < x->slow_ms && (i == f->self || answers_in_time(f, x, i));
}

/* A partner that has just become slow too is no standard for comparison. */
static uint32_t recent_delay(struct timing_summary s)
{
	return s.last > s.high ? s.last : s.high;
}

static enum slow_cause find_cause(const struct fitness *f, const struct fitness_facts *x, size_t suspect,
                                  uint32_t *ms_r)
{
	const struct fitness_report *r = &f->members[suspect].report;
	bool has_slow_disk = false, has_pauses = false;

	for (size_t i = 0; i < f->count; i++) {
		const struct fitness_report *other = &f->members[i].report;

		if (i == suspect || !is_comparable(f, x, i))
			continue;
		has_slow_disk |= r->sync.last >= x->slow_ms && stands_out(x, r->sync.low, recent_delay(other->sync));
		has_pauses |= !r->is_busy && r->loop.last >= x->slow_ms &&
		              stands_out(x, r->loop.low, recent_delay(other->loop));
	}
	/* Pauses also stretch syncs, and a loop sometimes waits for its disk. */
	if (has_slow_disk && (!has_pauses || r->sync.low >= r->loop.low)) {
		*ms_r = r->sync.low;
		return SLOW_DISK;
	}
	*ms_r = has_pauses ? r->loop.low : blamed_network_delay(f, x, suspect);
	return has_pauses ? SLOW_PAUSES : *ms_r > 0 ? SLOW_NETWORK : SLOW_NONE;
}

/* A follower outside the set is judged too. Commits may wait for it while it fills, and if its disk is slow, it cannot
 * enter a busy set without help. */
static void update_verdict(struct fitness *f, const struct fitness_facts *x, size_t i)
{
	struct fitness_member *m = &f->members[i];
	const bool is_judged = set_has(x->in_sync | x->present, i) && has_fresh_report(f, x, i);
	const uint64_t evidence_ms = m->reported_ms != 0 ? m->reported_ms : f->followed_ms;
	uint32_t ms = 0;
	const enum slow_cause cause = is_judged ? find_cause(f, x, i, &ms) : SLOW_NONE;

	if (cause != SLOW_NONE || has_sound_timings(f, x, i) || x->now_ms >= evidence_ms + VERDICT_UNSUPPORTED_MS) {
		m->record.cause = cause;
		m->record.delay_ms = ms;
	}
}

/* One slow sync is a reason to collect more. So is a decision that waits for a disk's first timings. */
static bool lacks_disk_timings(const struct fitness *f, const struct fitness_facts *x)
{
	uint32_t fastest_ms = UINT32_MAX, slowest_ms = 0;
	bool has_verdict = false, has_unknown = false;

	for (size_t i = 0; i < f->count; i++) {
		const struct fitness_member *m = &f->members[i];

		if (!has_fresh_report(f, x, i))
			continue;
		has_verdict |= m->record.cause != SLOW_NONE;
		has_unknown |= m->report.sync.high == TIMING_UNKNOWN;
		if (m->record.cause != SLOW_NONE || !set_has(x->in_sync, i))
			continue;
		fastest_ms = m->report.sync.last < fastest_ms ? m->report.sync.last : fastest_ms;
		slowest_ms = m->report.sync.last > slowest_ms ? m->report.sync.last : slowest_ms;
	}
	return (has_verdict && has_unknown) || stands_out(x, slowest_ms, fastest_ms);
}

/* Flapping. */

static uint32_t count_down(uint32_t ms, uint32_t elapsed_ms)
{
	return ms > elapsed_ms ? ms - elapsed_ms : 0;
}

static uint32_t wait_after(uint32_t drops)
{
	return drops < FLAPPING_DROPS ? 0 : FLAPPING_FIRST_WAIT_MS << (drops - FLAPPING_DROPS);
}

/* A master that is late itself loses members that are not at fault. Without a process, a restart would count. */
static bool is_drop_counted(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	return !set_has(x->excused, i) && f->members[i].record.process != 0 &&
	       f->members[f->self].report.loop.last < x->slow_ms;
}

static void update_drops(struct fitness *f, const struct fitness_facts *x, size_t i, uint32_t elapsed_ms)
{
	struct fitness_record *r = &f->members[i].record;

	if (set_has(x->in_sync, i)) {
		r->wait_ms = 0;
		if (r->drops == 0)
			return;
		r->drops -= (r->calm_ms + elapsed_ms) / DROP_FORGIVEN_MS > r->calm_ms / DROP_FORGIVEN_MS;
		r->calm_ms += elapsed_ms;
	} else if (set_has(f->in_sync, i) && is_drop_counted(f, x, i)) {
		r->drops += r->drops < FITNESS_DROPS_MAX;
		r->calm_ms = 0;
		r->wait_ms = wait_after(r->drops);
	} else if (r->wait_ms > 0) {
		r->wait_ms = set_has(x->present, i) ? count_down(r->wait_ms, elapsed_ms) : wait_after(r->drops);
	}
}

bool fitness_is_flapping(const struct fitness_record *r)
{
	return r->drops >= FLAPPING_DROPS && r->calm_ms < FLAPPING_NAMED_MS;
}

/* Advice. */

static member_set_t sound_copies(const struct fitness *f, const struct fitness_facts *x)
{
	member_set_t set = 0;

	for (size_t i = 0; i < f->count; i++) {
		const struct fitness_record *r = &f->members[i].record;

		if (r->cause == SLOW_NONE && !fitness_is_flapping(r) && has_sound_timings(f, x, i))
			set |= MEMBER_BIT(i);
	}
	return set & x->in_sync;
}

static member_set_t members_to_avoid(const struct fitness *f, const struct fitness_facts *x)
{
	const bool can_spare = (unsigned)__builtin_popcount(sound_copies(f, x)) >= x->copies;
	member_set_t set = 0;

	for (size_t i = 0; i < f->count; i++) {
		const struct fitness_record *r = &f->members[i].record;
		const bool is_slow = r->cause != SLOW_NONE;

		if (i != f->self && r->pardon_ms == 0 &&
		    (set_has(x->in_sync, i) ? is_slow && can_spare : is_slow || r->wait_ms > 0))
			set |= MEMBER_BIT(i);
	}
	return set;
}

/* Such a member cannot enter a busy set unless commits wait for it. That does not depend on a verdict, which is missing
 * if verdicts are off, their limit is high, or the master is slow too. */
static bool is_needed_but_late(const struct fitness *f, const struct fitness_facts *x, size_t i)
{
	return (unsigned)__builtin_popcount(x->in_sync) < x->copies && !set_has(x->in_sync, i) &&
	       has_fresh_report(f, x, i) && f->members[i].report.sync.low >= x->lease_ms / LATE_SYNCS_PER_LEASE;
}

static member_set_t slow_members(const struct fitness *f, const struct fitness_facts *x)
{
	member_set_t set = 0;

	for (size_t i = 0; i < f->count; i++)
		set |= f->members[i].record.cause != SLOW_NONE || is_needed_but_late(f, x, i) ? MEMBER_BIT(i) : 0;
	return set;
}

static bool is_hand_over_allowed(const struct fitness *f, uint32_t first_gap_ms)
{
	const uint32_t doublings = f->hand_overs <= HAND_OVER_DOUBLINGS ? count_down(f->hand_overs, 1)
	                                                                : HAND_OVER_DOUBLINGS;

	return f->hand_overs == 0 || f->hand_over_age_ms >= first_gap_ms << doublings;
}

static bool is_short_of_room(const struct fitness *f, size_t i, uint64_t margin)
{
	return f->members[i].report.knows_room && f->members[i].report.room < margin;
}

bool fitness_shares_lack_of_room(const struct fitness *f, size_t member, uint64_t margin)
{
	const struct fitness_report *other = &f->members[member].report;

	return other->knows_room && other->room == 0 && is_short_of_room(f, f->self, margin);
}

/* Whether member I is short of room, and has less of it than this one. */
static bool is_shorter_of_room(const struct fitness *f, size_t i, uint64_t margin)
{
	return is_short_of_room(f, i, margin) && f->members[i].report.room < f->members[f->self].report.room;
}

static int choose_faster_member(const struct fitness *f, const struct fitness_facts *x)
{
	const struct fitness_record *own = &f->members[f->self].record;
	const member_set_t candidates = sound_copies(f, x) & x->successors;

	if (own->cause == SLOW_NONE || own->pardon_ms > 0 || !is_hand_over_allowed(f, HAND_OVER_FIRST_GAP_MS))
		return -1;
	for (size_t i = 0; i < f->count; i++) {
		if (set_has(candidates, i) && !is_shorter_of_room(f, i, x->margin))
			return (int)i;
	}
	return -1;
}

/* A slow member is better than none, but is chosen last. */
static bool is_better_successor(const struct fitness_member *a, const struct fitness_member *b)
{
	if ((a->record.cause == SLOW_NONE) != (b->record.cause == SLOW_NONE))
		return a->record.cause == SLOW_NONE;
	return a->report.room > b->report.room;
}

/* A replica holds fewer reserves, so on equal disks it has more room, but by less than the margin. */
static int choose_roomier_member(const struct fitness *f, const struct fitness_facts *x)
{
	const struct fitness_member *own = &f->members[f->self];
	int best = -1;

	if (!is_short_of_room(f, f->self, x->margin) || !is_hand_over_allowed(f, HAND_OVER_FIRST_ROOM_GAP_MS))
		return -1;
	if (own->record.pardon_ms > 0 && own->report.room > 0)
		return -1;
	for (size_t i = 0; i < f->count; i++) {
		const struct fitness_member *m = &f->members[i];

		if (!set_has(x->successors, i) || !is_comparable(f, x, i) || !m->report.knows_room)
			continue;
		if (m->report.room < own->report.room + x->margin)
			continue;
		if (best < 0 || is_better_successor(m, &f->members[best]))
			best = (int)i;
	}
	return best;
}

static void choose_successor(struct fitness *f, const struct fitness_facts *x, struct fitness_advice *advice)
{
	advice->reason = YIELD_NO_ROOM;
	advice->successor = choose_roomier_member(f, x);
	if (advice->successor < 0) {
		advice->reason = YIELD_SLOW;
		advice->successor = choose_faster_member(f, x);
	}
	if (advice->successor < 0) {
		advice->reason = YIELD_NONE;
		return;
	}
	f->hand_overs++;
	f->hand_over_age_ms = 0;
}

/* Returns the time since the last call. A process that was suspended has observed little of it. */
static uint32_t advance_time(struct fitness *f, uint64_t now_ms)
{
	const uint32_t elapsed_ms = now_ms - f->now_ms < FLAPPING_FIRST_WAIT_MS ? (uint32_t)(now_ms - f->now_ms)
	                                                                        : FLAPPING_FIRST_WAIT_MS;

	f->now_ms = now_ms;
	f->hand_over_age_ms += elapsed_ms;
	if (f->hand_over_age_ms >= HAND_OVERS_FORGOTTEN_MS)
		f->hand_overs = f->hand_over_age_ms = 0;
	return elapsed_ms;
}

struct fitness_advice fitness_judge(struct fitness *f, const struct fitness_facts *facts)
{
	const uint32_t elapsed_ms = advance_time(f, facts->now_ms);
	struct fitness_advice advice = { .successor = -1 };

	for (size_t i = 0; i < f->count; i++) {
		struct fitness_member *m = &f->members[i];

		if (!facts->is_master) {
			/* As the next master, this member must first collect its own evidence. */
			m->answers = (struct timing){ 0 };
			m->reported_ms = i == f->self ? m->reported_ms : 0;
		} else if (facts->slow_ms == 0) {
			m->record = (struct fitness_record){ .process = m->record.process,
				                             .pardon_ms = count_down(m->record.pardon_ms, elapsed_ms) };
		} else {
			m->record.pardon_ms = count_down(m->record.pardon_ms, elapsed_ms);
			update_drops(f, facts, i, elapsed_ms);
			update_verdict(f, facts, i);
		}
	}
	f->in_sync = facts->in_sync;
	if (!facts->is_master) {
		f->followed_ms = facts->now_ms;
		return advice;
	}
	f->wants_probes = lacks_disk_timings(f, facts);
	advice.avoided = members_to_avoid(f, facts);
	advice.slow = slow_members(f, facts);
	choose_successor(f, facts, &advice);
	return advice;
}

void fitness_pardon(struct fitness *f, size_t member, uint64_t margin)
{
	struct fitness_record *r = &f->members[member].record;

	if (r->cause != SLOW_NONE || r->wait_ms > 0 || is_short_of_room(f, member, margin))
		r->pardon_ms = PARDON_MS;
}

bool fitness_needs_probes(const struct fitness *f)
{
	return f->wants_probes || f->members[f->self].record.cause != SLOW_NONE;
}

const char *fitness_cause_name(enum slow_cause cause)
{
	static const char *const names[SLOW_CAUSES] = { "", "disk", "pauses", "network" };

	return names[cause];
}

const char *yield_reason_name(enum yield_reason reason)
{
	static const char *const names[YIELD_REASONS] = { "", "slow", "no_room" };

	return names[reason];
}
