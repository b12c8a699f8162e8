/* sim_turn.c - a member's turns and its journal, as src/engine/member/partition/turn.c and the store have them: one
 * flush at a time; a follower appends while a flush runs. Between sites, a turn begins before the last is committed. */
#include <string.h>

#include "sim.h"

#define TURN_REQUESTS 8

static const char *name(const struct member *m)
{
	return sim_names[m->self];
}

static void answer(struct member *m, const struct sim_request *r, enum sim_result result)
{
	const struct packet p = {
		.kind = PACKET_RESULT, .conn = r->conn, .op = r->op, .client = r->client, .result = result
	};

	if (result == RESULT_OK) {
		check_ack(m->sim, m, r->op, r->lsn);
		move_check_ack(m->sim, m, r);
	}
	sim_send(m->sim, m->self, CLIENTS, &p);
}

static void answer_turn(struct member *m, enum sim_result result)
{
	for (size_t i = 0; i < m->in_turn_count; i++)
		answer(m, &m->in_turn[i], result);
	m->in_turn_count = 0;
}

/* Answer the turns that end at or before LAST. */
static void answer_pending(struct member *m, uint64_t last, enum sim_result result)
{
	size_t n = 0;

	while (n < m->pending_count && (m->pending[n].turn_last <= last || m->sim->bug == BUG_COMMIT_LATER_TURNS))
		answer(m, &m->pending[n++], result);
	m->pending_count -= n;
	memmove(m->pending, m->pending + n, m->pending_count * sizeof(m->pending[0]));
}

/* A turn that begins a term is neither divided nor followed. */
static bool is_pipelined(const struct member *m)
{
	return m->sim->is_far && !m->sim->is_async && m->disk.at[m->applied + 1].op != 0;
}

static void add_pending(struct member *m)
{
	for (size_t i = 0; i < m->in_turn_count; i++) {
		if (!is_pipelined(m))
			m->in_turn[i].turn_last = m->turn_last;
		m->pending[m->pending_count++] = m->in_turn[i];
	}
	m->in_turn_count = 0;
}

/* The end of the newest turn, or part of a turn, that is committed with LSN; 0: there is none. */
static uint64_t committed_turn(const struct member *m, uint64_t lsn)
{
	uint64_t last = 0;

	for (size_t i = 0; i < m->pending_count && m->pending[i].turn_last <= lsn; i++)
		last = m->pending[i].turn_last;
	return lsn >= m->turn_last ? m->turn_last : last;
}

/* As may_follow() of the member. */
static bool may_follow(const struct member *m)
{
	return !m->wants_epoch && m->pending_count > 0 && is_pipelined(m) && m->disk.safe >= m->turn_last &&
	       m->pending_count + TURN_REQUESTS <= SIM_REQUESTS_MAX;
}

void turn_fail_waiting(struct member *m)
{
	for (size_t i = 0; i < m->waiting_count; i++)
		answer(m, &m->waiting[i], RESULT_NOT_MASTER);
	m->waiting_count = 0;
}

void turn_submit(struct member *m, const struct packet *p)
{
	const struct sim_request r = { .conn = p->conn, .op = p->op, .client = p->client };

	if (replica_role(m->core) != REPLICA_MASTER || m->waiting_count == SIM_REQUESTS_MAX) {
		answer(m, &r, RESULT_NOT_MASTER);
		return;
	}
	m->waiting[m->waiting_count++] = r;
	turn_begin(m);
}

/* The journal. */

void turn_start_flush(struct member *m)
{
	disk_flush_begin(m->sim, &m->disk);
}

static void failed(struct member *m)
{
	sim_trace(m->sim, "%s: the journal has failed", name(m));
	member_tell(m, EVENT_LOCAL_FAILED, 0, 0);
	/* It ends itself, and is started again. */
	m->is_stopping = true;
	m->stop_at = m->sim->now + sim_random(m->sim, 2 * SECOND);
}

void turn_finish_flush(struct member *m)
{
	if (!disk_flush_end(m->sim, &m->disk)) {
		failed(m);
		return;
	}
	if (m->sim->bug == BUG_ACK_EARLY && m->is_turn_open && m->disk.safe >= m->turn_last)
		answer_pending(m, m->turn_last, RESULT_OK);
	if (m->sim->bug == BUG_APPLY_AHEAD && replica_role(m->core) != REPLICA_MASTER)
		turn_commit(m, m->disk.safe);
	member_tell(m, EVENT_LOCAL_DURABLE, m->disk.safe, 0);
}

/* Let a running flush end: meanwhile the writer stands still. */
static void wait_flush(struct member *m)
{
	if (!m->disk.is_flushing)
		return;
	if (m->disk.flush_at > m->paused_until)
		m->paused_until = m->disk.flush_at;
	turn_finish_flush(m);
}

