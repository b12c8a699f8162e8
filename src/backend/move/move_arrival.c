/* move_arrival.c - the transitions between the phases. Those that can lose mail assert their preconditions. */
#include "move_arrival.h"

#include <assert.h>

#include "test_points.h"

#define MAX_UNSTORED_BATCHES 4
#define SMALL_ROUND_BYTES (1u << 20) /* after such a round the tree is frozen */
#define MAX_ROUNDS 20
#define MAX_SOURCE_PAUSES 8 /* each twice as long as the one before, from 2 ms */
#define PROLONG_MS 1000
#define PROGRESS_MS 1000

/* One call of move_arrival_step(). */
struct arrival_turn {
	struct move_arrival *a;
	const struct arrival_event *e;
	struct arrival_actions *out;
};

static void emit(const struct arrival_turn *t, enum arrival_action action)
{
	assert(t->out->count < sizeof(t->out->of) / sizeof(t->out->of[0]));
	t->out->of[t->out->count++] = action;
}

static void enter(const struct arrival_turn *t, enum arrival_phase phase, enum arrival_action action)
{
	t->a->phase = phase;
	emit(t, action);
}

static void ask_source(const struct arrival_turn *t, enum arrival_phase phase, enum arrival_action action)
{
	assert(t->a->is_connected && !t->a->awaits_source);
	t->a->awaits_source = true;
	t->a->sent_ms = t->e->now_ms;
	enter(t, phase, action);
}

static void set_gate(const struct arrival_turn *t, enum arrival_action action)
{
	if (!t->a->is_local)
		emit(t, action);
}

/* ---- failures ---- */

static void leave(const struct arrival_turn *t, const char *why)
{
	t->out->why = why;
	enter(t, ARRIVAL_ENDED, ARRIVAL_DO_LEAVE);
}

static void hang_up_on_source(const struct arrival_turn *t, const char *why)
{
	t->a->is_connected = t->a->awaits_source = false;
	t->out->why = why;
	emit(t, ARRIVAL_DO_HANG_UP);
}

/* The connection stays open until the job is given up. A frozen source would otherwise begin the next attempt, and the
 * directory would refuse the steps of this one. */
static void fail_attempt(const struct arrival_turn *t)
{
	if (t->e->result != ARRIVAL_HOPELESS || !t->e->may_serve) {
		leave(t, t->e->why);
		return;
	}
	t->out->why = t->e->why;
	enter(t, ARRIVAL_NOTING_FAILURE, ARRIVAL_DO_NOTE_FAILURE);
}

/* ---- rounds ---- */

static void begin_round(const struct arrival_turn *t)
{
	assert(t->a->unstored == 0);
	t->a->is_read = t->a->is_stale = false;
	t->a->round_bytes = 0;
	enter(t, ARRIVAL_LOOKING, ARRIVAL_DO_LOOK);
}

static void end_round_if_stored(const struct arrival_turn *t)
{
	struct move_arrival *a = t->a;

	if (!a->is_read || a->unstored > 0)
		return;
	a->rounds++;
	if (a->is_stale && a->rounds >= MAX_ROUNDS) {
		hang_up_on_source(t, NULL);
		enter(t, ARRIVAL_DROPPING, ARRIVAL_DO_DROP);
	} else if (a->is_stale || (!a->is_frozen && a->round_bytes > SMALL_ROUND_BYTES && a->rounds < MAX_ROUNDS) ||
	           (a->rounds == 1 && test_takes_rare_path("move.extra_round"))) {
		begin_round(t);
	} else {
		a->is_complete = a->is_frozen;
		enter(t, ARRIVAL_CLAIMING, ARRIVAL_DO_CLAIM);
	}
}

static void on_batch_received(const struct arrival_turn *t)
{
	if (t->a->phase != ARRIVAL_READING || t->a->is_read)
		return;
	t->a->round_bytes += t->e->bytes;
	t->a->unstored++;
	emit(t, ARRIVAL_DO_STORE_BATCH);
}

static void on_batch_stored(const struct arrival_turn *t)
{
	struct move_arrival *a = t->a;

	assert(a->unstored > 0);
	a->unstored--;
	if (a->phase != ARRIVAL_READING)
		return;
	if (t->e->result != ARRIVAL_OK && t->e->result != ARRIVAL_AGAIN) {
		fail_attempt(t);
		return;
	}
	a->is_stale = a->is_stale || t->e->result == ARRIVAL_AGAIN;
	if (!a->awaits_progress && t->e->now_ms >= a->progress_ms + PROGRESS_MS) {
		a->awaits_progress = true;
		a->progress_ms = t->e->now_ms;
		emit(t, ARRIVAL_DO_REPORT_PROGRESS);
	}
	end_round_if_stored(t);
}

