/* member_fitness.c - a member's timings are those of its worst partition. They are exchanged once a round over the
 * first partition's connections: a master begins when an ACK shows that its follower reads them, and the follower
 * replies. */
#include "member_fitness.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "core_events.h"
#include "cpu_time.h"
#include "disk_space.h"
#include "fitness.h"
#include "json.h"
#include "link.h"
#include "log.h"
#include "member_join.h"
#include "member_private.h"
#include "member_term.h"
#include "metric.h"
#include "ticker.h"

/* A process that gets this much processor time in each second is busy, not starved. */
#define BUSY_MS_PER_S 250
/* The partitions come to rest at different times, so the order to hand over is repeated for this long. */
#define RELIEF_MS 20000
/* A member that has lost the role to the frontends' complaints is no successor for this long. */
#define DISTRUST_MS 3600000

struct member_fitness {
	struct fitness state;
	struct fitness_facts facts; /* of the last judgement */
	uint64_t process;
	struct timing work; /* processor time for each second */
	uint64_t cpu_ms, cpu_read_ms;
	struct replica_avoidance avoidance; /* as the cores know it */
	size_t successor;
	uint64_t relief_until_ms; /* 0: no hand-over is under way */
	enum yield_reason reason;
	bool awaits_directory, is_testing_directory; /* see test_directory() */
	uint64_t tested_epoch;
	uint64_t hand_overs; /* because of slowness */

	/* For other threads. */
	atomic_bool needs_probes;
	_Atomic member_set_t kept_out, readmitted;
};

void member_fitness_open(struct writer *first)
{
	struct member_fitness *f = first->member->fitness = must_calloc(1, sizeof(*f));

	f->state.count = first->count;
	f->state.self = first->self;
	for (size_t i = 0; i < first->count; i++)
		f->state.names[i] = first->peers[i].name;
	f->process = (uint64_t)clock_wall_us() | 1;
}

void member_fitness_free(struct local_member *m)
{
	free(m->fitness);
	m->fitness = NULL;
}

/* The exchange. */

static void send_timings(struct link *l)
{
	struct member_fitness *f = l->writer->member->fitness;
	struct peer_message msg = { .type = MESSAGE_TIMINGS, .epoch = replica_epoch(l->writer->core) };
	struct buffer body = { 0 };

	f->state.members[f->state.self].report.yields = f->relief_until_ms != 0 ? f->reason : YIELD_NONE;
	fitness_write(&f->state, &body);
	msg.raw = buffer_bytes(&body);
	link_send(l, &msg);
	buffer_fini(&body);
}

static void send_timings_to_followers(const struct writer *w)
{
	for (size_t i = 0; i < w->count; i++) {
		if (w->peers[i].link != NULL && w->peers[i].link->reads_timings)
			send_timings(w->peers[i].link);
	}
}

void member_fitness_message(struct link *l, const struct peer_message *msg)
{
	const struct writer *w = l->writer;
	struct fitness *state = &w->member->fitness->state;
	const bool is_from_master = replica_master(w->core) == (int)l->peer;

	if (w->number != 0)
		return;
	if (msg->type == MESSAGE_ACK && !l->reads_timings && (msg->committed & MESSAGE_ACK_READS_TIMINGS) != 0) {
		l->reads_timings = true;
		send_timings(l);
	} else if (msg->type == MESSAGE_BEACON_ACK && msg->time_ms <= clock_mono_ms()) {
		fitness_note_answer(state, l->peer, clock_mono_ms() - msg->time_ms);
	} else if (msg->type == MESSAGE_TIMINGS) {
		if (!fitness_read(state, l->peer, is_from_master, msg->raw, clock_mono_ms()))
			link_drop(l, "invalid timings");
		else if (!l->is_incoming)
			send_timings(l);
	}
}

/* Decisions. */

static uint64_t room_margin(const struct local_member *m)
{
	return config_switch(m->o.config, "failover_if_unserved") ? disk_space_margin(m->writers[0]->partition) : 0;
}

static member_set_t distrusted_members(const struct local_member *m)
{
	const struct last_failover *last = &m->last_failover;
	const int former = member_number(m, bytes_of(last->from));

	if (!last_failover_was_unserved(last) || former < 0 || clock_mono_ms() >= last->at_ms + DISTRUST_MS)
		return 0;
	return (member_set_t)1 << former;
}

