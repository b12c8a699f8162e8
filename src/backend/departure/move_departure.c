/* move_departure.c - a handler for each event, and the invariants that hold for every step.
 *
 * A new master's epoch makes a later commit fail. It still inherits the freeze, because the directory may have lost an
 * earlier commit. */
#include "move_departure.h"

#include <assert.h>

#include "test_points.h"

static void order(struct departure_actions *out, enum departure_action action)
{
	assert(out->count < sizeof(out->of) / sizeof(out->of[0]));
	out->of[out->count++] = action;
}

static void end_departure(struct move_departure *d, struct departure_actions *out)
{
	d->state = DEPARTURE_ENDED;
	order(out, DEPARTURE_DO_END);
}

static void enter_frozen(struct move_departure *d, struct departure_actions *out)
{
	d->state = DEPARTURE_FROZEN;
	order(out, DEPARTURE_DO_FREEZE);
}

static void enter_left(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (d->state == DEPARTURE_LEFT)
		return;
	d->state = DEPARTURE_LEFT;
	d->root_id = e->root_id;
	order(out, DEPARTURE_DO_LEAVE);
}

/* A frozen tree stays so, because the absence of its job does not prove that the target has not committed. */
static void settle_ended_job(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (d->state == DEPARTURE_LEFT && !d->is_local)
		d->forget_ms = e->now_ms + DEPARTURE_REMEMBERED_MS;
	else if (d->state != DEPARTURE_FROZEN)
		end_departure(d, out);
}

static void ask_for_thaw(struct move_departure *d, struct departure_actions *out)
{
	d->is_asking = true;
	d->asked_attempt = d->attempt;
	order(out, DEPARTURE_DO_ASK_THAW);
}

static bool is_remembered(const struct move_departure *d)
{
	return d->state == DEPARTURE_LEFT && d->is_over;
}

/* If the copy here has outlasted the job, the directory has lost the commit, and the target may still report it. */
static bool awaits_verdict(const struct move_departure *d, const struct departure_event *e)
{
	return !d->has_verdict && d->root_id != 0 && e->root_id == d->root_id;
}

/* ---- the directory ---- */

static void on_job_open(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	d->is_listed = true;
	d->is_restored = d->is_over = d->has_verdict = d->is_elsewhere = false;
	/* An old copy of the directory may have an earlier attempt, whose thaw would leave a commit possible. */
	if (e->attempt > d->attempt)
		d->attempt = e->attempt;
	if (e->is_moved)
		enter_left(d, e, out);
	/* An old copy of the directory decides again, once the target has reported. */
	if (!d->is_doubted)
		d->doubted_ms = e->now_ms;
	d->is_doubted = d->state == DEPARTURE_LEFT && !e->is_moved && e->has_reporting_target;
}

static void on_job_over(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (d->is_over)
		return;
	d->is_over = true;
	d->is_restored = d->is_doubted = false;
	d->holder = 0;
	settle_ended_job(d, e, out);
}

static void on_list_end(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (!d->is_listed)
		on_job_over(d, e, out);
	d->is_listed = false;
}

static void on_verdict(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (e->answer == DEPARTURE_NOT_ELSEWHERE) {
		end_departure(d, out);
		return;
	}
	d->has_verdict = true;
	if (d->root_id == 0)
		d->root_id = e->root_id;
	settle_ended_job(d, e, out);
}

static void on_thaw_answer(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	assert(d->is_asking);
	d->is_asking = false;
	if (e->answer == DEPARTURE_UNANSWERED || d->asked_attempt < d->inherited_attempt)
		return;
	if (is_remembered(d))
		on_verdict(d, e, out);
	if (d->state != DEPARTURE_FROZEN && !d->is_doubted)
		return;
	d->is_doubted = false;
	if (e->answer == DEPARTURE_ELSEWHERE) {
		enter_left(d, e, out);
	} else {
		test_reached("move.thawed");
		d->state = DEPARTURE_COPYING;
		d->holder = 0;
		if (d->attempt <= d->asked_attempt)
			d->attempt = d->asked_attempt + 1;
		order(out, DEPARTURE_DO_THAW);
	}
	if (d->is_over)
		settle_ended_job(d, e, out);
}

