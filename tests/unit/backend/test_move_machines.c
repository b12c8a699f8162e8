/* test_move_machines.c - a tree moves back and forth between two pairs. The state machines of both sides and the
 * directory's decisions are the real ones; the drivers, the stores and the network are a model. Messages are late, lost
 * and repeated, members crash and fail over, and the directory loses jobs or only their commits.
 *
 * Writes are numbered, so a copy of the tree is the count of the writes that it has. ROOST_SEED selects other runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "dir_change.h"
#include "move_arrival.h"
#include "move_departure.h"

#define RUNS 500
#define STEPS_WITH_FAULTS 3000
#define MAX_JOBS 12 /* they are numbered from 1 */
#define MAX_MESSAGES 1024
#define RECOVERY_MS 150000
#define ROOT BYTES_LIT("user.fred")

static const char *const server_names[] = { "a", "b" }, *const locations[] = { "a!p", "b!p" };
static const char *const member_names[] = { "a0", "a1", "b0", "b1" };

enum { FOR_FREEZE = 1, FOR_DEPARTURE = 2, FOR_ARRIVAL = 4 };

/* As the directory announces it. */
struct line {
	unsigned job, source;
	uint64_t attempt;
	bool is_open, is_moved, awaits_target;
};

struct server {
	unsigned master; /* in the directory's record */
	uint64_t epoch;
	uint64_t root_id; /* 0: the tree has no names here */
	uint64_t writes, arrived;
	bool has_arrived;                               /* there is a hidden copy */
	uint64_t frozen[MAX_JOBS], committed[MAX_JOBS]; /* the attempts that the markers name */
};

struct member {
	uint64_t process, connection; /* CONNECTION 0: it has none to the directory */
	uint64_t epoch;               /* in which it serves */
	bool has_joined;
	uint64_t served_epoch; /* the last for which it has read the markers */
	struct line jobs[MAX_JOBS];
	unsigned gate[MAX_JOBS];
	bool is_restored_closed;

	struct move_departure departures[MAX_JOBS];
	uint64_t departure_serials[MAX_JOBS]; /* 0: there is none */

	struct move_arrival arrival;
	uint64_t arrival_serial; /* 0: there is none. It is also the id of the connection to the source */
	unsigned arrival_job, peer;
	uint64_t peer_process, position;

	struct {
		uint64_t epoch, frozen[MAX_JOBS]; /* the attempts */
		bool is_closed;
	} record;
};

enum message_kind {
	TO_DIRECTORY,
	DIRECTORY_ANSWER,
	JOINED,
	NEW_TERM,
	JOB_LINE,
	TO_SOURCE,
	TO_TARGET,
	TARGET_WORK,
};

struct message {
	enum message_kind kind;
	uint64_t channel; /* the messages of one channel keep their order */
	unsigned member, job;
	uint64_t process, serial; /* of the member, and of the machine that waits */
	enum dir_change_kind change;
	enum departure_event_kind step;
	enum arrival_action action;
	struct arrival_event event;
	struct line line;
	uint64_t attempt, epoch, from, to;
};

static struct world {
	uint64_t seed, random, now_ms, serial, acknowledged;
	struct server servers[2];
	struct member members[4];
	struct message messages[MAX_MESSAGES];
	size_t count;

	/* The directory. */
	struct arena arena;
	struct job job;
	unsigned home, jobs;
	bool is_inherited;    /* the job is older than the directory's process */
	bool has_reported[2]; /* to that process */

	/* The registry. */
	struct {
		unsigned origin; /* the job itself, or the lost one whose commit it repeats */
		unsigned target;
		bool is_lost, is_settled;
	} log[MAX_JOBS];
} w;

static struct {
	unsigned moves, thaws, refused_commits, restored_freezes, reported_commits, cancellations;
	unsigned inherited_freezes, commits_of_old_copies, doubts;
} seen;

#define REQUIRE(condition) ((condition) ? (void)0 : abandon_run(#condition))

static void abandon_run(const char *condition)
{
	fail_msg("run %llu, at %llu ms: not true: %s", (unsigned long long)w.seed, (unsigned long long)w.now_ms,
	         condition);
}

static unsigned below(unsigned n)
{
	w.random = w.random * 6364136223846793005u + 1442695040888963407u;
	return (unsigned)(w.random >> 33) % n;
}

static struct server *server_of(unsigned i)
{
	return &w.servers[i / 2];
}

/* A lease ends before the directory grants the next term. */
static bool serves(unsigned i)
{
	return server_of(i)->master == i && w.members[i].epoch == server_of(i)->epoch;
}

static bool is_closed(const struct member *m, unsigned reasons)
{
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if ((m->gate[job] & reasons) != 0)
			return true;
	}
	return m->is_restored_closed;
}

static bool accepts_writes(unsigned i)
{
	return serves(i) && server_of(i)->root_id != 0 && !is_closed(&w.members[i], ~0u);
}

