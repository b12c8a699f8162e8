/* member_term.c - see member_term.h. A core never hears that an answer was lost: its question stays open until the
 * directory has answered it again, or has told of a later epoch. */
#include "member_term.h"

#include "clock.h"
#include "core_events.h"
#include "location.h"
#include "log.h"
#include "member_fitness.h"
#include "member_join.h"
#include "member_private.h"
#include "member_relief.h"
#include "member_status.h"
#include "snapshot_receive.h"
#include "ticker.h"

static_assert(PARTITIONS_MAX <= BALLOT_CORES_MAX, "each partition has a vote");

static void give_event(struct writer *w, const void *event)
{
	core_event(w, event);
}

static void answer_cores(struct local_member *m, core_set_t cores, uint64_t epoch, bool is_granted)
{
	const struct replica_event ev = { .type = EVENT_ASK_ANSWERED, .epoch = epoch, .is_granted = is_granted };

	for (size_t i = 0; i < m->count; i++) {
		if ((cores >> i & 1) != 0)
			member_tell(m->writers[i], give_event, &ev, sizeof(ev));
	}
}

static void count_votes(struct local_member *m);

static void term_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct local_member *m = arg;
	uint64_t epoch = m->ballot.asked.epoch;
	bool is_held = bytes_starts(text, BYTES_LIT(MUPDATE_HELD));

	if (m->is_closed)
		return;
	if (!is_held || !m->is_held)
		log_event(LOG_INFO, "driver.reign.answered", LOG_U64("epoch", epoch), LOG_BYTES("text", text));
	m->is_held = is_held;
	m->is_answer_lost = outcome == MUPDATE_OUTCOME_LOST;
	if (m->is_answer_lost)
		return;
	answer_cores(m, ballot_answered(&m->ballot), epoch, outcome == MUPDATE_OUTCOME_OK);
	count_votes(m);
}

static bool send_term(struct local_member *m, const struct vote *v, mupdate_done_fn *done)
{
	const struct writer *w = m->writers[0];
	struct buffer epoch = { 0 };
	char words[REPLICA_MEMBERS_MAX * (REPLICA_NAME_MAX + 1)];
	struct bytes args[4];
	bool is_sent;

	buffer_add_u64(&epoch, v->epoch);
	member_names(w, v->in_sync, words, sizeof(words));
	args[0] = bytes_of(m->server);
	args[1] = buffer_bytes(&epoch);
	args[2] = bytes_of(w->peers[v->master].name);
	args[3] = bytes_of(words);
	if (!m->is_held)
		log_event(LOG_INFO, "driver.reign.asked", LOG_U64("epoch", v->epoch), LOG_BYTES("master", args[2]),
		          LOG_STR("in_sync", words));
	is_sent = mupdate_client_send(m->directory, "XREIGN", args, 4, NULL, done, m);
	buffer_fini(&epoch);
	return is_sent;
}

static void ask_for_term(struct local_member *m)
{
	m->is_answer_lost = !send_term(m, &m->ballot.asked, term_answered);
}

bool member_term_renew(struct local_member *m, mupdate_done_fn *done)
{
	const struct writer *w = m->writers[0];
	const struct vote same = { .epoch = replica_epoch(w->core),
		                   .master = w->self,
		                   .in_sync = replica_in_sync(w->core) };

	if (replica_role(w->core) != REPLICA_MASTER || !member_has_joined(m) || m->ballot.voters != 0)
		return false;
	return send_term(m, &same, done);
}

static void round_trip_done(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct local_member *m = arg;

	if (m->is_closed || m->ballot.voters == 0)
		return;
	if (outcome == MUPDATE_OUTCOME_LOST)
		m->is_answer_lost = true; /* the request follows the next join, which is a round trip, too */
	else
		ask_for_term(m);
}

/* To a member that receives nothing, all others seem to have failed. If it excluded them, none could take over from it.
 * So it first proves that it receives the directory's answers. At level 1, a NOOP would end the report of mailboxes. */
static void ask_after_round_trip(struct local_member *m)
{
	const bool may_noop = mupdate_client_level(m->directory) > 1;
	const struct bytes any_name = BYTES_LIT(".");

	m->is_answer_lost = !mupdate_client_send(m->directory, may_noop ? "NOOP" : "FIND", &any_name, may_noop ? 0 : 1,
	                                         NULL, round_trip_done, m);
}

