/* sim_move.c - the first client's account is moved to another server again and again. The target always reaches the
 * arbiter, and commits if the source's epoch is still that of the freeze. Whatever the source acknowledges for the
 * account after that freeze would be lost. */
#include "sim.h"

static void set_state(struct sim *s, enum move_state state)
{
	s->move.state = state;
	s->move.version++;
	s->move.next_at = s->now + sim_random(s, state == MOVE_FROZEN ? 3 * SECOND : SECOND);
	for (int i = 0; i < (int)s->count; i++)
		sim_arbiter_tell_config(s, i);
}

static void decide(struct sim *s)
{
	const bool commits = s->epoch == s->move.epoch;

	sim_trace(s, "arbiter: the move is %s", commits ? "committed" : "refused");
	if (commits && s->move.has_changed)
		sim_problem(s, "a move is committed, and the account has changed since it was frozen");
	set_state(s, commits ? MOVE_COMMITTED : MOVE_NONE);
}

void move_run_arbiter(struct sim *s)
{
	if (s->move.state == MOVE_FROZEN && s->is_arbiter_up && s->now >= s->move.next_at)
		decide(s);
}

void move_run_source(struct member *m)
{
	struct sim *s = m->sim;

	if (!s->has_moves || s->now < s->move.next_at || !m->is_joined || !s->is_arbiter_up || !member_acts(m) ||
	    m->is_turn_open || replica_epoch(m->core) != s->epoch || m->disk.move_version != s->move.version)
		return;
	if (s->move.state == MOVE_COMMITTED) {
		set_state(s, MOVE_NONE); /* the source has removed its copy, and the account returns */
	} else if (s->move.state == MOVE_NONE) {
		sim_trace(s, "%s: freezes the account", sim_names[m->self]);
		s->move.epoch = s->epoch;
		s->move.lsn = m->disk.last;
		s->move.has_changed = false;
		set_state(s, MOVE_FROZEN);
		m->disk.is_frozen = true;
		m->disk.move_version = s->move.version;
	}
}

void move_describe(const struct sim *s, struct packet *config)
{
	config->move_version = s->move.version;
	config->is_frozen = s->move.state == MOVE_COMMITTED ||
	                    (s->move.state == MOVE_FROZEN && s->move.epoch == s->epoch);
}

void move_take(struct member *m, const struct packet *config)
{
	if (config->move_version < m->disk.move_version)
		return;
	m->disk.move_version = config->move_version;
	m->disk.is_frozen = config->is_frozen;
}

void move_check_ack(struct sim *s, const struct member *m, const struct sim_request *r)
{
	if (r->client != 0 || s->move.state == MOVE_NONE || r->lsn <= s->move.lsn)
		return;
	s->move.has_changed = true;
	if (s->move.state == MOVE_COMMITTED)
		sim_problem(s, "%s changes an account that has moved away", sim_names[m->self]);
}
