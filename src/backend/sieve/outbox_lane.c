/* outbox_lane.c - which job is next. Nothing is kept about a single job: one place follows the end of the outbox, and
 * another passes over the older jobs again and again. Whether one of these is due follows from its age. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "outbox_private.h"

#define LANE_LOOK_MS 250
#define RETRY_PAUSE_MAX_S 256
#define PASS_PAUSE_MS 200
#define PASSED_PER_MS 10      /* messages, on average: a long queue is passed less often */
#define FAILURES_OF_OUTAGE 16 /* in a row; from then on retries keep a distance */
#define HURRY_PAUSE_MS 30000

static const struct {
	size_t workers;
	uint64_t outage_distance_ms;
} lane_rows[LANE_KINDS] = {
	[LANE_MTA] = { LANE_WORKERS, 1000 },
	[LANE_FILE] = { LANE_WORKERS, 50 }, /* one server's outage says little about the others */
	[LANE_LEARN] = { 2, 1000 },
};

enum lane_step { LANE_AT_END, LANE_HAS_MORE, LANE_FOUND };

static enum lane_kind lane_of_job(struct bytes value)
{
	const uint8_t kind = value.n == 0 ? OUTBOX_REPLY : value.p[0];

	if (kind == OUTBOX_REDIRECT || kind == OUTBOX_REPLY)
		return LANE_MTA;
	return kind == OUTBOX_LEARN_SPAM || kind == OUTBOX_LEARN_HAM ? LANE_LEARN : LANE_FILE;
}

/* Whether a pause has ended since the last pass. It is at most a quarter of the age. */
static bool is_due_in_pass(const struct lane_walk *w, const struct message *m)
{
	const int64_t age = w->pass_s - m->savedate;
	int64_t pause = 1;

	while (pause < RETRY_PAUSE_MAX_S && pause * 8 <= age)
		pause *= 2;
	return age / pause != (w->last_pass_s - m->savedate) / pause;
}

static bool is_being_worked(const struct lane *l, const struct job_place *at)
{
	for (const struct lane_worker *w = l->workers; w < l->workers + LANE_WORKERS; w++) {
		if (w->is_busy && w->at.partition == at->partition && w->at.uid == at->uid &&
		    strcmp(w->at.id, at->id) == 0)
			return true;
	}
	return false;
}

/* Move AT to the next job of M that is L's. False: there is none. */
static bool step_in_message(const struct lane *l, struct store_view *v, const struct message *m, struct job_place *at)
{
	struct view_attributes it;
	struct attribute job;
	bool is_found = false, is_bare = true;

	store_view_attributes(v, at->mailbox, m->uid, BYTES_NONE, &it);
	while (!is_found && view_attributes_next(&it, &job)) {
		is_bare = false;
		if (lane_of_job(job.value) != l->kind || job.name.n > OP_ID_MAX ||
		    bytes_compare(job.name, bytes_of(at->id)) <= 0)
			continue;
		(void)snprintf(at->id, sizeof(at->id), "%.*s", BYTES_FMT(job.name));
		is_found = !is_being_worked(l, at);
	}
	view_attributes_end(&it);
	return is_found || (is_bare && l->kind == LANE_FILE && at->id[0] == '\0' && outbox_may_expunge(m));
}

static enum lane_step step_to_job(struct lane_worker *me, struct store_view *v, struct lane_walk *w, bool is_retry)
{
	struct job_place *at = is_retry ? &w->pass : &w->fresh;
	size_t left = OUTBOX_WALK_STEP;
	struct view_messages it;
	struct message m;

	store_view_messages(v, at->mailbox, at->uid, &it);
	for (; left > 0 && !me->is_busy && view_messages_next(&it, &m) && (!is_retry || m.uid < w->pass_end); left--) {
		if (at->uid != m.uid)
			*at = (struct job_place){ at->partition, at->mailbox, m.uid, "" };
		w->passed_messages += is_retry;
		if ((!is_retry || is_due_in_pass(w, &m)) && step_in_message(me->lane, v, &m, at)) {
			me->at = *at;
			me->is_busy = true;
			me->is_retry = is_retry;
		}
		if (!me->is_busy || at->id[0] == '\0')
			*at = (struct job_place){ at->partition, at->mailbox, m.uid + 1, "" };
	}
	view_messages_end(&it);
	return me->is_busy ? LANE_FOUND : left == 0 ? LANE_HAS_MORE : LANE_AT_END;
}