static void on_lookup_answer(struct move_departure *d, const struct departure_event *e)
{
	assert(d->is_asking);
	d->is_asking = false;
	d->is_elsewhere = e->answer == DEPARTURE_ELSEWHERE;
	if (e->answer == DEPARTURE_NOT_ELSEWHERE)
		d->forget_ms = e->now_ms;
}

/* ---- the target ---- */

/* While a thaw is requested, ATTEMPT may already be the one that follows it. */
static bool holds_freeze(const struct move_departure *d, const struct departure_event *e)
{
	return d->state == DEPARTURE_FROZEN && d->holder == e->client && !d->is_asking &&
	       (e->attempt == 0 || e->attempt == d->attempt);
}

static enum departure_reply on_freeze(struct move_departure *d, const struct departure_event *e,
                                      struct departure_actions *out)
{
	if (d->state == DEPARTURE_FROZEN && d->holder == e->client)
		return holds_freeze(d, e) ? DEPARTURE_GRANTED : DEPARTURE_WRONG_ATTEMPT;
	if (e->attempt != 0 && e->attempt != d->attempt)
		return DEPARTURE_WRONG_ATTEMPT;
	if (d->state != DEPARTURE_COPYING || d->is_asking) {
		d->holder = 0; /* the target has given up the connection that froze the tree */
		return DEPARTURE_WRONG_ATTEMPT;
	}
	if (!e->may_freeze)
		return DEPARTURE_NOT_NOW;
	d->mail_held_until_ms = e->is_sending ? e->now_ms + DEPARTURE_MAIL_HOLD_MS : 0;
	if (e->is_sending)
		return DEPARTURE_SENDING;
	d->holder = e->client;
	enter_frozen(d, out);
	return DEPARTURE_GRANTED;
}

static enum departure_reply on_target_step(struct move_departure *d, const struct departure_event *e,
                                           struct departure_actions *out)
{
	if (d->is_over || d->is_restored)
		return DEPARTURE_NO_JOB;
	if (e->kind == DEPARTURE_RELEASE) {
		if (e->client == d->holder)
			d->holder = 0;
		return DEPARTURE_GRANTED;
	}
	assert(e->client != 0);
	/* Another connection must not prolong the freeze. */
	if (d->state != DEPARTURE_FROZEN || d->holder == e->client)
		d->heard_ms = e->now_ms;
	if (e->kind == DEPARTURE_FREEZE)
		return on_freeze(d, e, out);
	if (e->kind == DEPARTURE_READ && e->attempt == 0)
		return DEPARTURE_GRANTED;
	return holds_freeze(d, e) ? DEPARTURE_GRANTED : DEPARTURE_WRONG_ATTEMPT;
}

/* ---- this member ---- */

static void on_restore(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	assert(d->state == DEPARTURE_COPYING && d->attempt == 0);
	d->attempt = e->attempt;
	d->is_restored = true;
	enter_frozen(d, out);
}

/* A later attempt proves that the freeze has ended. A job that the directory has not named counts as over. */
static void on_inherit(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (e->attempt < d->attempt)
		return;
	d->is_over = d->is_over || d->attempt == 0;
	d->attempt = d->inherited_attempt = e->attempt;
	if (d->state == DEPARTURE_COPYING)
		enter_frozen(d, out);
}

static void on_next_move(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (is_remembered(d) && awaits_verdict(d, e))
		d->forget_ms = e->now_ms;
	else if (is_remembered(d))
		end_departure(d, out);
}

/* A replica applies no changes itself, so only its store shows that the name has been given again. If it had not
 * received the old root when the tree left, it cannot tell the two apart, and asks once it is the master. */
static void tick_remembered(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	const bool is_due = e->now_ms >= d->forget_ms, has_other_root = e->root_id != 0 && e->root_id != d->root_id;

	if (has_other_root && d->root_id != 0) {
		end_departure(d, out);
	} else if (d->is_asking) {
		return;
	} else if (e->may_serve && (has_other_root || (is_due && awaits_verdict(d, e)))) {
		ask_for_thaw(d, out);
	} else if (is_due && !awaits_verdict(d, e)) {
		end_departure(d, out);
	} else if (d->wants_lookup) {
		d->wants_lookup = false;
		d->is_asking = true;
		order(out, DEPARTURE_DO_LOOK_UP);
	}
}