/* Without a channel, it may overtake every other message. */
static void post(struct message message)
{
	REQUIRE(w.count < MAX_MESSAGES);
	if (message.channel == 0)
		message.channel = ++w.serial;
	if (message.process == 0)
		message.process = w.members[message.member].process;
	w.messages[w.count++] = message;
}

/* ---- the directory ---- */

static enum kv_result get_record(void *at, struct bytes name, struct record *record_r)
{
	*record_r = (struct record){ RECORD_ACTIVE, bytes_of(locations[w.home]), BYTES_NONE };
	return KV_OK;
}

static enum kv_result get_term(void *at, struct bytes name, struct term *term_r)
{
	const struct server *s = &w.servers[bytes_equal_str(name, "b")];

	*term_r = (struct term){ .epoch = s->epoch, .master = bytes_of(member_names[s->master]) };
	return KV_OK;
}

static enum kv_result get_job(void *at, struct bytes scope, struct job *job_r)
{
	*job_r = w.job;
	return KV_OK;
}

static enum kv_result put_job(void *at, struct bytes scope, const struct job *job)
{
	w.job = job_copy(&w.arena, job);
	if (job->move.is_moved)
		w.home = bytes_equal_str(job->move.target, "b");
	return KV_OK;
}

static struct bytes id_of(unsigned job)
{
	return bytes_sub(BYTES_LIT("0123456789abcdef"), job, 1);
}

static struct line line_of(const struct job *job)
{
	if (job->id.n == 0)
		return (struct line){ .job = 0 };
	return (struct line){ .job = (unsigned)bytes_find(BYTES_LIT("0123456789abcdef"), job->id.p[0]),
		              .source = bytes_equal_str(job->move.source, "b"),
		              .attempt = job->move.attempt,
		              .is_open = job->missing.n > 0,
		              .is_moved = job->move.is_moved,
		              .awaits_target = bytes_has_word(job->missing, job->move.target) };
}

static void announce(struct message message)
{
	for (message.member = 0; message.member < 4; message.member++) {
		message.channel = w.members[message.member].connection;
		if (message.channel != 0)
			post(message);
	}
}

static enum arrival_result decide(struct dir_change *c)
{
	static const struct dir_view view = {
		.get_record = get_record, .get_term = get_term, .get_job = get_job, .put_job = put_job
	};
	enum arrival_result result;

	REQUIRE(change_decide(&view, NULL, c) == KV_OK);
	if (c->is_changed) {
		const struct line line = line_of(&c->job);

		w.log[w.log[line.job].origin].is_settled = !line.is_open;
		announce((struct message){ .kind = JOB_LINE, .line = line });
	}
	result = c->is_ok                                                 ? ARRIVAL_OK
	         : c->is_not_master                                       ? ARRIVAL_UNANSWERED
	         : bytes_starts(bytes_of(c->text), BYTES_LIT("[XAGAIN]")) ? ARRIVAL_AGAIN
	                                                                  : ARRIVAL_FAILED;
	seen.cancellations += c->kind == CHANGE_MOVE_CANCEL && c->is_changed;
	seen.refused_commits += c->kind == CHANGE_MOVE_COMMIT && result == ARRIVAL_AGAIN;
	change_free(&c);
	return result;
}

/* ORIGIN is the job whose commit in ATTEMPT the TARGET reports; 0 for a new move. */
static enum arrival_result begin_job(unsigned target, unsigned origin, uint64_t attempt)
{
	const bool is_new = w.job.id.n == 0;
	const unsigned job = is_new ? ++w.jobs : 0;
	struct dir_change *c = change_new(CHANGE_JOB);

	REQUIRE(job < MAX_JOBS);
	w.is_inherited = w.is_inherited && !is_new;
	w.log[job].origin = origin != 0 ? origin : job;
	w.log[job].target = target;
	c->job = (struct job){ .id = id_of(job),
		               .from = ROOT,
		               .to = ROOT,
		               .options = bytes_of(arena_printf(&w.arena, "job=%.*s", BYTES_FMT(id_of(origin)))),
		               .missing = BYTES_LIT("a b"),
		               .move = { .source = bytes_of(server_names[!target]),
		                         .target = bytes_of(server_names[target]),
		                         .is_moved = origin != 0,
		                         .attempt = attempt } };
	return decide(c);
}

static enum arrival_result take_report(const struct message *m)
{
	const struct line open = line_of(&w.job);

	if (w.log[m->job].is_settled)
		return ARRIVAL_FAILED;
	if (open.is_moved)
		return ARRIVAL_OK;
	if (open.job != 0 && open.job != m->job) {
		struct dir_change *c = change_new(CHANGE_MOVE_CANCEL);

		c->job = (struct job){ .id = w.job.id, .from = ROOT };
		(void)decide(c);
	}
	seen.reported_commits++;
	seen.commits_of_old_copies += open.job == m->job;
	return begin_job(m->member / 2, m->job, m->attempt);
}

static bool awaits_target(unsigned job, uint64_t attempt)
{
	const struct line open = line_of(&w.job);

	return !w.has_reported[w.log[job].target] &&
	       (w.log[job].is_lost || (open.job == job && !open.is_moved && w.is_inherited && attempt >= open.attempt));
}

