/* sim_faults.c - a schedule: what goes wrong, when, and for how long. It is made whole from the seed before anything
 * runs, so that the same schedule can be run with some of its faults left out. */
#include <stdio.h>
#include <string.h>

#include "sim.h"

static const char *const kinds[SIM_KINDS] = {
	[SIM_KILL] = "kill the process of",
	[SIM_POWER] = "power loss of",
	[SIM_STOP] = "orderly stop of",
	[SIM_PAUSE] = "stop and wake",
	[SIM_LONG_PAUSE] = "stop and wake, much later,",
	[SIM_CUT] = "cut both ways between",
	[SIM_CUT_ONE_WAY] = "cut one way from",
	[SIM_BREAK] = "break the connection of",
	[SIM_DELAYS] = "delay and reorder packets",
	[SIM_PROMOTE] = "promote",
	[SIM_SLOW] = "slow disk of",
	[SIM_SYNC_FAILS] = "fdatasync fails at",
	[SIM_FULL] = "full disk of",
	[SIM_ARBITER_DOWN] = "arbiter outage",
	[SIM_TWIN] = "second machine of",
	[SIM_DISKS] = "exchange the disks of",
	[SIM_OLD_EXPORT] = "directory replaced by an old export, and power loss of",
	[SIM_OLD_COPY] = "directory replaced by an old copy, and power loss of",
	[SIM_ISOLATE] = "no arbiter for",
};

/* How often each comes, out of their sum. */
static const uint64_t weights[SIM_KINDS] = {
	[SIM_KILL] = 4,       [SIM_POWER] = 4,        [SIM_STOP] = 2,        [SIM_PAUSE] = 6,
	[SIM_LONG_PAUSE] = 0, [SIM_CUT] = 4,          [SIM_CUT_ONE_WAY] = 4, [SIM_BREAK] = 4,
	[SIM_DELAYS] = 3,     [SIM_PROMOTE] = 6,      [SIM_SLOW] = 4,        [SIM_SYNC_FAILS] = 2,
	[SIM_FULL] = 2,       [SIM_ARBITER_DOWN] = 2, [SIM_TWIN] = 3,        [SIM_DISKS] = 1,
};

void fault_describe(const struct sim_fault *f, char *to, size_t size)
{
	bool has_other = f->kind == SIM_CUT || f->kind == SIM_CUT_ONE_WAY || f->kind == SIM_BREAK ||
	                 f->kind == SIM_DISKS;
	bool has_member = f->kind != SIM_DELAYS && f->kind != SIM_ARBITER_DOWN;

	(void)snprintf(to, size, "%s%s%s%s%s for %llu ms", kinds[f->kind], has_member ? " " : "",
	               has_member ? sim_names[f->a] : "", has_other ? " and " : "", has_other ? sim_names[f->b] : "",
	               (unsigned long long)(f->for_us / MS));
}

static enum sim_fault_kind draw_kind(struct sim *s)
{
	uint64_t sum = 0, at;

	for (int i = 0; i < SIM_KINDS; i++)
		sum += weights[i];
	at = sim_random(s, sum);
	for (int i = 0; i < SIM_KINDS; i++) {
		if (at < weights[i])
			return (enum sim_fault_kind)i;
		at -= weights[i];
	}
	return SIM_KILL;
}

static bool is_followed_up(const struct sim_fault *f)
{
	return f->kind == SIM_KILL || (f->kind == SIM_CUT_ONE_WAY && f->a == ARBITER);
}

/* A member was killed, and is back soon. Just then another one is killed, which that one has promised more than it
 * knows. Or a word of the witness comes late, and means nothing: the member does not hear from the arbiter, then loses
 * its connection with another one. Returns when. */
static uint64_t strike_after_return(struct sim *s, struct sim_fault *before, struct sim_fault *f)
{
	bool was_killed = before->kind == SIM_KILL;
	int back = was_killed ? before->a : before->b,
	    other = (back + 1 + (int)sim_random(s, s->count - 1)) % (int)s->count;

	f->kind = !was_killed ? SIM_BREAK : sim_random(s, 2) == 0 ? SIM_KILL : SIM_CUT_ONE_WAY;
	f->a = f->kind == SIM_CUT_ONE_WAY ? ARBITER : other;
	f->b = back;
	if (!was_killed)
		return before->at + sim_random(s, 2 * LEASE_MS * MS);
	before->for_us %= LEASE_MS * MS;
	return before->at + before->for_us + sim_random(s, 4 * LEASE_MS * MS);
}

/* In one schedule of four, the operator's mistakes concern the directory instead of the members' disks. In half of
 * those the operator is careless, so that histories can fork. Most planted bugs are looked for without them. */