static struct fitness_facts gather_fitness_facts(const struct local_member *m)
{
	const struct writer *w = m->writers[0];
	const uint64_t wanted = config_number(m->o.config, "slow_member_copies");
	const uint64_t required = config_number(m->o.config, "min_copies");
	struct fitness_facts x = { .now_ms = clock_mono_ms(),
		                   .lease_ms = config_number(m->o.config, "lease_ms"),
		                   .slow_ms = (uint32_t)config_number(m->o.config, "slow_member_ms"),
		                   .copies = (unsigned)(wanted > required ? wanted : required),
		                   .is_master = replica_role(w->core) == REPLICA_MASTER,
		                   .in_sync = replica_in_sync(w->core),
		                   .present = replica_present(w->core),
		                   .excused = w->remote | replica_leaving(w->core),
		                   .margin = room_margin(m) };

	/* A master that stops is no copy, and needs a successor. */
	if (m->departure.began_ms != 0)
		x.copies++;
	else if (member_has_joined(m) && m->promotion_due_ms == 0)
		x.successors = member_successors(m) & ~distrusted_members(m);
	return x;
}

static void log_record_change(const char *name, const struct fitness_record *was, const struct fitness_record *is)
{
	if (is->cause != was->cause && is->cause != SLOW_NONE)
		log_event(LOG_WARNING, "driver.member.slow", LOG_STR("member", name),
		          LOG_STR("cause", fitness_cause_name(is->cause)), LOG_U64("delay_ms", is->delay_ms));
	else if (is->cause != was->cause)
		log_event(LOG_INFO, "driver.member.cleared", LOG_STR("member", name));
	if (is->wait_ms > 0 && was->wait_ms == 0)
		log_event(LOG_WARNING, "driver.member.flapping", LOG_STR("member", name), LOG_U64("drops", is->drops),
		          LOG_U64("wait_ms", is->wait_ms));
}

static void give_avoidance(struct writer *w, const void *avoidance)
{
	core_event(w, &(struct replica_event){ .type = EVENT_AVOID,
	                                       .avoidance = *(const struct replica_avoidance *)avoidance });
}

static void directory_tested(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct local_member *m = arg;
	struct member_fitness *f = m->fitness;

	if (m->is_closed)
		return;
	f->is_testing_directory = false;
	log_event(LOG_INFO, "driver.reign.answered", LOG_U64("epoch", f->tested_epoch), LOG_BYTES("text", text));
	if (outcome != MUPDATE_OUTCOME_OK || !f->awaits_directory || clock_mono_ms() >= f->relief_until_ms)
		return;
	f->awaits_directory = false;
	member_term_promote(m, f->successor);
}

/* A master accepts no write from its request for a hand-over until the answer. While it still has room, it therefore
 * first proves that the directory can record a term. */
static void test_directory(struct local_member *m)
{
	struct member_fitness *f = m->fitness;

	if (!f->awaits_directory || f->is_testing_directory || f->relief_until_ms == 0)
		return;
	f->tested_epoch = replica_epoch(m->writers[0]->core);
	f->is_testing_directory = member_term_renew(m, directory_tested);
}

static void note_relief(struct member_fitness *f, const struct fitness_advice *advice)
{
	const struct fitness_member *own = &f->state.members[f->state.self];

	f->successor = (size_t)advice->successor;
	f->reason = advice->reason;
	f->relief_until_ms = f->facts.now_ms + RELIEF_MS;
	f->awaits_directory = f->reason == YIELD_NO_ROOM && own->report.room > 0;
	if (f->reason == YIELD_NO_ROOM) {
		log_event(LOG_WARNING, "driver.handover.no_room", LOG_STR("member", f->state.names[f->successor]),
		          LOG_U64("bytes", own->report.room),
		          LOG_U64("member_bytes", f->state.members[f->successor].report.room));
		return;
	}
	log_event(LOG_WARNING, "driver.handover.slow", LOG_STR("member", f->state.names[f->successor]),
	          LOG_STR("cause", fitness_cause_name(own->record.cause)));
	f->hand_overs++;
}