static bool awaits_lost_move(void)
{
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (w.log[job].is_lost && awaits_target(job, 0))
			return true;
	}
	return false;
}

static void settle_lost_moves(void)
{
	for (unsigned job = 1; job < MAX_JOBS && w.job.id.n == 0; job++) {
		if (w.log[job].is_lost && w.has_reported[0] && w.has_reported[1]) {
			w.log[job].is_lost = false;
			w.log[job].is_settled = true;
		}
	}
}

static enum arrival_result fail_to_store(struct dir_change *c)
{
	if (below(2) == 0)
		(void)decide(c);
	else
		change_free(&c);
	return ARRIVAL_UNSTORED;
}

static void directory_receives(struct message m)
{
	struct dir_change *c;

	if (m.change == CHANGE_JOB) {
		m.event.result = take_report(&m);
	} else if ((m.change == CHANGE_MOVE_THAW || m.change == CHANGE_MOVE_CANCEL) &&
	           awaits_target(m.job, m.attempt)) {
		/* Such a cancellation is a late copy, which would not have outlived the previous process. */
		m.event.result = ARRIVAL_UNANSWERED;
	} else if (m.change == CHANGE_MOVE_COMMIT && !w.job.move.is_moved && awaits_lost_move()) {
		m.event.result = ARRIVAL_AGAIN;
	} else {
		c = change_new(m.change);
		c->job = (struct job){ .id = id_of(m.job), .from = ROOT };
		c->server = bytes_of(server_names[m.member / 2]);
		c->member = bytes_of(member_names[m.member]);
		c->said = (struct job_move){ .attempt = m.attempt, .location = bytes_of(locations[m.member / 2]) };
		c->asked_epoch = m.epoch;
		m.event.result = m.change == CHANGE_MOVE_COMMIT && below(8) == 0 ? fail_to_store(c) : decide(c);
	}
	m.kind = DIRECTORY_ANSWER;
	m.channel = w.members[m.member].connection;
	if (m.serial != 0)
		post(m);
}

static void ask_directory(struct message m)
{
	const struct member *asker = &w.members[m.member];

	m.kind = asker->has_joined ? TO_DIRECTORY : DIRECTORY_ANSWER;
	m.channel = asker->has_joined ? ~asker->connection : 0;
	m.event.result = ARRIVAL_UNANSWERED;
	post(m);
}

/* Requests that are on their way may still reach the directory, at any later time. */
static void disconnect(unsigned i)
{
	const uint64_t connection = w.members[i].connection;

	w.members[i].connection = 0;
	w.members[i].has_joined = false;
	for (size_t at = 0, count = w.count; connection != 0 && at < count; at++) {
		struct message *m = &w.messages[at], late = *m;

		if (m->channel != connection && m->channel != ~connection)
			continue;
		late.channel = late.serial = 0;
		if (m->kind == TO_DIRECTORY && below(2) == 0)
			post(late);
		m->kind = DIRECTORY_ANSWER;
		m->event.result = ARRIVAL_UNANSWERED;
	}
}

static void connect_member(unsigned i)
{
	struct member *m = &w.members[i];
	struct server *s = server_of(i);

	if (m->connection != 0)
		return;
	/* A master that could not resume its term needs a new one. */
	if (s->master == i && m->epoch == 0)
		s->epoch++;
	m->connection = ++w.serial;
	post((struct message){ .kind = JOINED,
	                       .channel = m->connection,
	                       .member = i,
	                       .line = line_of(&w.job),
	                       .epoch = s->master == i ? s->epoch : 0 });
}

/* ---- the source ---- */

static void sync_record(unsigned i)
{
	struct member *m = &w.members[i];

	m->record.epoch = m->epoch;
	m->record.is_closed = is_closed(m, FOR_DEPARTURE | FOR_ARRIVAL);
	for (unsigned job = 1; job < MAX_JOBS; job++)
		m->record.frozen[job] = (m->gate[job] & (FOR_FREEZE | FOR_DEPARTURE)) != 0 ? m->departures[job].attempt
		                                                                           : 0;
}

static enum departure_reply step_departure(unsigned i, unsigned job, struct departure_event event)
{
	struct member *m = &w.members[i];
	struct departure_actions actions;