static void count_votes(struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++)
		m->ballot.able_in[i] = atomic_load(&m->writers[i]->able_in);
	if (!member_has_joined(m) || !ballot_decide(&m->ballot, clock_mono_ms()))
		return;
	if (m->ballot.asked.kind == VOTE_ADD || m->ballot.asked.kind == VOTE_HAND_OVER)
		ask_for_term(m);
	else
		ask_after_round_trip(m);
}

static void take_vote(struct writer *w, const void *vote)
{
	w->member->ballot.votes[w->number] = *(const struct vote *)vote;
	count_votes(w->member);
}

void member_term_ask(struct writer *w, const struct replica_action *a)
{
	const struct vote v = ballot_vote(w->core, w->number, a, clock_mono_ms());

	writer_report(w, take_vote, &v, sizeof(v));
}

/* The directory waits 30 s for the hand-over. */
#define PREPARE_HAND_OVER_MS 10000

static void continue_promotion(struct local_member *m)
{
	bool (*const prepare)(void *arg) = m->o.events->prepare_hand_over;

	if (m->promotion_due_ms != 0)
		ticker_soon(m->writers[0]);
	if (m->promotion_due_ms == 0 ||
	    (member_may_serve(m) && prepare != NULL && !prepare(m->o.arg) && clock_mono_ms() < m->promotion_due_ms))
		return;
	m->promotion_due_ms = 0;
	member_term_hand_over(m, m->promoted);
}

void member_term_promote(struct local_member *m, size_t peer)
{
	/* The directory repeats its request, which must not prolong the wait. */
	if (m->promotion_due_ms != 0 && m->promoted == peer)
		return;
	m->promoted = peer;
	m->promotion_due_ms = clock_mono_ms() + PREPARE_HAND_OVER_MS;
	continue_promotion(m);
	if (m->promotion_due_ms != 0)
		log_event(LOG_INFO, "driver.handover.waiting");
}

void member_term_tick(struct local_member *m)
{
	uint64_t now = clock_mono_ms(); /* what has waited long enough by then is counted first */

	count_votes(m);
	for (size_t i = 0; i < m->count; i++) {
		if (ballot_expire(&m->ballot, i, now))
			answer_cores(m, (core_set_t)1 << i, m->ballot.votes[i].epoch, false);
	}
	continue_promotion(m);
}

struct told_term {
	enum replica_event_type type;
	uint64_t epoch;
	size_t master, in_sync; /* bytes of NAMES */
	uint8_t names[];
};

static void give_term(struct writer *w, const void *data)
{
	const struct told_term *t = data;
	const struct replica_event ev = { .type = t->type,
		                          .term = { t->epoch, bytes_make(t->names, t->master),
		                                    bytes_make(t->names + t->master, t->in_sync) } };

	if (!w->partition->is_replacing)
		core_event(w, &ev);
	else if (t->type == EVENT_CONFIG)
		snapshot_receive_defer_term(w->partition, t->epoch, ev.term.master, ev.term.in_sync);
}

static void tell_term(struct local_member *m, enum replica_event_type type, uint64_t epoch, struct bytes master,
                      struct bytes in_sync)
{
	const struct told_term head = { type, epoch, master.n, in_sync.n };
	struct buffer told = { 0 };

	buffer_add(&told, bytes_make(&head, offsetof(struct told_term, names)));
	buffer_add(&told, master);
	buffer_add(&told, in_sync);
	member_tell_all(m, give_term, told.p, told.n);
	buffer_fini(&told);
}

void member_term_roll_call(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	if (ballot_withdraw(&m->ballot))
		m->is_answer_lost = false;
	tell_term(m, EVENT_ROLL_CALL, epoch, master, in_sync);
}

void member_term_told(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync)
{
	member_relief_note_master(m, epoch, master);
	member_status_refresh(m->writers[0]); /* before the role changes, which the status reads directly */
	tell_term(m, EVENT_CONFIG, epoch, master, in_sync);
	if (m->is_answer_lost && m->ballot.asked.epoch < epoch) {
		m->is_answer_lost = false;
		answer_cores(m, ballot_answered(&m->ballot), m->ballot.asked.epoch, false);
	}
	member_fitness_review(m);
}

void member_term_directory(struct local_member *m, bool is_up)
{
	const struct replica_event ev = { .type = is_up ? EVENT_DIRECTORY_UP : EVENT_DIRECTORY_DOWN };

	if (is_up && m->is_answer_lost)
		ask_for_term(m);
	member_tell_all(m, give_event, &ev, sizeof(ev));
}

void member_term_hand_over(struct local_member *m, size_t peer)
{
	const struct replica_event ev = { .type = EVENT_PROMOTE, .peer = peer };

	member_tell_all(m, give_event, &ev, sizeof(ev));
}
