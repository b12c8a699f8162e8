/* cores_world.c - threads, disks, connections and the directory. The member's loop does what member_term.c does. */
#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "cores.h"

static const char *const names[MEMBERS] = { "a", "b", "c", "d" };

static void put(struct queue *q, struct packet p, uint64_t delay)
{
	struct packet *copy = must_alloc(sizeof(*copy));

	*copy = p;
	copy->next = NULL;
	copy->due = world.now + delay;
	*(q->first == NULL ? &q->first : &q->last->next) = copy;
	q->last = copy;
}

static bool take_by(struct queue *q, uint64_t time, struct packet *p_r)
{
	if (q->first == NULL || q->first->due > time || q->held_until > time)
		return false;
	*p_r = *q->first;
	free(q->first);
	q->first = p_r->next;
	return true;
}

static bool take(struct queue *q, struct packet *p_r)
{
	return take_by(q, world.now, p_r);
}

void queue_clear(struct queue *q)
{
	struct packet p;

	while (take_by(q, UINT64_MAX, &p))
		continue;
}

static void note(struct core *c, enum replica_event_type type, uint64_t lsn)
{
	put(&c->own, (struct packet){ .event = { .type = type, .lsn = lsn, .epoch = c->journal[lsn].epoch } }, 0);
}

static struct core *other(const struct core *c, size_t peer)
{
	return &world.members[peer].cores[c->part];
}

static void transmit(struct core *c, size_t peer, enum replica_event_type type, struct packet p)
{
	p.event = (struct replica_event){ .type = type, .peer = c->member };
	p.connection = c->peers[peer].connection;
	if (p.connection == 0 || !world.members[peer].is_up)
		return;
	if (p.message.type == MESSAGE_HELLO)
		other(c, peer)->peers[c->member].hello = *p.message.history;
	put(&other(c, peer)->peers[c->member].in, p, below(3));
}

void core_disconnect(struct core *c, size_t peer)
{
	if (c->peers[peer].connection == 0)
		return;
	transmit(c, peer, EVENT_PEER_DOWN, (struct packet){ 0 });
	c->peers[peer].connection = c->peers[peer].next_lsn = 0;
	put(&c->own, (struct packet){ .event = { .type = EVENT_PEER_DOWN, .peer = peer } }, 0);
}

static void attach(struct core *c, size_t peer, uint64_t connection)
{
	core_disconnect(c, peer);
	c->peers[peer].connection = connection;
	put(&c->own, (struct packet){ .event = { .type = EVENT_PEER_UP, .peer = peer } }, 0);
}

static void append(struct core *c, enum replica_event_type type, struct entry e)
{
	assert(c->last + 1 < ENTRIES);
	c->journal[++c->last] = e;
	note(c, type, c->last);
}

static void act(struct core *c, const struct packet *cause, const struct replica_action *a)
{
	switch (a->type) {
	case ACTION_TRUNCATE:
		c->last = a->lsn;
		c->durable = c->durable < c->last ? c->durable : c->last;
		break;
	case ACTION_ROLE:
		c->dials = -1;
		break;
	case ACTION_CONNECT:
		c->dials = (int)a->peer;
		break;
	case ACTION_DISCONNECT:
		core_disconnect(c, a->peer);
		break;
	case ACTION_SEND:
		transmit(c, a->peer, EVENT_MESSAGE, (struct packet){ .message = a->message });
		break;
	case ACTION_STREAM:
		c->peers[a->peer].next_lsn = a->lsn;
		break;
	case ACTION_FOLLOW:
		assert(cause->message.lsn == c->last + 1);
		append(c, EVENT_FOLLOWED, cause->entry);
		break;
	case ACTION_APPEND_EPOCH:
		append(c, EVENT_LOCAL_APPENDED, (struct entry){ a->epoch, 0 });
		break;
	case ACTION_COMMIT:
		check_commit(c, a->lsn);
		c->applied = a->lsn;
		note(c, EVENT_APPLIED, a->lsn);
		break;
	case ACTION_ASK:
		put(&c->votes, (struct packet){ .vote = ballot_vote(c->replica, c->part, a, world.now) }, below(2));
		break;
	case ACTION_GATE:
		c->is_gate_open = a->is_open;
		break;
	default:
		break;
	}
}