	if (m->departure_serials[job] == 0 &&
	    (event.kind == DEPARTURE_JOB_OPEN || event.kind == DEPARTURE_RESTORE || event.kind == DEPARTURE_INHERIT)) {
		m->departure_serials[job] = ++w.serial;
		m->departures[job] = (struct move_departure){ .is_local = false };
	}
	if (m->departure_serials[job] == 0)
		return DEPARTURE_NO_JOB;
	event.now_ms = w.now_ms;
	event.root_id = server_of(i)->root_id;
	event.may_serve = serves(i);
	event.has_reporting_target = true;
	move_departure_step(&m->departures[job], &event, &actions);
	for (const enum departure_action *action = actions.of; action < actions.of + actions.count; action++) {
		seen.thaws += *action == DEPARTURE_DO_THAW;
		seen.inherited_freezes += event.kind == DEPARTURE_INHERIT;
		seen.doubts += m->departures[job].is_doubted;
		if (*action == DEPARTURE_DO_THAW && serves(i))
			server_of(i)->frozen[job] = 0;
		if (*action == DEPARTURE_DO_ASK_THAW)
			ask_directory((struct message){ .member = i,
			                                .job = job,
			                                .serial = m->departure_serials[job],
			                                .change = CHANGE_MOVE_THAW,
			                                .attempt = m->departures[job].asked_attempt });
		else
			m->gate[job] = (m->gate[job] & FOR_ARRIVAL) | (*action == DEPARTURE_DO_FREEZE  ? FOR_FREEZE
			                                               : *action == DEPARTURE_DO_LEAVE ? FOR_DEPARTURE
			                                                                               : 0);
		if (*action == DEPARTURE_DO_END)
			m->departure_serials[job] = 0;
	}
	return actions.reply;
}

static void step_departures(unsigned i, struct departure_event event)
{
	for (unsigned job = 1; job < MAX_JOBS; job++)
		(void)step_departure(i, job, event);
}

static void inherit_freezes(unsigned i)
{
	const struct server *s = server_of(i);

	if (!serves(i) || w.members[i].served_epoch == s->epoch)
		return;
	w.members[i].served_epoch = s->epoch;
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (s->frozen[job] != 0 && s->root_id != 0)
			(void)step_departure(i, job,
			                     (struct departure_event){ .kind = DEPARTURE_INHERIT,
			                                               .attempt = s->frozen[job] });
	}
}

/* REQUEST's FROM is the target. */
static void answer_target(const struct message *request, struct arrival_event event, uint64_t from, uint64_t to)
{
	post((struct message){ .kind = TO_TARGET,
	                       .channel = ~request->serial,
	                       .member = (unsigned)request->from,
	                       .serial = request->serial,
	                       .event = event,
	                       .from = from,
	                       .to = to });
}

static void send_batches(const struct message *request)
{
	const uint64_t end = server_of(request->member)->writes, middle = (request->to + end) / 2;
	const struct arrival_event batch = { .kind = ARRIVAL_BATCH_RECEIVED, .bytes = below(700000) };

	answer_target(request, batch, request->to, middle);
	answer_target(request, batch, middle, end);
}

static void source_receives(struct message m)
{
	const struct departure_event step = {
		.kind = m.step, .client = m.serial, .attempt = m.attempt, .may_freeze = below(10) > 0
	};
	struct arrival_event answer = { .kind = ARRIVAL_SOURCE_ANSWERED };
	enum departure_reply reply;

	if (m.step != DEPARTURE_RELEASE && (m.process != w.members[m.member].process || !serves(m.member))) {
		answer_target(&m, (struct arrival_event){ .kind = ARRIVAL_DISCONNECTED }, 0, 0);
		return;
	}
	reply = step_departure(m.member, m.job, step);
	if (m.step == DEPARTURE_RELEASE)
		return;
	if (reply != DEPARTURE_GRANTED) {
		answer.result = reply == DEPARTURE_NO_JOB ? ARRIVAL_AGAIN : ARRIVAL_FAILED;
	} else if (m.step == DEPARTURE_FREEZE) {
		sync_record(m.member);
		server_of(m.member)->frozen[m.job] = w.members[m.member].departures[m.job].attempt;
		m.step = DEPARTURE_CONFIRM;
		post(m);
		return;
	} else if (m.step == DEPARTURE_CONFIRM) {
		answer.attempt = w.members[m.member].departures[m.job].attempt;
		answer.epoch = server_of(m.member)->epoch;
	} else if (m.action == ARRIVAL_DO_READ) {
		send_batches(&m);
	}
	answer_target(&m, answer, 0, 0);
}

static void remove_old_copy(unsigned i, unsigned job)
{
	const struct server *target = &w.servers[!(i / 2)];

	if (w.members[i].departure_serials[job] == 0 || w.members[i].departures[job].state != DEPARTURE_LEFT)
		return;
	if (server_of(i)->root_id != 0)
		REQUIRE(w.home != i / 2 && target->root_id != 0 && target->writes == w.acknowledged);
	server_of(i)->root_id = 0;
	ask_directory((struct message){ .member = i, .job = job, .change = CHANGE_JOB_DONE });
}

/* ---- the target ---- */

static void send_to_source(unsigned i, enum arrival_action action, enum departure_event_kind step)
{
	const struct member *m = &w.members[i];

	post((struct message){ .kind = TO_SOURCE,
	                       .channel = m->arrival_serial,
	                       .member = m->peer,
	                       .process = m->peer_process,
	                       .serial = m->arrival_serial,
	                       .job = m->arrival_job,
	                       .action = action,
	                       .step = step,
	                       .attempt = m->arrival.is_frozen ? m->arrival.attempt : 0,
	                       .from = i,
	                       .to = m->position });
}

