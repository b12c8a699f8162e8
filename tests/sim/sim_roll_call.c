/* sim_roll_call.c - members that find each other without the arbiter, as in src/engine/member/member_roll_call.c. The
 * rules (roll_call.h) are the real ones. */
#include "partition_run.h"
#include "sim.h"

#define OFFLINE_AFTER (2 * LEASE_MS * MS)
#define CALL_INTERVAL (LEASE_MS * MS / 2)

static bool has_joined(const struct member *m)
{
	return m->disk.run.tokens[0] == 0;
}

static bool is_offline(const struct member *m)
{
	return !m->is_joined && !m->was_refused && m->sim->now >= m->unjoined_at + OFFLINE_AFTER;
}

void roll_call_send_identity(struct member *m, size_t peer)
{
	const struct packet p = { .kind = PACKET_IDENTITY, .conn = m->links[peer].conn, .run = *machine_run(m) };

	if (m->links[peer].has_identified)
		return;
	m->links[peer].has_identified = true;
	sim_send(m->sim, m->self, (int)peer, &p);
}

static void send_standing(struct member *m, int to, enum packet_kind kind, enum roll_answer answer)
{
	const struct sim_config known = member_newest_config(m);
	const struct packet p = { .kind = kind,
		                  .conn = ++m->sim->conns,
		                  .epoch = known.epoch,
		                  .master = known.master,
		                  .in_sync = known.in_sync,
		                  .run = *machine_run(m),
		                  .has_joined = has_joined(m),
		                  .answer = answer,
		                  .process = m->sim->members[to].process };

	sim_send(m->sim, m->self, to, &p);
}

static void tell_core(struct member *m)
{
	const struct sim_config known = member_newest_config(m);

	if (known.epoch != 0 && (has_joined(m) || (roll_call_admits(m->answers, m->sim->count, (size_t)m->self) &&
	                                           machine_may_be_admitted(m))))
		member_tell_config(m, EVENT_ROLL_CALL, &known);
}

static void adopt(struct member *m, const struct packet *p)
{
	const struct sim_config known = member_newest_config(m);
	const struct bytes known_master = known.epoch == 0 ? BYTES_NONE : bytes_of(sim_names[known.master]);

	if (p->epoch > known.epoch &&
	    (m->sim->bug == BUG_MASTER_BY_HEARSAY ||
	     roll_call_may_adopt(bytes_of(sim_names[m->self]), known_master, bytes_of(sim_names[p->master]))))
		m->received = (struct sim_config){ p->epoch, p->master, p->in_sync };
}

static void answer_call(struct member *m, const struct packet *p)
{
	char claimed[RUN_TEXT], noted[RUN_TEXT];
	struct sim_run *note = &m->disk.peers[p->from];
	const struct roll_caller caller = {
		.partition = machine_write_run(claimed, -1, &p->run, SIM_TOKENS),
		.noted = note->id == 0 ? BYTES_NONE : machine_write_run(noted, -1, note, 1),
		.has_joined = p->has_joined || m->sim->bug == BUG_ANY_CALLER,
		.is_connected = m->links[p->from].conn != 0,
	};
	const enum roll_answer answer = roll_call_judge(&caller);

	if (answer == ROLL_KNOWN)
		*note = p->run;
	send_standing(m, p->from, PACKET_CALLED, answer);
}

void roll_call_take(struct member *m, const struct packet *p)
{
	if (p->kind == PACKET_IDENTITY) {
		if (m->links[p->from].conn != p->conn)
			return;
		m->disk.peers[p->from] = p->run;
		if (p->run.tokens[0] == m->sim->noted[p->from].tokens[0])
			m->sim->was_seen[p->from] = true;
		roll_call_send_identity(m, (size_t)p->from);
		return;
	}
	/* A call is a connection, which does not outlive either process. */
	if (p->process != m->process || p->run.tokens[0] != machine_run(&m->sim->members[p->from])->tokens[0])
		return;
	if (p->kind == PACKET_CALL)
		answer_call(m, p);
	else
		m->answers[p->from] = p->answer;
	if (!is_offline(m))
		return;
	adopt(m, p);
	tell_core(m);
}

bool roll_call_may_begin(const struct member *m)
{
	char claimed[RUN_TEXT], noted[RUN_TEXT];

	return has_joined(m) || partition_is_next_run(machine_write_run(noted, -1, &m->disk.joined, 1),
	                                              machine_write_run(claimed, -1, &m->disk.run, 1));
}

void roll_call_tick(struct member *m)
{
	if (!is_offline(m) || m->sim->now < m->call_at || !roll_call_may_begin(m))
		return;
	m->call_at = m->sim->now + CALL_INTERVAL;
	tell_core(m);
	for (int i = 0; i < (int)m->sim->count; i++) {
		if (i != m->self && !member_acts(m))
			send_standing(m, i, PACKET_CALL, ROLL_SILENT);
	}
}