static void step(struct core *c, struct packet *p)
{
	static struct replica_actions actions;
	char in_sync[2 * MEMBERS];

	for (size_t i = 0; i < sizeof(in_sync); i++)
		in_sync[i] = i % 2 == 0 && (p->vote.in_sync >> i / 2 & 1) != 0 ? names[i / 2][0] : ' ';
	p->event.now_ms = world.now;
	p->event.message = &p->message;
	p->event.history = &c->peers[p->event.peer].hello;
	p->event.term.epoch = p->vote.epoch;
	p->event.term.master = bytes_of(names[p->vote.master]);
	p->event.term.in_sync = bytes_make(in_sync, sizeof(in_sync));
	replica_step(c->replica, &p->event, &actions);
	p->event.term.in_sync = BYTES_NONE;
	for (size_t i = 0; i < actions.count; i++)
		act(c, p, &actions.at[i]);
}

static void settle(struct core *c)
{
	struct packet p;

	while (take(&c->own, &p) || take(&c->told, &p))
		step(c, &p);
}

static void run_link(struct core *c, size_t peer)
{
	uint64_t *next = &c->peers[peer].next_lsn;
	struct packet p;

	while (take(&c->peers[peer].in, &p)) {
		if (p.connection != c->peers[peer].connection)
			continue;
		if (p.event.type == EVENT_PEER_DOWN)
			core_disconnect(c, peer);
		else
			step(c, &p);
		settle(c);
	}
	for (; *next != 0 && *next <= c->last; ++*next) {
		p = (struct packet){ .entry = c->journal[*next] };
		p.message = (struct peer_message){ .type = MESSAGE_ENTRIES,
			                           .epoch = replica_epoch(c->replica),
			                           .lsn = *next,
			                           .committed = c->applied };
		transmit(c, peer, EVENT_MESSAGE, p);
	}
	if (c->dials == (int)peer && c->peers[peer].connection == 0 && world.members[peer].is_up && below(10) == 0) {
		attach(c, peer, ++world.ids);
		attach(other(c, peer), c->member, world.ids);
		settle(c);
	}
}

static void run_core(struct core *c)
{
	settle(c);
	for (size_t i = 0; i < world.count; i++)
		run_link(c, i);
	if (!world.is_quiet && c->is_gate_open && c->applied == c->last && replica_may_act(c->replica, world.now) &&
	    below(15) == 0)
		append(c, EVENT_LOCAL_APPENDED, (struct entry){ replica_epoch(c->replica), ++world.ids });
	if (c->durable < c->last && world.now >= c->hangs_until && below(3) == 0) {
		c->durable = c->last;
		note(c, EVENT_LOCAL_DURABLE, c->last);
	}
	if ((world.now + c->part) % TICK == 0)
		note(c, EVENT_TICK, 0);
	settle(c);
}

static void start_core(struct core *c)
{
	struct replica_options o = {
		.count = world.count, .self = c->member, .lease_ms = LEASE, .is_new = c->part > 0 && c->last == 0
	};
	struct history history = { 0 };
	struct packet p = { .event = { .type = EVENT_START, .start = { c->last, c->last, c->applied, 0, &history } } };

	for (size_t i = 0; i < world.count; i++)
		o.names[i] = names[i];
	for (uint64_t lsn = 1; lsn <= c->last; lsn++)
		history_append(&history, c->journal[lsn].epoch, 0, lsn);
	c->replica = replica_new(&o);
	c->dials = -1;
	c->is_gate_open = false;
	step(c, &p);
}

void member_crash(struct member *m)
{
	m->is_up = m->has_joined = false;
	queue_clear(&m->answers);
	for (struct core *c = m->cores; c < m->cores + world.parts; c++) {
		for (size_t i = 0; i < world.count; i++) {
			core_disconnect(c, i);
			queue_clear(&c->peers[i].in);
		}
		queue_clear(&c->own);
		queue_clear(&c->told);
		queue_clear(&c->votes);
		c->durable += below(c->last - c->durable + 1);
		c->last = c->durable;
		replica_free(&c->replica);
	}
}