/* The source may never notice that the connection has ended. */
static void hang_up(unsigned i)
{
	if (w.members[i].peer_process != 0 && below(3) > 0)
		send_to_source(i, ARRIVAL_DO_HANG_UP, DEPARTURE_RELEASE);
}

static void end_arrival(unsigned i, bool is_done)
{
	struct member *m = &w.members[i];

	hang_up(i);
	if (is_done)
		ask_directory((struct message){ .member = i, .job = m->arrival_job, .change = CHANGE_JOB_DONE });
	if (!m->jobs[m->arrival_job].is_open)
		m->gate[m->arrival_job] &= ~(unsigned)FOR_ARRIVAL;
	m->arrival_serial = m->peer_process = 0;
}

/* CAUSE is the message that has brought the event. */
static void do_action(unsigned i, enum arrival_action action, const struct message *cause)
{
	struct member *m = &w.members[i];
	struct message work = { .kind = TARGET_WORK,
		                .member = i,
		                .job = m->arrival_job,
		                .serial = m->arrival_serial,
		                .action = action,
		                .event.kind = ARRIVAL_WORK_DONE,
		                .attempt = m->arrival.attempt,
		                .epoch = m->arrival.epoch };

	switch (action) {
	case ARRIVAL_DO_SEND_POSITION:
	case ARRIVAL_DO_READ:
		send_to_source(i, action, DEPARTURE_READ);
		break;
	case ARRIVAL_DO_FREEZE:
		send_to_source(i, action, m->arrival.is_frozen ? DEPARTURE_CONFIRM : DEPARTURE_FREEZE);
		break;
	case ARRIVAL_DO_REPORT_PROGRESS:
	case ARRIVAL_DO_NOTE_DAMAGE:
	case ARRIVAL_DO_NOTE_FAILURE:
		work.event.kind = action == ARRIVAL_DO_REPORT_PROGRESS ? ARRIVAL_PROGRESS_ANSWERED : ARRIVAL_WORK_DONE;
		work.change = CHANGE_MOVE_STATE;
		ask_directory(work);
		break;
	case ARRIVAL_DO_COMMIT:
	case ARRIVAL_DO_CANCEL:
		work.change = action == ARRIVAL_DO_COMMIT ? CHANGE_MOVE_COMMIT : CHANGE_MOVE_CANCEL;
		ask_directory(work);
		break;
	case ARRIVAL_DO_CLOSE_GATE:
		m->gate[m->arrival_job] |= FOR_ARRIVAL;
		break;
	case ARRIVAL_DO_OPEN_GATE:
		m->gate[m->arrival_job] &= ~(unsigned)FOR_ARRIVAL;
		break;
	case ARRIVAL_DO_FINISH:
	case ARRIVAL_DO_LEAVE:
		end_arrival(i, action == ARRIVAL_DO_FINISH);
		break;
	case ARRIVAL_DO_HANG_UP:
		hang_up(i);
		break;
	case ARRIVAL_DO_PAUSE:
	case ARRIVAL_DO_ANNOUNCE:
		break;
	default:
		work.from = cause->from;
		work.to = cause->to;
		work.epoch = m->epoch;
		post(work);
	}
}

static void step_arrival(const struct message *cause)
{
	struct member *m = &w.members[cause->member];
	struct arrival_event event = cause->event;
	struct arrival_actions actions;

	if (cause->serial == 0 || cause->serial != m->arrival_serial)
		return;
	event.now_ms = w.now_ms;
	event.may_serve = serves(cause->member);
	event.has_damage = below(8) == 0;
	move_arrival_step(&m->arrival, &event, &actions);
	for (size_t n = 0; n < actions.count; n++)
		do_action(cause->member, actions.of[n], cause);
}

static enum arrival_result change_store(const struct message *work)
{
	struct server *s = server_of(work->member);

	if (!serves(work->member) || work->epoch != s->epoch)
		return ARRIVAL_FAILED;
	if (work->action == ARRIVAL_DO_MARK) {
		s->committed[w.log[work->job].origin] = work->attempt;
		return ARRIVAL_OK;
	}
	if (work->action == ARRIVAL_DO_STORE_BATCH) {
		if (s->arrived != work->from)
			return ARRIVAL_AGAIN;
		s->arrived = work->to;
		s->has_arrived = true;
		return below(60) == 0 ? ARRIVAL_HOPELESS : ARRIVAL_OK;
	}
	if (work->action == ARRIVAL_DO_SETTLE && s->has_arrived && s->root_id == 0) {
		s->root_id = ++w.serial;
		s->writes = s->arrived;
		seen.moves++;
	}
	s->arrived = 0;
	s->has_arrived = false;
	return work->action == ARRIVAL_DO_DROP || s->root_id != 0 ? ARRIVAL_OK : ARRIVAL_FAILED;
}

