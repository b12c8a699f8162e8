/* sim_machines.c - the operators' mistakes: two machines of one member, by turns, and disks that were exchanged.
 *
 * Each disk knows whose it is, and by its runs how new it is (store_identity.h). A member does not start with
 * another's; whether it may join with a copy of its own is for the arbiter, by the real rule. Whoever is kept out stays
 * so until somebody has corrected the mistake: at the latest when all faults end. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "sim.h"

void machine_renew(struct member *m)
{
	m->disk.run = (struct sim_run){ 1 + sim_random(m->sim, 1u << 30), 1, { 1 + sim_random(m->sim, 1u << 30) } };
}

void machine_begin_run(struct member *m)
{
	struct sim_run *r = &m->disk.run;

	if (r->id == 0) {
		m->disk.owner = m->self;
		machine_renew(m);
		return;
	}
	memmove(r->tokens + 1, r->tokens, sizeof(r->tokens) - sizeof(r->tokens[0]));
	r->tokens[0] = 1 + sim_random(m->sim, 1u << 30);
}

void machine_has_joined(struct member *m)
{
	struct sim_run *r = &m->disk.run;

	if (r->tokens[0] == 0)
		return; /* this process has before */
	m->disk.joined = *r;
	*r = (struct sim_run){ r->id, r->number + 1, { 0 } };
}

const struct sim_run *machine_run(const struct member *m)
{
	return m->disk.run.tokens[0] == 0 ? &m->disk.joined : &m->disk.run;
}

struct bytes machine_write_run(char to[RUN_TEXT], int member, const struct sim_run *r, size_t count)
{
	size_t n = member < 0 ? 0 : (size_t)snprintf(to, RUN_TEXT, "%s=", sim_names[member]);

	n += (size_t)snprintf(to + n, RUN_TEXT - n, "%llu.%llu.%llu", (unsigned long long)r->id,
	                      (unsigned long long)r->number, (unsigned long long)r->tokens[0]);
	for (size_t i = 1; i < count && r->tokens[i] != 0; i++)
		n += (size_t)snprintf(to + n, RUN_TEXT - n, ",%llu", (unsigned long long)r->tokens[i]);
	return bytes_make(to, n);
}

/* Whether the newest process that has joined is one that this disk goes on from. */
static bool is_noted(const struct member *m, const struct sim_disk *d)
{
	const struct sim_run *noted = &m->sim->noted[m->self];

	if (d->owner != m->self)
		return false;
	if (d->joined.id == noted->id && d->joined.number == noted->number && d->joined.tokens[0] == noted->tokens[0])
		return true;
	if (d->run.id != noted->id || d->run.number != noted->number)
		return false;
	for (size_t i = 0; i < SIM_TOKENS; i++) {
		if (d->run.tokens[i] == noted->tokens[0])
			return true;
	}
	return false;
}

/* Schedules leave out two mistakes that nobody could notice: an old copy that starts without the arbiter when no member
 * has seen the newer run, and a copy from after the last join that replaces a disk which has served since. */
bool machine_may_be_admitted(struct member *m)
{
	struct sim *s = m->sim;

	if (!m->other.is_there)
		return true;
	if (!is_noted(m, &m->disk))
		return s->was_seen[m->self];
	if (!is_noted(m, &m->other.disk))
		return true;
	free(m->other.disk.at);
	m->other = (struct sim_machine){ 0 };
	for (struct packet *p = s->to[ARBITER]; p != NULL; p = p->next) {
		if (p->from == m->self && p->kind == PACKET_JOIN && p->conn != m->directory)
			p->kind = PACKET_CLOSED;
	}
	return true;
}

/* A disk that IS_RIGHT for M: in its place, or with another machine; NULL: there is none. */
static const struct sim_disk *find_disk(const struct member *m,
                                        bool (*is_right)(const struct member *m, const struct sim_disk *d))
{
	const struct sim *s = m->sim;

	for (size_t i = 0; i < s->count; i++) {
		/* The member's own first. */
		const struct member *at = &s->members[(i + (size_t)m->self) % s->count];

		if (is_right(m, &at->disk))
			return &at->disk;
		if (at->other.is_there && is_right(m, &at->other.disk))
			return &at->other.disk;
	}
	return NULL;
}