void member_tell_cores(struct member *m, core_set_t cores, struct packet p)
{
	for (size_t i = 0; m->is_up && i < world.parts; i++) {
		if ((cores >> i & 1) != 0)
			put(&m->cores[i].told, p, below(2));
	}
}

static struct packet answer(uint64_t epoch, bool is_granted)
{
	return (struct packet){ .event = { .type = EVENT_ASK_ANSWERED, .epoch = epoch, .is_granted = is_granted } };
}

void member_lose_directory(struct member *m)
{
	m->has_joined = false;
	queue_clear(&m->answers);
	member_tell_cores(m, ~0u, (struct packet){ .event.type = EVENT_DIRECTORY_DOWN });
	if (world.weakness.forgets_question)
		member_tell_cores(m, ballot_answered(&m->ballot), answer(m->ballot.asked.epoch, false));
}

/* AWAY_UNTIL differs for each connection with the directory, and names it. */
static void ask(struct member *m)
{
	put(&m->questions, (struct packet){ .vote = m->ballot.asked, .connection = m->away_until }, below(20));
}

static void tell_term(struct member *m)
{
	if (m->has_joined)
		put(&m->answers, (struct packet){ .event.type = EVENT_CONFIG, .vote = world.term }, below(10));
}

static void count_votes(struct member *m)
{
	for (size_t i = 0; i < world.parts; i++)
		m->ballot.able_in[i] = replica_is_able(m->cores[i].replica) ? replica_epoch(m->cores[i].replica) : 0;
	if (m->has_joined && ballot_decide(&m->ballot, world.now)) {
		check_question(m->cores[0].member, &m->ballot.asked);
		ask(m);
	}
}

static void run_member_loop(struct member *m)
{
	struct packet p;

	if (!m->has_joined && world.now > m->away_until) {
		m->has_joined = true;
		m->away_until = world.now;
		tell_term(m);
		member_tell_cores(m, ~0u, (struct packet){ .event.type = EVENT_DIRECTORY_UP });
		if (m->ballot.voters != 0)
			ask(m);
	}
	while (take(&m->answers, &p))
		member_tell_cores(m, p.event.type == EVENT_CONFIG ? ~0u : ballot_answered(&m->ballot), p);
	for (size_t i = 0; i < world.parts; i++) {
		while (take(&m->cores[i].votes, &p)) {
			if (p.vote.kind == world.weakness.kind)
				p.vote.kind = world.weakness.counts_as;
			m->ballot.votes[i] = p.vote;
			count_votes(m);
		}
	}
	if (world.now % TICK != 0)
		return;
	count_votes(m);
	for (size_t i = 0; i < world.parts; i++) {
		if (ballot_expire(&m->ballot, i, world.now))
			member_tell_cores(m, 1u << i, answer(m->ballot.votes[i].epoch, false));
	}
}

/* A question outlives its connection and its process. */
static void run_directory(struct member *m)
{
	struct packet p;

	while (take(&m->questions, &p)) {
		bool is_granted = p.vote.epoch == world.term.epoch;

		if (is_granted) {
			world.term = p.vote;
			world.term.epoch++;
			for (size_t i = 0; i < world.count; i++)
				tell_term(&world.members[i]);
		}
		if (m->has_joined && p.connection == m->away_until)
			put(&m->answers, answer(p.vote.epoch, is_granted), below(10));
	}
}

void world_step(void)
{
	world.now++;
	for (struct member *m = world.members; m < world.members + world.count; m++) {
		run_directory(m);
		if (!m->is_up && world.now >= m->down_until) {
			m->is_up = true;
			m->ballot = (struct ballot){ .count = world.parts, .lease_ms = LEASE };
			for (size_t i = 0; i < world.parts; i++)
				start_core(&m->cores[i]);
		}
		if (m->is_up && world.now >= m->cores[0].stopped_until)
			run_member_loop(m);
		for (size_t i = 0; m->is_up && i < world.parts; i++) {
			if (world.now >= m->cores[i].stopped_until)
				run_core(&m->cores[i]);
		}
	}
}