static void finish_work(struct message work)
{
	struct member *m = &w.members[work.member];

	if (work.serial != m->arrival_serial)
		return;
	if (work.action == ARRIVAL_DO_DIAL) {
		m->peer = w.servers[!(work.member / 2)].master;
		m->peer_process = w.members[m->peer].process;
		work.event.kind = ARRIVAL_CONNECTED;
	} else if (work.action == ARRIVAL_DO_LOOK) {
		m->position = server_of(work.member)->arrived;
	} else if (work.action == ARRIVAL_DO_RECORD) {
		sync_record(work.member);
	} else if (work.action == ARRIVAL_DO_CHECK) {
		work.event.result = server_of(work.member)->root_id != 0 ? ARRIVAL_HOPELESS : ARRIVAL_OK;
	} else if (work.action != ARRIVAL_DO_CLAIM) {
		work.event.kind = work.action == ARRIVAL_DO_STORE_BATCH ? ARRIVAL_BATCH_STORED : ARRIVAL_WORK_DONE;
		work.event.result = change_store(&work);
	}
	step_arrival(&work);
}

/* ---- a member's jobs ---- */

static void take_line(unsigned i, struct line line)
{
	struct member *m = &w.members[i];

	m->jobs[line.job] = line;
	if (line.is_moved && !line.is_open && serves(i))
		server_of(i)->committed[w.log[line.job].origin] = 0;
	if (line.source == i / 2) {
		if (line.is_open && !line.is_moved)
			step_departures(i, (struct departure_event){ .kind = DEPARTURE_NEXT_MOVE });
		(void)step_departure(i, line.job,
		                     (struct departure_event){ .kind = line.is_open ? DEPARTURE_JOB_OPEN
		                                                                    : DEPARTURE_JOB_OVER,
		                                               .attempt = line.attempt,
		                                               .is_moved = line.is_moved });
		return;
	}
	step_departures(i, (struct departure_event){ .kind = DEPARTURE_SUPERSEDED });
	if (line.is_moved && line.awaits_target && server_of(i)->has_arrived)
		m->gate[line.job] |= FOR_ARRIVAL;
	else if (!line.is_open || (line.is_moved && !line.awaits_target))
		m->gate[line.job] &= ~(unsigned)FOR_ARRIVAL;
}

static void take_list(const struct message *list)
{
	const unsigned i = list->member;
	struct member *m = &w.members[i];

	m->epoch = list->epoch;
	m->has_joined = true;
	m->is_restored_closed = false;
	if (list->epoch == 0)
		step_departures(i, (struct departure_event){ .kind = DEPARTURE_OTHER_MASTER });
	step_departures(i, (struct departure_event){ .kind = DEPARTURE_LIST_BEGINS });
	if (list->line.job != 0)
		take_line(i, list->line);
	step_departures(i, (struct departure_event){ .kind = DEPARTURE_LIST_ENDS });
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (job != list->line.job) {
			m->jobs[job].is_open = false;
			m->gate[job] &= ~(unsigned)FOR_ARRIVAL;
		}
	}
}

static bool lists_commit(const struct member *m, unsigned origin)
{
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (m->jobs[job].is_open && m->jobs[job].is_moved && w.log[job].origin == origin)
			return true;
	}
	return false;
}

static void report(unsigned i)
{
	const struct member *m = &w.members[i];
	struct server *s = server_of(i);
	bool is_complete = true;

	for (unsigned job = 1; job < MAX_JOBS; job++) {
		const bool is_settling = m->arrival_serial != 0 && m->arrival.is_committed &&
		                         w.log[m->arrival_job].origin == job;

		if (s->root_id == 0 || m->departure_serials[job] == 0)
			s->frozen[job] = 0;
		if (lists_commit(m, job))
			continue;
		if (s->root_id == 0 && !is_settling)
			s->committed[job] = 0;
		if (s->committed[job] != 0 && !is_settling)
			ask_directory((struct message){ .member = i,
			                                .job = job,
			                                .serial = 1,
			                                .change = CHANGE_JOB,
			                                .attempt = s->committed[job] });
		is_complete = is_complete && !is_settling && s->committed[job] == 0;
	}
	w.has_reported[i / 2] = w.has_reported[i / 2] || is_complete;
	settle_lost_moves();
}

static bool has_arrival_marker(const struct server *s)
{
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (s->committed[job] != 0)
			return true;
	}
	return false;
}

static void run_part(unsigned i, struct line job)
{
	struct member *m = &w.members[i];

	if (job.source == i / 2 && job.is_moved && !job.awaits_target)
		remove_old_copy(i, job.job);
	if (job.source == i / 2 || !job.awaits_target || (!job.is_moved && has_arrival_marker(server_of(i))))
		return;
	m->arrival = (struct move_arrival){ .is_local = false };
	m->arrival_serial = ++w.serial;
	m->arrival_job = job.job;
	step_arrival(&(struct message){
		.member = i,
		.serial = m->arrival_serial,
		.event = { .kind = ARRIVAL_START, .attempt = job.attempt, .is_moved = job.is_moved } });
}