static void judge_fitness(struct local_member *m)
{
	struct member_fitness *f = m->fitness;
	const member_set_t readmitted = atomic_exchange(&f->readmitted, 0);
	const size_t count = f->state.count;
	struct fitness_record before[REPLICA_MEMBERS_MAX];
	struct fitness_advice advice;
	bool has_enough_copies;

	for (size_t i = 0; i < count; i++) {
		before[i] = f->state.members[i].record;
		if ((readmitted >> i & 1) != 0)
			fitness_pardon(&f->state, i, room_margin(m));
	}
	f->facts = gather_fitness_facts(m);
	advice = fitness_judge(&f->state, &f->facts);
	for (size_t i = 0; i < count; i++)
		log_record_change(f->state.names[i], &before[i], &f->state.members[i].record);
	has_enough_copies = (unsigned)__builtin_popcount(f->facts.in_sync) >= f->facts.copies;
	atomic_store(&f->kept_out, has_enough_copies ? advice.avoided & ~f->facts.in_sync & f->facts.present : 0);
	atomic_store(&f->needs_probes, fitness_needs_probes(&f->state));
	if (advice.successor >= 0)
		note_relief(f, &advice);
	send_timings_to_followers(m->writers[0]); /* before a hand-over closes the connections */
	if (advice.avoided != f->avoidance.members || advice.slow != f->avoidance.slow ||
	    f->facts.copies != f->avoidance.copies) {
		f->avoidance = (struct replica_avoidance){ advice.avoided, advice.slow, f->facts.copies };
		member_tell_all(m, give_avoidance, &f->avoidance, sizeof(f->avoidance));
	}
	if (advice.successor >= 0 && !f->awaits_directory)
		member_term_promote(m, f->successor);
}

static bool measure_load(struct member_fitness *f, uint64_t now_ms)
{
	const uint64_t cpu_ms = cpu_time_ms();

	if (f->cpu_read_ms != 0 && now_ms > f->cpu_read_ms)
		timing_add(&f->work, (cpu_ms - f->cpu_ms) * 1000 / (now_ms - f->cpu_read_ms));
	timing_end_round(&f->work);
	f->cpu_ms = cpu_ms;
	f->cpu_read_ms = now_ms;
	return timing_summarize(&f->work).high >= BUSY_MS_PER_S;
}

void member_fitness_round(struct local_member *m)
{
	struct member_fitness *f = m->fitness;
	const uint64_t now_ms = clock_mono_ms();
	struct fitness_report own = { .process = f->process, .is_busy = f->state.count > 1 && measure_load(f, now_ms) };

	(void)pthread_mutex_lock(&m->lock);
	for (size_t i = 0; i < m->count; i++) {
		own.sync = timing_worst(own.sync, m->writers[i]->timings.sync_summary);
		own.loop = timing_worst(own.loop, m->writers[i]->timings.loop_summary);
	}
	(void)pthread_mutex_unlock(&m->lock);
	own.knows_room = disk_space_least_room(m, &own.room);
	fitness_note_report(&f->state, f->state.self, &own, now_ms);
	fitness_end_round(&f->state);
	if (f->state.count == 1 || m->is_closed)
		return;
	judge_fitness(m);
	test_directory(m);
}

void member_fitness_review(struct local_member *m)
{
	struct member_fitness *f = m->fitness;
	const struct replica *core = m->writers[0]->core;
	const bool is_master = replica_role(core) == REPLICA_MASTER, is_departing = m->departure.began_ms != 0;

	if (f->state.count == 1 || m->is_closed)
		return;
	if (!is_master || is_departing || clock_mono_ms() >= f->relief_until_ms)
		f->relief_until_ms = 0;
	if (is_master != f->facts.is_master || replica_in_sync(core) != f->facts.in_sync ||
	    replica_present(core) != f->facts.present || (is_departing && atomic_load(&f->kept_out) != 0))
		judge_fitness(m);
	if (f->relief_until_ms == 0 || f->awaits_directory)
		return;
	ticker_soon(m->writers[0]);
	/* A core that is handing over does not drop a lost member. */
	if ((f->facts.in_sync & ~f->facts.present) == 0 &&
	    (gather_fitness_facts(m).successors >> f->successor & 1) != 0)
		member_term_hand_over(m, f->successor);
}

void member_fitness_note_order(struct local_member *m, size_t peer)
{
	m->fitness->relief_until_ms = 0;
	fitness_pardon(&m->fitness->state, peer, room_margin(m));
	send_timings_to_followers(m->writers[0]);
}