/* A master. */

/* Where OP stands already; 0: nowhere. */
static uint64_t find_op(const struct member *m, uint64_t op)
{
	for (uint64_t lsn = m->disk.last; lsn > 0; lsn--) {
		if (m->sim->bug == BUG_FORGET_OPS && m->disk.at[lsn].epoch != replica_epoch(m->core))
			return 0;
		if (m->disk.at[lsn].op == op)
			return lsn;
	}
	return 0;
}

static struct sim_entry entry(struct member *m, uint64_t op)
{
	return (struct sim_entry){ .epoch = replica_epoch(m->core),
		                   .term_id = m->disk.last == 0 ? 0 : m->disk.at[m->disk.last].term_id,
		                   .op = op,
		                   .committed = m->applied,
		                   .master = -1,
		                   .number = disk_number(&m->disk, m->disk.last) + (op != 0),
		                   .size = 64 +
		                           8 * (uint32_t)sim_random(m->sim, sim_random(m->sim, 4) == 0 ? 500 : 40) };
}

static bool append_epoch(struct member *m)
{
	struct sim_entry e = entry(m, 0);

	if (m->wants_mark)
		return disk_append(m->sim, &m->disk, &e);
	e.term_id = m->sim->bug == BUG_NO_TERM_IDS ? 0 : ++m->sim->term_ids;
	e.master = (int8_t)m->self;
	e.in_sync = m->epoch_in_sync;
	if (m->epoch_skips)
		e.number += SIM_AHEAD_MOST + 1;
	return disk_append(m->sim, &m->disk, &e);
}

static void append_writes(struct member *m)
{
	for (size_t i = 0; i < m->in_turn_count; i++) {
		struct sim_request *r = &m->in_turn[i];
		const struct sim_entry e = entry(m, r->op);

		r->lsn = find_op(m, r->op);
		if (r->lsn == 0 && disk_append(m->sim, &m->disk, &e))
			r->lsn = m->disk.last;
		r->turn_last = m->disk.last;
	}
}

static void gather(struct member *m)
{
	size_t n = m->is_gate_open ? m->waiting_count : 0;

	n = n < TURN_REQUESTS ? n : TURN_REQUESTS;
	m->in_turn_count = 0;
	for (size_t i = 0; i < n; i++) {
		if (m->waiting[i].client == 0 && m->disk.is_frozen)
			answer(m, &m->waiting[i], RESULT_NOT_MASTER);
		else
			m->in_turn[m->in_turn_count++] = m->waiting[i];
	}
	m->waiting_count -= n;
	memmove(m->waiting, m->waiting + n, m->waiting_count * sizeof(m->waiting[0]));
}

/* As needs_of_turn() of the member. */
static uint64_t needs_of_turn(struct member *m, bool with_epoch)
{
	if (!m->sim->is_async)
		return 0;
	if (with_epoch && !m->is_gate_open) {
		ahead_begin(&m->ahead, SIM_AHEAD_MOST, m->turn_last);
		return m->turn_last;
	}
	return m->sim->bug == BUG_RUN_AHEAD ? 0 : ahead_note(&m->ahead, m->turn_last, m->turn_last - m->turn_first + 1);
}

void turn_begin(struct member *m)
{
	bool may_act = member_acts(m) || m->sim->bug == BUG_TURN_NO_LEASE, with_epoch = m->wants_epoch;
	struct replica_event appended = { .type = EVENT_LOCAL_APPENDED };

	if ((m->is_turn_open && !may_follow(m)) || m->disk.is_flushing || m->is_stepping ||
	    replica_role(m->core) != REPLICA_MASTER)
		return;
	/* Without the lease nothing is begun: it would be answered from what may be out of date. */
	if (!m->wants_epoch && (!m->is_gate_open || m->waiting_count == 0 || !may_act))
		return;
	gather(m);
	if (disk_is_full(m->sim, &m->disk) || m->disk.is_failed) {
		answer_turn(m, RESULT_NO_SPACE);
		return;
	}
	m->turn_first = m->disk.last + 1;
	if (m->wants_epoch) {
		m->wants_epoch = false;
		(void)append_epoch(m);
	}
	append_writes(m);
	m->turn_last = m->disk.last;
	if (m->turn_last < m->turn_first && (!m->is_turn_open || m->sim->bug == BUG_REPEAT_EARLY)) {
		answer_turn(m, RESULT_OK); /* all of it was there already, and committed */
		return;
	}
	add_pending(m);
	if (m->turn_last < m->turn_first)
		return;
	m->is_turn_open = true;
	appended.lsn = m->turn_last;
	appended.epoch = replica_epoch(m->core);
	appended.term_id = m->disk.at[m->turn_last].term_id;
	appended.needs = needs_of_turn(m, with_epoch);
	member_event(m, &appended);
	link_pump(m);
	turn_start_flush(m);
}