static void tick_member(unsigned i)
{
	struct member *m = &w.members[i];

	step_departures(i, (struct departure_event){ .kind = DEPARTURE_TICK });
	step_arrival(&(struct message){ .member = i, .serial = m->arrival_serial, .event.kind = ARRIVAL_TICK });
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (m->jobs[job].is_open && serves(i) && m->arrival_serial == 0)
			run_part(i, m->jobs[job]);
	}
	if (serves(i) && m->has_joined && below(2) == 0)
		sync_record(i);
	if (serves(i) && m->has_joined && below(2) == 0)
		report(i);
}

static void take_answer(const struct message *m)
{
	const enum departure_answer answer = m->event.result == ARRIVAL_OK       ? DEPARTURE_NOT_ELSEWHERE
	                                     : m->event.result == ARRIVAL_FAILED ? DEPARTURE_ELSEWHERE
	                                                                         : DEPARTURE_UNANSWERED;

	if (m->change == CHANGE_JOB && m->event.result == ARRIVAL_FAILED && serves(m->member))
		server_of(m->member)->committed[m->job] = 0;
	else if (m->change != CHANGE_MOVE_THAW)
		step_arrival(m);
	else if (m->serial != 0 && m->serial == w.members[m->member].departure_serials[m->job])
		(void)step_departure(m->member, m->job,
		                     (struct departure_event){ .kind = DEPARTURE_THAW_ANSWERED, .answer = answer });
}

/* ---- the world ---- */

static void deliver_any(void)
{
	const uint64_t channel = w.messages[below((unsigned)w.count)].channel;
	struct message *first = w.messages, m;

	while (first->channel != channel)
		first++;
	m = *first;
	memmove(first, first + 1, (size_t)(w.messages + --w.count - first) * sizeof(m));
	if (m.kind == TO_DIRECTORY)
		directory_receives(m);
	else if (m.kind == TO_SOURCE)
		source_receives(m);
	else if (m.kind == DIRECTORY_ANSWER)
		take_answer(&m);
	else if (m.kind == JOINED)
		take_list(&m);
	else if (m.kind == NEW_TERM)
		w.members[m.member].epoch = m.epoch;
	else if (m.kind == JOB_LINE)
		take_line(m.member, m.line);
	else if (m.kind == TO_TARGET)
		step_arrival(&m);
	else
		finish_work(m);
	inherit_freezes(m.member);
}

static void crash(unsigned i)
{
	struct member *m = &w.members[i];

	disconnect(i);
	*m = (struct member){ .process = ++w.serial, .record = m->record, .is_restored_closed = m->record.is_closed };
	if (server_of(i)->master == i && m->record.epoch == server_of(i)->epoch)
		m->epoch = m->record.epoch;
	for (unsigned job = 1; job < MAX_JOBS; job++) {
		if (m->record.frozen[job] == 0)
			continue;
		seen.restored_freezes++;
		(void)step_departure(i, job,
		                     (struct departure_event){ .kind = DEPARTURE_RESTORE,
		                                               .attempt = m->record.frozen[job] });
	}
	inherit_freezes(i);
}

static void fail_over_to(unsigned i)
{
	struct server *s = server_of(i);

	if (!w.members[i].has_joined || s->master == i)
		return;
	s->master = i;
	post((struct message){
		.kind = NEW_TERM, .channel = w.members[i].connection, .member = i, .epoch = ++s->epoch });
}

/* The registry has a commit once the target has done its part, and may have it earlier. It is then restored before any
 * member joins. Otherwise the directory comes back without the job, or as a copy from before the commit. */
static void lose_directory(void)
{
	const struct line line = line_of(&w.job);
	const unsigned origin = w.log[line.job].origin;

	if (line.job != 0 && (!line.is_moved || (line.awaits_target && below(4) > 0))) {
		w.home = line.source;
		w.job.move.is_moved = false;
		if (origin != line.job || below(2) == 0) {
			w.log[origin].is_lost = true;
			w.job = (struct job){ .id = BYTES_NONE };
		}
	}
	w.is_inherited = true;
	w.has_reported[0] = w.has_reported[1] = false;
	for (unsigned i = 0; i < 4; i++)
		disconnect(i);
}

static void repeat_request(void)
{
	for (size_t at = 0; at < w.count; at++) {
		struct message again = w.messages[at];

		again.channel = again.serial = 0;
		if (again.kind == TO_DIRECTORY) {
			post(again);
			return;
		}
	}
}

static void cause_fault(unsigned i)
{
	const unsigned kind = below(8);

	if (kind == 0)
		disconnect(i);
	else if (kind == 1)
		repeat_request();
	else if (kind == 2 && w.members[i].peer_process != 0)
		step_arrival(&(struct message){
			.member = i, .serial = w.members[i].arrival_serial, .event.kind = ARRIVAL_DISCONNECTED });
	else if (kind == 3)
		w.now_ms += below(4) == 0 ? DEPARTURE_REMEMBERED_MS : DEPARTURE_SILENT_MS;
	else if (kind == 4)
		crash(i);
	else if (kind == 5)
		fail_over_to(i);
	else if (kind == 6 && w.jobs < MAX_JOBS - 2)
		lose_directory();
}