static void replace_directories(struct sim *s)
{
	if (s->seed % 4 != 1 || (s->bug != BUG_NONE && (s->bug < BUG_TRUST_EXPORT || s->bug > BUG_NO_TERM_IDS)))
		return;
	s->is_careless = s->seed % 8 == 5;
	s->aims_exports = s->seed % 16 == 9;
	for (struct sim_fault *f = s->faults; f < s->faults + s->fault_count; f++) {
		if (f->kind == SIM_TWIN)
			f->kind = s->is_careless ? SIM_OLD_COPY : SIM_OLD_EXPORT;
		else if (f->kind == SIM_DISKS || f->kind == SIM_ARBITER_DOWN)
			f->kind = SIM_OLD_EXPORT;
	}
}

static bool needs_outages(enum sim_bug bug)
{
	return bug == BUG_ANY_CALLER || bug == BUG_FREEZE_IN_MEMORY || bug == BUG_MASTER_BY_HEARSAY;
}

/* In one schedule of four, members mostly have to restart without the arbiter. */
static void add_outages(struct sim *s)
{
	s->has_outages = needs_outages(s->bug) || (s->bug == BUG_NONE && s->seed % 4 == 2);
	s->has_moves = s->has_outages && !s->is_async;
	for (struct sim_fault *f = s->faults; s->has_outages && f < s->faults + s->fault_count; f++) {
		if (f->kind == SIM_PAUSE || f->kind == SIM_SLOW || f->kind == SIM_FULL) {
			f->kind = sim_random(s, 4) == 0 ? SIM_ARBITER_DOWN : SIM_ISOLATE;
			f->b = sim_random(s, 2) == 0 ? f->a : ARBITER;
			f->for_us = SECOND + sim_random(s, 4 * SECOND);
		} else if (f->kind != SIM_LONG_PAUSE) {
			f->kind = f->kind == SIM_DISKS ? SIM_POWER : f->kind;
			f->for_us %= 4 * LEASE_MS * MS;
		}
	}
}

/* Some schedules are long, with members that sleep for half a minute; most are dense. */
void faults_make(struct sim *s)
{
	bool is_long = sim_random(s, 12) == 0;
	uint64_t at = 300 * MS + sim_random(s, 500 * MS),
		 pause = is_long ? 4 * SECOND : 100 * MS + sim_random(s, 700 * MS);

	s->faults_until = is_long ? 40 * SECOND : 3 * SECOND + sim_random(s, 7 * SECOND);
	while (at < s->faults_until && s->fault_count < SIM_FAULTS_MAX) {
		struct sim_fault *f = &s->faults[s->fault_count++];

		f->kind = draw_kind(s);
		f->a = (int)sim_random(s, s->count);
		f->b = (int)sim_random(s, s->count + 1);
		if (f->b == f->a || f->b == (int)s->count)
			f->b = ARBITER;
		if (f->kind == SIM_CUT_ONE_WAY && sim_random(s, 2) == 0) {
			int a = f->a;

			f->a = f->b;
			f->b = a;
		}
		if (s->seed % 4 == 3 && f > s->faults && is_followed_up(&f[-1]))
			at = strike_after_return(s, &f[-1], f);
		f->at = at < s->faults_until ? at : s->faults_until;
		if (is_long && (f->kind == SIM_PAUSE || f->kind == SIM_PROMOTE))
			f->kind = SIM_LONG_PAUSE;
		f->for_us = f->kind == SIM_LONG_PAUSE ? 5 * SECOND + sim_random(s, 25 * SECOND)
		            : sim_random(s, 3) == 0   ? sim_random(s, 5 * SECOND)
		                                      : sim_random(s, 600 * MS);
		at += sim_random(s, pause);
	}
	replace_directories(s);
	add_outages(s);
}

static void break_connection(struct sim *s, int a, int b)
{
	uint64_t conn = b == ARBITER ? s->members[a].directory : s->members[a].links[b].conn;

	/* Both ends hear of it, each in its time. */
	sim_close(s, a, b, conn);
	sim_close(s, b, a, conn);
}

/* In asynchronous mode what only one disk has was acknowledged, and may be lost with it: that is an operator's to
 * decide. */
static void mix_up(struct sim *s, const struct sim_fault *f, uint64_t until)
{
	struct member *a = &s->members[f->a], *b = f->b == ARBITER ? NULL : &s->members[f->b];

	if (s->is_async || (f->kind == SIM_DISKS && b == NULL))
		return;
	member_crash(a, false);
	a->restart_at = until;
	if (f->kind == SIM_TWIN) {
		machine_twin(a);
		return;
	}
	member_crash(b, false);
	b->restart_at = until;
	machine_exchange_disks(a, b);
}