static void on_progress_answer(const struct arrival_turn *t)
{
	t->a->awaits_progress = false;
	/* The freeze supplies the present attempt. */
	if (t->e->result == ARRIVAL_AGAIN && !t->a->is_frozen && t->a->phase < ARRIVAL_FREEZING)
		leave(t, "a later attempt has begun");
}

/* ---- the source ---- */

/* The directory announces a job to both servers at the same time, and this one may have been faster. */
static bool is_source_behind(const struct arrival_turn *t)
{
	return t->e->result == ARRIVAL_AGAIN && t->a->phase == ARRIVAL_SENDING_POSITION && t->a->rounds == 0 &&
	       t->a->pauses < MAX_SOURCE_PAUSES;
}

static void on_source_answer(const struct arrival_turn *t)
{
	struct move_arrival *a = t->a;
	const bool is_expected = a->awaits_source;

	a->awaits_source = false;
	if (!is_expected || a->phase >= ARRIVAL_RECORDING)
		return;
	if (is_source_behind(t)) {
		test_reached("move.source_behind");
		t->out->pause_ms = 2u << a->pauses++;
		enter(t, ARRIVAL_PAUSED, ARRIVAL_DO_PAUSE);
	} else if (t->e->result != ARRIVAL_OK) {
		fail_attempt(t);
	} else if (a->phase == ARRIVAL_SENDING_POSITION) {
		ask_source(t, ARRIVAL_READING, ARRIVAL_DO_READ);
	} else if (a->phase == ARRIVAL_READING) {
		a->is_read = true;
		end_round_if_stored(t);
	} else if (t->e->attempt == 0) {
		leave(t, "the source's answer to the freeze is not understood");
	} else {
		assert(a->phase == ARRIVAL_FREEZING);
		a->is_frozen = true;
		a->attempt = t->e->attempt;
		a->epoch = t->e->epoch;
		begin_round(t);
	}
}

static void on_disconnection(const struct arrival_turn *t)
{
	t->a->is_connected = t->a->awaits_source = false;
	if (t->a->phase < ARRIVAL_RECORDING)
		leave(t, t->e->why);
}

/* ---- the commit ---- */

static void ask_for_commit(const struct arrival_turn *t)
{
	/* Everything that the source has acknowledged is stored here. */
	assert(t->a->is_frozen && t->a->is_complete && t->a->unstored == 0 && !t->a->awaits_commit);
	t->a->awaits_commit = true;
	enter(t, ARRIVAL_COMMITTING, ARRIVAL_DO_COMMIT);
}

static void settle_tree(const struct arrival_turn *t)
{
	/* With their names the mailboxes accept changes, so the source must have stopped for good, and every later
	 * master must know that even without the directory. */
	assert(t->a->is_committed);
	if (t->a->is_local || t->a->phase == ARRIVAL_MARKING)
		enter(t, ARRIVAL_SETTLING, ARRIVAL_DO_SETTLE);
	else
		enter(t, ARRIVAL_MARKING, ARRIVAL_DO_MARK);
}

static void on_commit_answer(const struct arrival_turn *t)
{
	t->a->awaits_commit = false;
	if (t->e->result == ARRIVAL_OK) {
		t->a->is_committed = true;
		settle_tree(t);
	} else if (t->e->result != ARRIVAL_UNANSWERED && t->e->result != ARRIVAL_UNSTORED) {
		test_reached("move.commit_refused");
		set_gate(t, ARRIVAL_DO_OPEN_GATE);
		leave(t, t->e->why);
	} else if (!t->e->may_serve) {
		leave(t, NULL); /* the gate stays closed, because the move may have committed */
	} else if (t->e->result == ARRIVAL_UNSTORED && t->a->is_connected) {
		/* The source then asks for a thaw, which may fit on a disk that is too full for the commit. */
		hang_up_on_source(t, t->e->why);
	}
}

static void on_settled(const struct arrival_turn *t)
{
	assert(t->a->is_committed);
	set_gate(t, ARRIVAL_DO_OPEN_GATE);
	emit(t, ARRIVAL_DO_ANNOUNCE);
	if (t->a->is_local)
		enter(t, ARRIVAL_REMOVING, ARRIVAL_DO_REMOVE_OLD_COPY);
	else
		enter(t, ARRIVAL_ENDED, ARRIVAL_DO_FINISH);
}

/* ---- this member ---- */

static void on_start(const struct arrival_turn *t)
{
	t->a->attempt = t->e->attempt;
	t->a->is_committed = t->e->is_moved;
	if (t->e->result != ARRIVAL_OK)
		fail_attempt(t);
	else if (t->a->is_committed)
		settle_tree(t);
	else
		enter(t, ARRIVAL_DIALING, ARRIVAL_DO_DIAL);
}