static void write_where_accepted(void)
{
	const bool is_written = below(4) == 0;
	unsigned writers = 0;

	for (unsigned i = 0; i < 4; i++) {
		if (!accepts_writes(i))
			continue;
		REQUIRE(++writers == 1);
		REQUIRE(server_of(i)->writes == w.acknowledged);
		if (is_written)
			server_of(i)->writes = ++w.acknowledged;
	}
}

static void take_step_with_faults(unsigned faults_in_1000)
{
	const unsigned i = below(4), chance = below(100);

	if (below(1000) < faults_in_1000) {
		cause_fault(i);
	} else if (chance < 75 && w.count > 0) {
		deliver_any();
	} else if (chance < 94) {
		w.now_ms += below(100);
		tick_member(i);
	} else if (chance < 99) {
		connect_member(i);
	} else if (w.job.id.n == 0 && w.jobs < MAX_JOBS - 3) {
		REQUIRE(begin_job(!w.home, 0, 1) == ARRIVAL_OK);
	}
}

static bool has_recovered(void)
{
	return w.job.id.n == 0 && !awaits_lost_move() && accepts_writes(w.servers[w.home].master) &&
	       w.servers[!w.home].root_id == 0;
}

static void run(uint64_t seed)
{
	unsigned faults_in_1000;

	w = (struct world){ .seed = seed, .random = seed, .now_ms = 1, .serial = 1 };
	w.servers[0].root_id = 1;
	w.servers[1].master = 2;
	for (unsigned i = 0; i < 4; i++)
		w.members[i].process = ++w.serial;
	faults_in_1000 = 10 + below(80);
	for (unsigned step = 0; step < STEPS_WITH_FAULTS; step++) {
		take_step_with_faults(faults_in_1000);
		write_where_accepted();
	}
	for (const uint64_t deadline_ms = w.now_ms + RECOVERY_MS; !has_recovered(); w.now_ms += ARRIVAL_TICK_MS) {
		REQUIRE(w.now_ms < deadline_ms);
		for (unsigned i = 0; i < 4; i++) {
			connect_member(i);
			tick_member(i);
		}
		while (w.count > 0) {
			deliver_any();
			write_where_accepted();
		}
	}
	REQUIRE(w.servers[w.home].writes == w.acknowledged);
	arena_fini(&w.arena);
}

static void no_acknowledged_write_is_lost_and_every_move_ends(void **state)
{
	const char *text = getenv("ROOST_SEED");
	const uint64_t first = (text != NULL ? strtoull(text, NULL, 10) : 1) * RUNS;

	for (uint64_t seed = first; seed < first + RUNS; seed++)
		run(seed);
	assert_true(seen.moves > RUNS && seen.thaws > 0 && seen.refused_commits > 0 && seen.cancellations > 0);
	assert_true(seen.restored_freezes > 0 && seen.reported_commits > 0);
	assert_true(seen.inherited_freezes > 0 && seen.commits_of_old_copies > 0 && seen.doubts > 0);
}

/* The one action that EVENT causes; -1 if there is none. */
static int action_after(struct move_departure *d, struct departure_event event)
{
	struct departure_actions actions = { .count = 0 };

	move_departure_step(d, &event, &actions);
	assert_true(actions.count <= 1);
	return actions.count == 0 ? -1 : (int)actions.of[0];
}

static void a_new_master_that_has_missed_the_old_root_asks_whose_name_it_is(void **state)
{
	const struct departure_event commit = { .kind = DEPARTURE_JOB_OPEN, .attempt = 1, .is_moved = true };

	for (int is_reused = 0; is_reused < 2; is_reused++) {
		const struct departure_event answer = { .kind = DEPARTURE_THAW_ANSWERED,
			                                .root_id = 7,
			                                .answer = is_reused ? DEPARTURE_NOT_ELSEWHERE
			                                                    : DEPARTURE_ELSEWHERE };
		struct departure_event tick = { .kind = DEPARTURE_TICK, .now_ms = 1000, .root_id = 7 };
		struct move_departure d = { .is_local = false };

		assert_int_equal(action_after(&d, commit), DEPARTURE_DO_LEAVE);
		assert_int_equal(action_after(&d, (struct departure_event){ .kind = DEPARTURE_JOB_OVER }), -1);
		assert_int_equal(action_after(&d, tick), -1);
		tick.may_serve = true;
		assert_int_equal(action_after(&d, tick), DEPARTURE_DO_ASK_THAW);
		assert_int_equal(action_after(&d, answer), is_reused ? DEPARTURE_DO_END : -1);
		if (!is_reused)
			assert_int_equal(action_after(&d, tick), -1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_acknowledged_write_is_lost_and_every_move_ends),
		cmocka_unit_test(a_new_master_that_has_missed_the_old_root_asks_whose_name_it_is),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