static void on_tick(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	if (is_remembered(d))
		tick_remembered(d, e, out);
	else if (d->state == DEPARTURE_FROZEN && !d->is_asking && !d->is_restored &&
	         (d->holder == 0 || e->now_ms >= d->heard_ms + DEPARTURE_SILENT_MS))
		ask_for_thaw(d, out);
	else if (d->is_doubted && !d->is_asking && e->may_serve && e->now_ms >= d->doubted_ms + DEPARTURE_SILENT_MS)
		ask_for_thaw(d, out);
}

/* ---- the step ---- */

static void check_step(const struct move_departure *was, const struct move_departure *d,
                       const struct departure_event *e)
{
	const bool is_thawed = e->kind == DEPARTURE_THAW_ANSWERED && e->answer == DEPARTURE_NOT_ELSEWHERE;
	const bool is_committed = (e->kind == DEPARTURE_JOB_OPEN && e->is_moved) ||
	                          (e->kind == DEPARTURE_THAW_ANSWERED && e->answer == DEPARTURE_ELSEWHERE);
	const bool is_closed = d->state == DEPARTURE_FROZEN || d->state == DEPARTURE_LEFT;

	/* Only the directory ends a freeze. Time never does, and neither does the absence of the job. */
	if (was->state == DEPARTURE_FROZEN && !is_closed && !is_committed)
		assert(is_thawed || e->kind == DEPARTURE_SUPERSEDED || e->kind == DEPARTURE_OTHER_MASTER);
	/* The attempt that may commit next is not the one that was thawed. */
	if (was->state == DEPARTURE_FROZEN && d->state == DEPARTURE_COPYING)
		assert(d->attempt > was->asked_attempt);
	/* The copy may be removed in this state, so only a commit leads to it. */
	if (was->state != DEPARTURE_LEFT && d->state == DEPARTURE_LEFT)
		assert(is_committed);
	/* A tree that has left is refused as long as its job is open, unless the directory grants a thaw after all. */
	if (was->state == DEPARTURE_LEFT && d->state != DEPARTURE_LEFT && !(was->is_doubted && is_thawed))
		assert(d->state == DEPARTURE_ENDED && (d->is_over || e->kind == DEPARTURE_SUPERSEDED));
	assert(d->attempt >= was->attempt);
}

void move_departure_step(struct move_departure *d, const struct departure_event *e, struct departure_actions *out)
{
	const struct move_departure was = *d;

	assert(d->state != DEPARTURE_ENDED);
	*out = (struct departure_actions){ .reply = DEPARTURE_GRANTED };
	switch (e->kind) {
	case DEPARTURE_JOB_OPEN:
		on_job_open(d, e, out);
		break;
	case DEPARTURE_JOB_OVER:
		on_job_over(d, e, out);
		break;
	case DEPARTURE_LIST_BEGINS:
		d->is_listed = false;
		break;
	case DEPARTURE_LIST_ENDS:
		on_list_end(d, e, out);
		break;
	case DEPARTURE_OTHER_MASTER:
		if (d->is_restored)
			end_departure(d, out);
		break;
	case DEPARTURE_THAW_ANSWERED:
		on_thaw_answer(d, e, out);
		break;
	case DEPARTURE_LOOKUP_ANSWERED:
		on_lookup_answer(d, e);
		break;
	case DEPARTURE_READ:
	case DEPARTURE_FREEZE:
	case DEPARTURE_CONFIRM:
	case DEPARTURE_RELEASE:
		out->reply = on_target_step(d, e, out);
		break;
	case DEPARTURE_RESTORE:
		on_restore(d, e, out);
		break;
	case DEPARTURE_INHERIT:
		on_inherit(d, e, out);
		break;
	case DEPARTURE_SUPERSEDED:
		end_departure(d, out);
		break;
	case DEPARTURE_NEXT_MOVE:
		on_next_move(d, e, out);
		break;
	case DEPARTURE_NAME_TAKEN:
		if (is_remembered(d))
			end_departure(d, out);
		break;
	case DEPARTURE_NAME_WANTED:
		d->wants_lookup = d->wants_lookup || is_remembered(d);
		break;
	case DEPARTURE_TICK:
		on_tick(d, e, out);
		break;
	}
	check_step(&was, d, e);
}

bool move_departure_holds_mail(const struct move_departure *d, uint64_t now_ms)
{
	return d->state == DEPARTURE_FROZEN || now_ms < d->mail_held_until_ms;
}