/* M loses power, and stays away long enough for another member to take over. */
static void replace_directory(struct sim *s, const struct sim_fault *f, struct member *m)
{
	sim_arbiter_replace(s, f->kind == SIM_OLD_EXPORT, s->now + f->for_us / 4);
	member_crash(m, true);
	m->restart_at = s->now + f->for_us + 4 * LEASE_MS * MS;
}

static void begin(struct sim *s, const struct sim_fault *f)
{
	struct member *m = f->a == ARBITER ? NULL : &s->members[f->a];
	uint64_t until = s->now + f->for_us;

	switch (f->kind) {
	case SIM_KILL:
	case SIM_POWER:
		/* Power may also be lost while the process is down already. */
		if (!m->is_alive && f->kind == SIM_KILL)
			return;
		member_crash(m, f->kind == SIM_POWER);
		m->restart_at = until;
		break;
	case SIM_STOP:
		if (m->is_alive && !m->is_stopping) {
			m->is_stopping = true;
			m->stop_at = s->now + 2 * SECOND;
		}
		break;
	case SIM_PAUSE:
	case SIM_LONG_PAUSE:
		if (!m->is_alive || until < m->paused_until)
			return;
		if (s->bug == BUG_CLOCK_STANDS)
			m->stood_still += until - (m->paused_until > s->now ? m->paused_until : s->now);
		m->paused_until = until;
		break;
	case SIM_CUT:
		s->cut_until[f->a][f->b] = s->cut_until[f->b][f->a] = until;
		break;
	case SIM_CUT_ONE_WAY:
		s->cut_until[f->a][f->b] = until;
		break;
	case SIM_ISOLATE:
		/* With B set to the arbiter, it concerns all members. The request that a hand-over sends is late. */
		for (int i = 0; i < (int)s->count; i++) {
			if (i == f->a || f->b == ARBITER)
				s->cut_until[i][ARBITER] = until;
		}
		if (sim_random(s, 2) == 0)
			sim_arbiter_promote(s, f->a);
		else if (sim_random(s, 2) == 0)
			s->cut_until[ARBITER][f->a] = until;
		break;
	case SIM_BREAK:
		break_connection(s, f->a, f->b);
		break;
	case SIM_DELAYS:
		s->delays_until = until;
		break;
	case SIM_PROMOTE:
		sim_arbiter_promote(s, f->a);
		break;
	case SIM_SLOW:
		m->disk.slow_until = until;
		break;
	case SIM_SYNC_FAILS:
		m->disk.fail_until = until;
		break;
	case SIM_FULL:
		m->disk.full_until = until;
		break;
	case SIM_TWIN:
	case SIM_DISKS:
		mix_up(s, f, until);
		break;
	case SIM_OLD_EXPORT:
	case SIM_OLD_COPY:
		if (s->aims_exports && s->aimed == NULL)
			s->aimed = f;
		else
			replace_directory(s, f, m);
		break;
	default:
		sim_arbiter_down(s, until);
	}
}

uint64_t faults_due(const struct sim *s)
{
	if (s->target != NULL)
		return s->now;
	return s->next_fault < s->fault_count ? s->faults[s->next_fault].at : NEVER;
}

void faults_run(struct sim *s)
{
	if (s->target != NULL) {
		sim_trace(s, "fault %zu strikes %s", (size_t)(s->aimed - s->faults), sim_names[s->target->self]);
		replace_directory(s, s->aimed, &s->members[s->target->self]);
		s->aimed = NULL;
		s->target = NULL;
	}
	while (faults_due(s) <= s->now) {
		const struct sim_fault *f = &s->faults[s->next_fault++];
		char text[128];

		if (f->is_left_out)
			continue;
		fault_describe(f, text, sizeof(text));
		sim_trace(s, "fault %zu: %s", (size_t)(f - s->faults), text);
		begin(s, f);
	}
}

void faults_heal(struct sim *s)
{
	sim_trace(s, "all faults end");
	s->aimed = NULL;
	s->target = NULL;
	machine_correct(s);
	memset(s->cut_until, 0, sizeof(s->cut_until));
	s->delays_until = 0;
	for (size_t i = 0; i < s->count; i++) {
		struct member *m = &s->members[i];

		m->disk.slow_until = m->disk.full_until = m->disk.fail_until = 0;
		if (m->disk.is_flushing && m->disk.flush_at > s->now)
			m->disk.flush_at = s->now;
		m->paused_until = 0;
		if (!m->is_alive)
			m->restart_at = s->now;
	}
	/* What was kept back by a cut is sent again soon. */
	for (int to = 0; to < SIM_NODES; to++) {
		uint64_t at = s->now;

		for (struct packet *p = s->to[to]; p != NULL; p = p->next) {
			if (p->at > at + 400 * MS)
				p->at = at + 400 * MS;
		}
	}
}