static void on_copying_work_done(const struct arrival_turn *t)
{
	if (t->e->result != ARRIVAL_OK) {
		fail_attempt(t);
	} else if (t->a->phase == ARRIVAL_LOOKING) {
		ask_source(t, ARRIVAL_SENDING_POSITION, ARRIVAL_DO_SEND_POSITION);
	} else if (t->a->phase == ARRIVAL_CHECKING) {
		ask_source(t, ARRIVAL_FREEZING, ARRIVAL_DO_FREEZE);
	} else if (!t->a->is_complete) {
		enter(t, ARRIVAL_CHECKING, ARRIVAL_DO_CHECK);
	} else {
		/* Frontends come as soon as the move is committed, and must not be told that nothing is here. */
		set_gate(t, ARRIVAL_DO_CLOSE_GATE);
		enter(t, ARRIVAL_RECORDING, ARRIVAL_DO_RECORD);
	}
}

static void on_recorded(const struct arrival_turn *t)
{
	if (t->e->result != ARRIVAL_OK) {
		set_gate(t, ARRIVAL_DO_OPEN_GATE);
		leave(t, t->e->why);
	} else if (t->e->has_damage) {
		/* The command that waits for the move learns of the damage only from the job's note. */
		enter(t, ARRIVAL_NOTING_DAMAGE, ARRIVAL_DO_NOTE_DAMAGE);
	} else {
		ask_for_commit(t);
	}
}

static void on_work_done(const struct arrival_turn *t)
{
	const bool is_ok = t->e->result == ARRIVAL_OK;

	switch (t->a->phase) {
	case ARRIVAL_LOOKING:
	case ARRIVAL_CLAIMING:
	case ARRIVAL_CHECKING:
		on_copying_work_done(t);
		break;
	case ARRIVAL_RECORDING:
		on_recorded(t);
		break;
	case ARRIVAL_NOTING_DAMAGE:
		ask_for_commit(t);
		break;
	case ARRIVAL_COMMITTING:
		on_commit_answer(t);
		break;
	case ARRIVAL_MARKING:
		if (is_ok)
			settle_tree(t);
		else
			leave(t, t->e->why);
		break;
	case ARRIVAL_SETTLING:
		if (is_ok)
			on_settled(t);
		else
			leave(t, t->e->why);
		break;
	case ARRIVAL_REMOVING:
		enter(t, ARRIVAL_ENDED, is_ok ? ARRIVAL_DO_FINISH : ARRIVAL_DO_LEAVE);
		break;
	case ARRIVAL_DROPPING:
		assert(!t->a->is_complete && !t->a->is_committed);
		if (t->e->result == ARRIVAL_AGAIN)
			emit(t, ARRIVAL_DO_DROP);
		else
			leave(t, "what the source sends does not fit what has arrived, so it is copied again");
		break;
	case ARRIVAL_NOTING_FAILURE:
		enter(t, ARRIVAL_CANCELLING, ARRIVAL_DO_CANCEL);
		break;
	case ARRIVAL_CANCELLING:
		leave(t, NULL);
		break;
	default:
		assert(false); /* the other phases have no such work */
	}
}

static void on_arrival_tick(const struct arrival_turn *t)
{
	const struct move_arrival *a = t->a;

	if (a->phase == ARRIVAL_PAUSED)
		begin_round(t);
	if (a->phase < ARRIVAL_RECORDING || a->phase > ARRIVAL_COMMITTING)
		return;
	if (a->is_connected && !a->awaits_source && t->e->now_ms >= a->sent_ms + PROLONG_MS)
		ask_source(t, a->phase, ARRIVAL_DO_FREEZE);
	if (a->phase == ARRIVAL_COMMITTING && !a->awaits_commit)
		ask_for_commit(t);
}

void move_arrival_step(struct move_arrival *a, const struct arrival_event *e, struct arrival_actions *out)
{
	const struct arrival_turn t = { a, e, out };

	*out = (struct arrival_actions){ .count = 0 };
	if (a->phase == ARRIVAL_ENDED)
		return;
	switch (e->kind) {
	case ARRIVAL_START:
		on_start(&t);
		break;
	case ARRIVAL_CONNECTED:
		assert(a->phase == ARRIVAL_DIALING);
		a->is_connected = true;
		begin_round(&t);
		break;
	case ARRIVAL_DISCONNECTED:
		on_disconnection(&t);
		break;
	case ARRIVAL_SOURCE_ANSWERED:
		on_source_answer(&t);
		break;
	case ARRIVAL_BATCH_RECEIVED:
		on_batch_received(&t);
		break;
	case ARRIVAL_BATCH_STORED:
		on_batch_stored(&t);
		break;
	case ARRIVAL_WORK_DONE:
		on_work_done(&t);
		break;
	case ARRIVAL_PROGRESS_ANSWERED:
		on_progress_answer(&t);
		break;
	case ARRIVAL_TICK:
		on_arrival_tick(&t);
		break;
	}
}

bool move_arrival_is_congested(const struct move_arrival *a)
{
	return a->unstored >= MAX_UNSTORED_BATCHES;
}
