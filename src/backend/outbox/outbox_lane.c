/* outbox_lane.c - which job is next. One scan follows the end of the outbox, and another passes over the older jobs
 * again and again; whether one of these is due follows from its age. Both sort messages into queues by user, from which
 * the workers take one job of each user in turn. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "outbox_private.h"
#include "thread.h"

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

/* Whether a pause has ended since AFTER_S. It is at most a quarter of the age. */
static bool is_due_in_pass(const struct lane_walk *w, int64_t after_s, const struct message *m)
{
	const int64_t age = w->pass_s - m->savedate;
	int64_t pause = 1;

	while (pause < RETRY_PAUSE_MAX_S && pause * 8 <= age)
		pause *= 2;
	return age / pause != (after_s - m->savedate) / pause;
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

static void queue_fresh(struct lane_walk *w, uint64_t user, const struct message *m)
{
	struct user_queue *q = map_get_u64(&w->fresh.queues, user);

	user_queue_push(q != NULL ? q : outbox_turns_add(&w->fresh, user), m->uid);
}

static void queue_retry(struct lane_walk *w, uint64_t user, const struct message *m)
{
	const uint32_t untried = user_queue_first(map_get_u64(&w->fresh.queues, user));
	struct user_queue *q = map_get_u64(&w->retries.queues, user);

	if ((untried != 0 && untried <= m->uid) || (q != NULL && !q->is_refilling) ||
	    !is_due_in_pass(w, q != NULL ? q->due_after_s : w->last_pass_s, m))
		return;
	if (q == NULL) {
		q = outbox_turns_add(&w->retries, user);
		q->is_refilling = true;
		q->due_after_s = w->last_pass_s;
		q->filled_s = w->pass_s;
	}
	user_queue_push(q, m->uid);
}

/* Queues M for each user who has a job of L in it. A message without jobs is expunged as the job of user 0. */
static void queue_message(const struct lane *l, struct store_view *v, struct lane_walk *w, const struct message *m,
                          bool is_retry)
{
	void (*queue)(struct lane_walk *, uint64_t, const struct message *) = is_retry ? queue_retry : queue_fresh;
	struct view_attributes it;
	struct attribute job;
	bool is_bare = true;

	store_view_attributes(v, w->mailbox, m->uid, BYTES_NONE, &it);
	while (view_attributes_next(&it, &job)) {
		is_bare = false;
		if (lane_of_job(job.value) == l->kind)
			queue(w, map_hash(outbox_job_user(job.value)), m);
	}
	view_attributes_end(&it);
	if (is_bare && l->kind == LANE_FILE && outbox_may_expunge(m))
		queue(w, 0, m);
}

/* Takes one step of a scan. False: it has reached its end. */
static bool scan_outbox(const struct lane *l, struct store_view *v, struct lane_walk *w, bool is_retry)
{
	uint32_t *uid = is_retry ? &w->pass_uid : &w->fresh_uid;
	size_t left = OUTBOX_WALK_STEP;
	struct view_messages it;
	struct message m;

	store_view_messages(v, w->mailbox, *uid, &it);
	for (; left > 0 && view_messages_next(&it, &m) && (!is_retry || m.uid < w->pass_end); left--) {
		queue_message(l, v, w, &m, is_retry);
		w->passed_messages += is_retry;
		*uid = m.uid + 1;
	}
	view_messages_end(&it);
	return left == 0;
}

/* A user's retries that still wait are not queued again. What became due meanwhile is found by a later pass. */
static void begin_pass(struct lane_walk *w)
{
	w->pass_uid = 1;
	w->pass_end = w->fresh_uid;
	w->last_pass_s = w->is_hurried ? 0 : w->pass_s;
	w->pass_s = clock_wall_s();
	w->passed_messages = 0;
	LIST_EACH(at, &w->retries.order)
	{
		struct user_queue *q = LIST_OBJECT(at, struct user_queue, in_turns);

		q->is_refilling = user_queue_first(q) == 0;
		if (w->is_hurried)
			q->filled_s = 0;
		if (q->is_refilling) {
			q->due_after_s = q->filled_s;
			q->filled_s = w->pass_s;
		}
	}
	w->is_hurried = false;
}

static void end_pass(struct lane_walk *w)
{
	LIST_EACH(at, &w->retries.order)
	{
		struct user_queue *q = LIST_OBJECT(at, struct user_queue, in_turns);

		if (q->is_refilling && user_queue_first(q) == 0)
			outbox_turns_remove(&w->retries, q);
	}
	w->pass_uid = 0;
	w->next_pass_ms = clock_mono_ms() + PASS_PAUSE_MS + w->passed_messages / PASSED_PER_MS;
}

/* False: no pass is under way afterwards. */
static bool step_in_pass(const struct lane *l, struct store_view *v, struct lane_walk *w)
{
	if (w->pass_uid == 0 && (w->is_hurried || clock_mono_ms() >= w->next_pass_ms))
		begin_pass(w);
	if (w->pass_uid != 0 && !scan_outbox(l, v, w, true))
		end_pass(w);
	return w->pass_uid != 0;
}

/* Moves AT to the next job in its message that belongs to L and USER. False: there is none. */
static bool step_in_message(const struct lane *l, struct store_view *v, uint64_t user, struct job_place *at)
{
	struct view_attributes it;
	struct attribute job;
	bool is_found = false;

	store_view_attributes(v, at->mailbox, at->uid, BYTES_NONE, &it);
	while (!is_found && view_attributes_next(&it, &job)) {
		if (lane_of_job(job.value) != l->kind || job.name.n > OP_ID_MAX ||
		    bytes_compare(job.name, bytes_of(at->id)) <= 0 || map_hash(outbox_job_user(job.value)) != user)
			continue;
		(void)snprintf(at->id, sizeof(at->id), "%.*s", BYTES_FMT(job.name));
		is_found = !is_being_worked(l, at);
	}
	view_attributes_end(&it);
	return is_found;
}

/* Sets the UID and id of AT to the next job in Q. False: Q is empty now. */
static bool take_queued_job(const struct lane *l, struct store_view *v, struct user_queue *q, struct job_place *at)
{
	while ((at->uid = user_queue_first(q)) != 0) {
		memcpy(at->id, q->last_id, sizeof(at->id));
		if (q->user != 0 && step_in_message(l, v, q->user, at)) {
			memcpy(q->last_id, at->id, sizeof(at->id));
			return true;
		}
		user_queue_pop(q);
		if (q->user == 0)
			return true;
	}
	return false;
}

/* One worker is left for other users, since a user's jobs may all hang until their timeout. */
static bool user_may_work(const struct lane *l, uint64_t user)
{
	size_t busy = 0;

	for (size_t i = 0; i < LANE_WORKERS; i++)
		busy += l->workers[i].is_busy && l->workers[i].user == user;
	return busy + 1 < lane_rows[l->kind].workers;
}

/* Gives ME a job of the user who has waited longest. */
static bool claim_in_turn(struct lane_worker *me, struct store_view *v, size_t partition, bool is_retry)
{
	struct lane_walk *w = &me->lane->walks[partition];
	struct outbox_turns *turns = is_retry ? &w->retries : &w->fresh;
	struct job_place at = { .partition = partition, .mailbox = w->mailbox };

	LIST_EACH(turn, &turns->order)
	{
		struct user_queue *q = LIST_OBJECT(turn, struct user_queue, in_turns);

		if (!user_may_work(me->lane, q->user))
			continue;
		if (take_queued_job(me->lane, v, q, &at)) {
			list_remove(turn);
			list_push(&turns->order, turn);
			me->at = at;
			me->user = q->user;
			me->is_retry = is_retry;
			me->is_busy = true;
			return true;
		}
		if (!is_retry)
			outbox_turns_remove(turns, q);
	}
	return false;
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

static void restart_walk(struct lane_walk *w, uint64_t epoch, const struct mailbox *outbox)
{
	outbox_turns_clear(&w->fresh);
	outbox_turns_clear(&w->retries);
	*w = (struct lane_walk){ .epoch = epoch, .mailbox = outbox->id, .fresh_uid = outbox->uidnext };
	outbox_turns_init(&w->fresh);
	outbox_turns_init(&w->retries);
}

static enum lane_step step_in_partition(struct lane_worker *me, size_t partition)
{
	struct lane *l = me->lane;
	struct lane_walk *w = &l->walks[partition];
	struct mailbox m;
	struct store_view *v = outbox_view(l->outbox, partition, &m);
	bool has_more;

	if (v == NULL)
		return LANE_AT_END;
	if (w->epoch != store_view_epoch(v) || w->mailbox != m.id)
		restart_walk(w, store_view_epoch(v), &m);
	has_more = scan_outbox(l, v, w, false);
	has_more = step_in_pass(l, v, w) || has_more;
	if (lane_may_retry(l) && claim_in_turn(me, v, partition, true))
		l->next_retry_ms = clock_mono_ms() + lane_rows[l->kind].outage_distance_ms;
	else
		(void)claim_in_turn(me, v, partition, false);
	store_view_close(&v);
	return me->is_busy ? LANE_FOUND : has_more ? LANE_HAS_MORE : LANE_AT_END;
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
		enum lane_step step = LANE_AT_END;

		if (outbox_begin_job(o)) {
			step = claim_next_job(me);
			if (step == LANE_FOUND)
				release_claim(me, !o->is_stopping && outbox_work(o, &me->at));
			o->busy--;
		}
		if (step == LANE_AT_END)
			outbox_sleep(o, seen, LANE_LOOK_MS);
	}
	return NULL;
}

void lane_init(struct lane *l, struct outbox *o, enum lane_kind kind)
{
	l->outbox = o;
	l->kind = kind;
	(void)pthread_mutex_init(&l->lock, NULL);
	for (size_t i = 0; i < PARTITIONS_MAX; i++) {
		outbox_turns_init(&l->walks[i].fresh);
		outbox_turns_init(&l->walks[i].retries);
	}
}

void lane_fini(struct lane *l)
{
	for (size_t i = 0; i < PARTITIONS_MAX; i++) {
		outbox_turns_clear(&l->walks[i].fresh);
		outbox_turns_clear(&l->walks[i].retries);
	}
	(void)pthread_mutex_destroy(&l->lock);
}

void lane_start(struct lane *l)
{
	for (; l->worker_count < lane_rows[l->kind].workers; l->worker_count++) {
		struct lane_worker *w = &l->workers[l->worker_count];

		w->lane = l;
		if (!thread_start(&w->thread, "outbox", work_in_lane, w, NULL))
			return; /* the next count tries again */
	}
}