/* One worker is left for new jobs. */
static bool lane_may_retry(const struct lane *l)
{
	size_t retries = 0;

	for (size_t i = 0; i < LANE_WORKERS; i++)
		retries += l->workers[i].is_busy && l->workers[i].is_retry;
	return retries + 1 < lane_rows[l->kind].workers &&
	       (l->failures < FAILURES_OF_OUTAGE || clock_mono_ms() >= l->next_retry_ms);
}

static enum lane_step step_in_pass(struct lane_worker *me, struct store_view *v, struct lane_walk *w)
{
	enum lane_step step;

	if (!lane_may_retry(me->lane) || (!w->is_hurried && w->pass.uid == 0 && clock_mono_ms() < w->next_pass_ms))
		return LANE_AT_END;
	if (w->pass.uid == 0) {
		w->pass = (struct job_place){ w->fresh.partition, w->fresh.mailbox, 1, "" };
		w->pass_end = w->fresh.uid;
		w->last_pass_s = w->is_hurried ? 0 : w->pass_s;
		w->pass_s = clock_wall_s();
		w->passed_messages = 0;
		w->is_hurried = false;
	}
	step = step_to_job(me, v, w, true);
	if (step == LANE_FOUND)
		me->lane->next_retry_ms = clock_mono_ms() + lane_rows[me->lane->kind].outage_distance_ms;
	if (step == LANE_AT_END) {
		w->pass.uid = 0;
		w->next_pass_ms = clock_mono_ms() + PASS_PAUSE_MS + w->passed_messages / PASSED_PER_MS;
	}
	return step;
}

static enum lane_step step_in_partition(struct lane_worker *me, size_t partition)
{
	struct lane_walk *w = &me->lane->walks[partition];
	struct mailbox m;
	struct store_view *v = outbox_view(me->lane->outbox, partition, &m);
	enum lane_step old, fresh;

	if (v == NULL)
		return LANE_AT_END;
	if (w->epoch != store_view_epoch(v) || w->fresh.mailbox != m.id)
		*w = (struct lane_walk){ .epoch = store_view_epoch(v), .fresh = { partition, m.id, m.uidnext, "" } };
	old = step_in_pass(me, v, w);
	fresh = old == LANE_FOUND ? old : step_to_job(me, v, w, false);
	store_view_close(&v);
	return fresh == LANE_AT_END ? old : fresh;
}

static enum lane_step claim_next_job(struct lane_worker *me)
{
	struct lane *l = me->lane;
	const size_t count = l->outbox->backend->stores->count;
	enum lane_step best = LANE_AT_END;

	(void)pthread_mutex_lock(&l->lock);
	for (size_t i = 0; i < count && best != LANE_FOUND; i++) {
		const enum lane_step step = step_in_partition(me, l->turn++ % count);

		best = step == LANE_AT_END ? best : step;
	}
	(void)pthread_mutex_unlock(&l->lock);
	return best;
}

/* Success after an outage has all jobs tried soon, whatever their pauses. */
static void release_claim(struct lane_worker *me, bool is_over)
{
	struct lane *l = me->lane;

	(void)pthread_mutex_lock(&l->lock);
	if (is_over && l->failures >= FAILURES_OF_OUTAGE && clock_mono_ms() >= l->next_hurry_ms) {
		l->next_hurry_ms = clock_mono_ms() + HURRY_PAUSE_MS;
		for (size_t i = 0; i < PARTITIONS_MAX; i++)
			l->walks[i].is_hurried = true;
	}
	l->failures = is_over ? 0 : l->failures + 1;
	me->is_busy = false;
	(void)pthread_mutex_unlock(&l->lock);
}

static void *work_in_lane(void *arg)
{
	struct lane_worker *me = arg;
	struct outbox *o = me->lane->outbox;

	for (unsigned seen = o->wakes; !o->is_stopping; seen = o->wakes) {
		const enum lane_step step = backend_may_serve(o->backend) ? claim_next_job(me) : LANE_AT_END;

		if (step == LANE_FOUND) {
			o->busy++;
			release_claim(me, !o->is_stopping && outbox_work(o, &me->at));
			o->busy--;
		} else if (step == LANE_AT_END) {
			outbox_sleep(o, seen, LANE_LOOK_MS);
		}
	}
	return NULL;
}

void lane_start(struct lane *l)
{
	for (; l->worker_count < lane_rows[l->kind].workers; l->worker_count++) {
		struct lane_worker *w = &l->workers[l->worker_count];

		w->lane = l;
		if (pthread_create(&w->thread, NULL, work_in_lane, w) != 0)
			return; /* the next count tries again */
	}
}