void turn_abort(struct member *m)
{
	if (!m->is_turn_open)
		return;
	wait_flush(m);
	m->is_turn_open = false;
	answer_pending(m, m->turn_last, RESULT_NOT_MASTER);
}

void turn_commit(struct member *m, uint64_t lsn)
{
	if (replica_role(m->core) == REPLICA_MASTER) {
		if (!m->is_turn_open || (lsn = committed_turn(m, lsn)) == 0)
			return;
		check_commit(m->sim, m, m->applied + 1, lsn);
		check_numbers(m->sim, m, m->applied + 1, lsn);
		m->is_turn_open = lsn < m->turn_last;
		m->applied = lsn;
		answer_pending(m, lsn, RESULT_OK);
	} else {
		if (lsn > m->disk.safe)
			lsn = m->disk.safe;
		if (lsn <= m->applied)
			return;
		check_commit(m->sim, m, m->applied + 1, lsn);
		m->applied = lsn;
	}
	member_tell(m, EVENT_APPLIED, m->applied, 0);
}

/* A follower. */

static bool follow_one(struct member *m, const struct sim_entry *e, uint64_t lsn)
{
	struct sim_disk *d = &m->disk;

	if (lsn <= d->last)
		return disk_epoch(d, lsn) == e->epoch; /* is here already, or differs */
	if (lsn > d->last + 1 || e->epoch < disk_epoch(d, d->last))
		return false;
	if (!disk_append(m->sim, d, e)) {
		m->has_refused = true;
		return false;
	}
	member_event(m, &(struct replica_event){
				.type = EVENT_FOLLOWED, .lsn = lsn, .epoch = e->epoch, .term_id = e->term_id });
	return true;
}

void turn_follow(struct member *m)
{
	const struct packet *p = m->packet;

	for (uint64_t i = 0; i < p->count; i++) {
		if (!follow_one(m, &p->entries[i], p->first + i)) {
			link_disconnect(m, (size_t)p->from);
			break;
		}
	}
	turn_start_flush(m);
	if (m->sim->bug == BUG_ACK_UNSYNCED)
		member_tell(m, EVENT_LOCAL_DURABLE, m->disk.last, 0);
}

void turn_truncate(struct member *m, uint64_t lsn)
{
	wait_flush(m);
	sim_trace(m->sim, "%s: truncates %llu to %llu", name(m), (unsigned long long)m->disk.last,
	          (unsigned long long)lsn);
	if (lsn < m->applied)
		sim_problem(m->sim, "%s: told to drop what is committed: %llu, applied %llu", name(m),
		            (unsigned long long)lsn, (unsigned long long)m->applied);
	if (m->disk.is_failed || m->sim->bug == BUG_NO_TRUNCATE)
		return;
	disk_truncate(&m->disk, lsn);
}

void turn_save(struct member *m, uint64_t lsn)
{
	wait_flush(m);
	if (m->disk.is_failed)
		return;
	if (m->sim->bug != BUG_SAVE_NOTHING)
		check_save(m->sim, m, lsn);
	disk_truncate(&m->disk, lsn);
	m->applied = lsn;
	member_tell(m, EVENT_SAVED, lsn, 0);
}

void turn_take(struct member *m)
{
	const struct packet *p = m->packet;
	struct replica_event ev = { .type = EVENT_COPIED };
	struct sim_disk *d = &m->disk;
	const bool fills = d->last == 0 || m->first_complete_lsn == SIM_FILLING;

	wait_flush(m);
	link_disconnect(m, (size_t)p->from);
	if (d->is_failed || disk_is_full(m->sim, d)) {
		m->has_refused = true;
		return;
	}
	sim_trace(m->sim, "%s: takes a copy of %llu entries in the place of %llu", name(m),
	          (unsigned long long)p->count, (unsigned long long)d->last);
	if (p->count < m->applied)
		sim_problem(m->sim, "%s: takes a copy of %llu entries and has applied %llu", name(m),
		            (unsigned long long)p->count, (unsigned long long)m->applied);
	disk_truncate(d, 0);
	m->copied.count = 0;
	for (uint64_t i = 0; i < p->count; i++) {
		(void)disk_append(m->sim, d, &p->entries[i]);
		history_append(&m->copied, p->entries[i].epoch, p->entries[i].term_id, d->last);
	}
	disk_make_safe(d);
	check_commit(m->sim, m, 1, p->count);
	m->applied = p->count;
	m->first_complete_lsn = fills ? SIM_FILLING : p->message.committed;
	ev.start.last = ev.start.durable = ev.start.applied = p->count;
	ev.start.first_complete_lsn = m->first_complete_lsn;
	ev.start.history = &m->copied;
	member_event(m, &ev);
}