static bool is_own(const struct member *m, const struct sim_disk *d)
{
	return d->owner == m->self && d->run.id != 0;
}

const struct sim_disk *machine_disk(const struct member *m)
{
	const struct sim_disk *d = find_disk(m, is_noted);

	/* A join that was long on its way, of the other machine, has made the record name what no disk goes on from. */
	if (d == NULL)
		d = find_disk(m, is_own);
	return d != NULL ? d : &m->disk;
}

static void exchange(struct sim_machine *a, struct sim_machine *b)
{
	struct sim_machine old = *a;

	*a = *b;
	*b = old;
}

static struct sim_machine take_out(const struct member *m)
{
	return (struct sim_machine){ true, m->disk, m->applied, m->first_complete_lsn };
}

static void put_in(struct member *m, const struct sim_machine *from)
{
	m->disk = from->disk;
	m->applied = from->applied;
	m->first_complete_lsn = from->first_complete_lsn;
}

static void switch_machines(struct member *m)
{
	struct sim_machine now = take_out(m);

	exchange(&now, &m->other);
	put_in(m, &now);
	for (int i = 0; i < SIM_MEMBERS_MAX; i++)
		m->sim->was_seen[i] = m->sim->was_seen[i] && i == m->self;
	sim_trace(m->sim, "%s: another machine of that name, with %llu entries", sim_names[m->self],
	          (unsigned long long)m->disk.last);
}

void machine_twin(struct member *m)
{
	if (m->other.is_there) {
		switch_machines(m);
		return;
	}
	m->other = take_out(m);
	m->other.disk.at = must_realloc(NULL, m->disk.cap + 1, sizeof(*m->disk.at));
	if (m->disk.cap > 0)
		memcpy(m->other.disk.at, m->disk.at, m->disk.cap * sizeof(*m->disk.at));
	sim_trace(m->sim, "%s: is cloned", sim_names[m->self]);
}

void machine_exchange_disks(struct member *a, struct member *b)
{
	struct sim_machine of_a = take_out(a), of_b = take_out(b);

	put_in(a, &of_b);
	put_in(b, &of_a);
	sim_trace(a->sim, "%s and %s: their disks are exchanged", sim_names[a->self], sim_names[b->self]);
}

bool machine_may_start(struct member *m)
{
	struct sim *s = m->sim;

	if (m->disk.run.id == 0 || m->disk.owner == m->self || s->bug == BUG_ANY_DISK)
		return true;
	sim_trace(s, "%s: this is %s's disk", sim_names[m->self], sim_names[m->disk.owner]);
	return false;
}

/* M gets the machine that is in the place of K, or switched off there. */
static void bring_back(struct member *m, struct member *k, bool is_off)
{
	struct sim_machine now;

	member_crash(m, false);
	m->restart_at = m->sim->now;
	if (!is_off) {
		member_crash(k, false);
		k->restart_at = m->sim->now;
		machine_exchange_disks(m, k);
		return;
	}
	now = take_out(m);
	exchange(&now, &k->other);
	put_in(m, &now);
	sim_trace(m->sim, "%s: has its own disk again, with %llu entries", sim_names[m->self],
	          (unsigned long long)m->disk.last);
}

void machine_correct(struct sim *s)
{
	for (size_t i = 0; i < s->count; i++) {
		struct member *m = &s->members[i];
		const struct sim_disk *own = machine_disk(m);

		for (size_t k = 0; k < s->count && own != &m->disk; k++) {
			if (own != &s->members[k].disk && own != &s->members[k].other.disk)
				continue;
			bring_back(m, &s->members[k], own == &s->members[k].other.disk);
			break;
		}
	}
}