bool member_fitness_readmit(struct local_member *m, struct bytes name)
{
	struct member_fitness *f = m->fitness;

	for (size_t i = 0; i < m->writers[0]->count; i++) {
		if ((atomic_load(&f->kept_out) >> i & 1) == 0 ||
		    (name.n > 0 && !bytes_equal_str(name, m->writers[0]->peers[i].name)))
			continue;
		atomic_fetch_or(&f->readmitted, (member_set_t)1 << i);
		return true;
	}
	return false;
}

const char *member_fitness_yield_reason(const struct local_member *m, struct bytes master)
{
	const int number = member_number(m, master);

	return number >= 0 ? yield_reason_name(m->fitness->state.members[number].report.yields) : "";
}

bool member_fitness_shares_lack_of_room(const struct local_member *m)
{
	const int master = replica_master(m->writers[0]->core);

	return master >= 0 && fitness_shares_lack_of_room(&m->fitness->state, (size_t)master, room_margin(m));
}

bool member_fitness_needs_probes(const struct local_member *m)
{
	return atomic_load(&m->fitness->needs_probes);
}

/* Reports. */

static uint64_t typical_delay_ms(struct timing_summary s)
{
	return s.high != TIMING_UNKNOWN ? s.high : s.last;
}

static uint64_t typical_answer_ms(const struct fitness_member *peer)
{
	return peer->shortest_ms + typical_delay_ms(timing_summarize(&peer->answers));
}

static void unfit_member_json(const struct member_fitness *f, size_t i, struct buffer *to)
{
	const struct fitness_record *r = &f->state.members[i].record;

	json_key(to, f->state.names[i]);
	buffer_add_u8(to, '{');
	json_key_string(to, "cause", bytes_of(fitness_cause_name(r->cause)));
	json_key_u64(to, "delay_ms", r->delay_ms);
	json_key_bool(to, "flapping", fitness_is_flapping(r));
	json_key_u64(to, "drops", r->drops);
	json_key_u64(to, "wait_ms", r->wait_ms);
	json_key_u64(to, "protected_ms", r->pardon_ms);
	json_key_bool(to, "kept_out", (atomic_load(&f->kept_out) >> i & 1) != 0);
	buffer_add_u8(to, '}');
}

void member_fitness_status(const struct local_member *m, struct buffer *to)
{
	const struct fitness *s = &m->fitness->state;

	json_key_u64(to, "sync_delay_ms", typical_delay_ms(s->members[s->self].report.sync));
	json_key_u64(to, "loop_delay_ms", typical_delay_ms(s->members[s->self].report.loop));
	json_key(to, "answer_delay_ms");
	buffer_add_u8(to, '{');
	for (size_t i = 0; i < s->count; i++) {
		if (s->members[i].answers.count > 0)
			json_key_u64(to, s->names[i], typical_answer_ms(&s->members[i]));
	}
	buffer_add_u8(to, '}');
	json_key(to, "room_bytes");
	buffer_add_u8(to, '{');
	for (size_t i = 0; i < s->count; i++) {
		if (s->members[i].report.knows_room && s->members[i].report.room != UINT64_MAX)
			json_key_u64(to, s->names[i], s->members[i].report.room);
	}
	buffer_add_u8(to, '}');
	json_key(to, "slow_members");
	buffer_add_u8(to, '{');
	for (size_t i = 0; i < s->count; i++) {
		if (s->members[i].record.cause != SLOW_NONE || fitness_is_flapping(&s->members[i].record))
			unfit_member_json(m->fitness, i, to);
	}
	buffer_add_u8(to, '}');
}

void member_fitness_metrics(const struct local_member *m, struct buffer *to)
{
	const struct fitness *s = &m->fitness->state;
	const struct fitness_report *own = &s->members[s->self].report;

	buffer_addf(to, "roost_sync_delay_seconds %.3f\n", (double)typical_delay_ms(own->sync) / 1000);
	buffer_addf(to, "roost_loop_delay_seconds %.3f\n", (double)typical_delay_ms(own->loop) / 1000);
	metric_add(to, "roost_slow_handovers_total", m->fitness->hand_overs);
	for (size_t i = 0; i < s->count; i++) {
		if (s->members[i].answers.count > 0)
			buffer_addf(to, "roost_peer_answer_seconds{member=\"%s\"} %.3f\n", s->names[i],
			            (double)typical_answer_ms(&s->members[i]) / 1000);
	}
}
