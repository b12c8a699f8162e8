/* outbox_scan.c - finds the jobs in the partitions' outboxes, and passes them to the job queue.
 *
 * An outbox holds the jobs of all users, and does not store when they are due. One scan follows its end and finds the
 * new jobs. Another passes over the older ones repeatedly, and computes from a job's age whether a pause has ended.
 * Both sort messages into lists by user and lane, and each list is a source of the queue. A listed message costs four
 * bytes, because its jobs are read from the index when it is first. A message that is not due costs nothing. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fair_queue.h"
#include "outbox_private.h"

#define PASS_PAUSE_MS 200
#define PASSED_PER_MS 10 /* messages, on average: a long outbox is passed less often */

struct due_list {
	uint64_t id;   /* of the source; it is tagged with the partition */
	uint64_t user; /* fair_key() of the name; 0: the messages have no jobs, and are to be expunged */
	enum job_lane lane;
	enum turn_type type;
	struct buffer uids; /* those from the byte HEAD on are waiting */
	size_t head;
	uint32_t last_uid;           /* that was added */
	char last_id[OP_ID_MAX + 1]; /* of the last job that was taken from the first message; empty: none */

	/* A list of retries is refilled only by a pass that has found it empty. */
	bool is_refilling;
	int64_t due_after_s, filled_s;
};

static void attempt_listed_job(struct job_turn *t);

static const struct job_kind due_list_kinds[OUTBOX_LANES] = {
	[LANE_MTA] = { .lane = LANE_MTA, .run_turn = attempt_listed_job },
	[LANE_FILE] = { .lane = LANE_FILE, .run_turn = attempt_listed_job },
	[LANE_LEARN] = { .lane = LANE_LEARN, .run_turn = attempt_listed_job },
};

static enum job_lane lane_of_job(struct bytes value)
{
	const uint8_t kind = value.n == 0 ? OUTBOX_REPLY : value.p[0];

	if (kind == OUTBOX_REDIRECT || kind == OUTBOX_REPLY)
		return LANE_MTA;
	return kind == OUTBOX_LEARN_SPAM || kind == OUTBOX_LEARN_HAM ? LANE_LEARN : LANE_FILE;
}

/* ---- the lists ---- */

static uint64_t due_list_id(const struct outbox_scan *s, uint64_t user, enum job_lane lane, enum turn_type type)
{
	return tagged(s->partition, untagged((user * OUTBOX_LANES + lane) * TURN_TYPES + type));
}

/* 0: L is empty or NULL. */
static uint32_t first_due_uid(const struct due_list *l)
{
	uint32_t uid = 0;

	if (l != NULL && l->head < l->uids.n)
		memcpy(&uid, l->uids.p + l->head, sizeof(uid));
	return uid;
}

static void drop_first_due_uid(struct due_list *l)
{
	l->last_id[0] = '\0';
	l->head += sizeof(uint32_t);
	if (l->head > l->uids.n / 2) {
		buffer_drop_front(&l->uids, l->head);
		l->head = 0;
	}
}

static void remove_due_list(struct outbox_scan *s, struct due_list *l)
{
	buffer_fini(&l->uids);
	free(map_take_u64(&s->lists, l->id));
}

static struct due_list *next_due_list(const struct outbox_scan *s, struct map_iter *it)
{
	struct bytes key;
	void *list;

	return map_next(&s->lists, it, &key, &list) ? list : NULL;
}

void outbox_scan_fini(struct outbox_scan *s)
{
	struct map_iter it = { 0 };

	for (struct due_list *l; (l = next_due_list(s, &it)) != NULL;)
		remove_due_list(s, l);
	map_fini(&s->lists);
}

/* ---- scanning ---- */

/* Whether M has had its first attempt, and a pause has ended since the user's retries were last listed. */
static bool is_retry_due(const struct outbox_scan *s, uint64_t user, enum job_lane lane, const struct message *m)
{
	const uint32_t untried = first_due_uid(map_get_u64(&s->lists, due_list_id(s, user, lane, TURN_NORMAL)));
	const struct due_list *l = map_get_u64(&s->lists, due_list_id(s, user, lane, TURN_RETRY));
	const int64_t after_s = l != NULL ? l->due_after_s : s->due_after_s[lane];
	const int64_t age = s->pass_s - m->savedate, pause = job_retry_pause_s(age);

	if ((untried != 0 && untried <= m->uid) || (l != NULL && !l->is_refilling))
		return false;
	return age / pause != (after_s - m->savedate) / pause;
}

static void list_if_due(struct outbox_scan *s, uint64_t user, enum job_lane lane, enum turn_type type,
                        const struct message *m)
{
	const uint64_t id = due_list_id(s, user, lane, type);
	struct due_list *l = map_get_u64(&s->lists, id);

	if (type == TURN_RETRY && !is_retry_due(s, user, lane, m))
		return;
	if (l == NULL) {
		l = must_alloc(sizeof(*l));
		*l = (struct due_list){ .id = id, .user = user, .lane = lane, .type = type, .is_refilling = true };
		l->due_after_s = s->due_after_s[lane];
		l->filled_s = s->pass_s;
		(void)map_put_u64(&s->lists, id, l);
	}
	if (first_due_uid(l) == 0)
		job_queue_add(s->queue, &due_list_kinds[lane], id, user, type);
	else if (l->last_uid == m->uid)
		return;
	buffer_add(&l->uids, bytes_make((const uint8_t *)&m->uid, sizeof(m->uid)));
	l->last_uid = m->uid;
}

static void list_jobs_of_message(struct outbox_scan *s, struct store_view *v, const struct message *m,
                                 enum turn_type type)
{
	struct view_attributes it;
	struct attribute job;
	bool is_bare = true;

	store_view_attributes(v, s->mailbox, m->uid, BYTES_NONE, &it);
	while (view_attributes_next(&it, &job)) {
		is_bare = false;
		list_if_due(s, fair_key(outbox_job_user(job.value)), lane_of_job(job.value), type, m);
	}
	view_attributes_end(&it);
	if (is_bare && outbox_may_expunge(m))
		list_if_due(s, 0, LANE_FILE, type, m);
}

/* Take one step of the scan for TYPE. False: it has reached its end. */
static bool scan_outbox(struct outbox_scan *s, struct store_view *v, enum turn_type type)
{
	const bool is_retry = type == TURN_RETRY;
	uint32_t *uid = is_retry ? &s->pass_uid : &s->fresh_uid;
	size_t left = OUTBOX_WALK_STEP;
	struct view_messages it;
	struct message m;

	store_view_messages(v, s->mailbox, *uid, &it);
	for (; left > 0 && view_messages_next(&it, &m) && (!is_retry || m.uid < s->pass_end); left--) {
		list_jobs_of_message(s, v, &m, type);
		s->passed_messages += is_retry;
		*uid = m.uid + 1;
	}
	view_messages_end(&it);
	return left == 0;
}

/* When a lane has recovered from an outage, all its jobs are due immediately. Retries that are still listed are not
 * listed again; a later pass finds those of their user's jobs that become due meanwhile. */
static void begin_pass_if_due(struct outbox_scan *s)
{
	struct map_iter it = { 0 };

	for (enum job_lane lane = 0; lane < OUTBOX_LANES; lane++) {
		const uint64_t recoveries = job_queue_recoveries(s->queue, lane);

		s->due_after_s[lane] = s->pass_s;
		if (recoveries != s->recoveries[lane]) {
			s->recoveries[lane] = recoveries;
			s->due_after_s[lane] = 0;
			s->next_pass_ms = 0;
		}
	}
	if (clock_mono_ms() < s->next_pass_ms)
		return;
	s->pass_uid = 1;
	s->pass_end = s->fresh_uid;
	s->pass_s = clock_wall_s();
	s->passed_messages = 0;
	for (struct due_list *l; (l = next_due_list(s, &it)) != NULL;) {
		l->is_refilling = first_due_uid(l) == 0;
		if (s->due_after_s[l->lane] == 0)
			l->filled_s = 0;
		if (l->is_refilling) {
			l->due_after_s = l->filled_s;
			l->filled_s = s->pass_s;
		}
	}
}

static void end_pass(struct outbox_scan *s)
{
	struct map_iter it = { 0 };

	for (struct due_list *l; (l = next_due_list(s, &it)) != NULL;) {
		if (l->is_refilling && first_due_uid(l) == 0)
			remove_due_list(s, l);
	}
	s->pass_uid = 0;
	s->next_pass_ms = clock_mono_ms() + PASS_PAUSE_MS + s->passed_messages / PASSED_PER_MS;
}

/* The jobs that a new master finds count as retries, and are all due. */
static void advance_outbox_scans(struct outbox *o, struct job_turn *t)
{
	struct outbox_scan *s = &o->scans[t->id];
	struct mailbox m;
	struct store_view *v = outbox_view(o, t->id, &m);

	if (v == NULL)
		return;
	if (s->epoch != store_view_epoch(v) || s->mailbox != m.id) {
		outbox_scan_fini(s);
		*s = (struct outbox_scan){ .queue = t->backend->job_queue,
			                   .partition = t->id,
			                   .epoch = store_view_epoch(v),
			                   .mailbox = m.id,
			                   .fresh_uid = m.uidnext };
	}
	if (s->pass_uid == 0)
		begin_pass_if_due(s);
	if (s->pass_uid != 0 && !scan_outbox(s, v, TURN_RETRY))
		end_pass(s);
	if (scan_outbox(s, v, TURN_NORMAL) || s->pass_uid != 0)
		t->due_ms[TURN_NORMAL] = TURN_NOW;
	else if (m.exists > 0)
		t->due_ms[TURN_NORMAL] = job_due_in(PASS_PAUSE_MS);
	store_view_close(&v);
}

static void run_scan_turn(struct job_turn *t)
{
	struct outbox *o = t->backend->outbox;

	if (!backend_may_serve(t->backend))
		return;
	(void)pthread_mutex_lock(&o->scan_lock);
	advance_outbox_scans(o, t);
	(void)pthread_mutex_unlock(&o->scan_lock);
}

void outbox_scan_soon(struct outbox *o, size_t partition)
{
	static const struct job_kind scan_kind = { .lane = LANE_UPKEEP, .run_turn = run_scan_turn };

	job_queue_add(o->backend->job_queue, &scan_kind, partition, 0, TURN_NORMAL);
}

/* ---- the turn of a list ---- */

static bool is_being_attempted(const struct outbox *o, const struct job_place *at)
{
	LIST_EACH(member, &o->attempts)
	{
		const struct job_place *other = LIST_OBJECT(member, struct job_place, in_attempts);

		if (other->partition == at->partition && other->uid == at->uid && strcmp(other->id, at->id) == 0)
			return true;
	}
	return false;
}

/* Move AT to the next job in its message that belongs to L. False: there is none. */
static bool step_in_message(const struct outbox *o, struct store_view *v, struct due_list *l, struct job_place *at)
{
	struct view_attributes it;
	struct attribute job;
	bool is_found = false;

	store_view_attributes(v, at->mailbox, at->uid, BYTES_NONE, &it);
	while (!is_found && view_attributes_next(&it, &job)) {
		if (lane_of_job(job.value) != l->lane || job.name.n > OP_ID_MAX ||
		    bytes_compare(job.name, bytes_of(l->last_id)) <= 0 ||
		    fair_key(outbox_job_user(job.value)) != l->user)
			continue;
		(void)snprintf(at->id, sizeof(at->id), "%.*s", BYTES_FMT(job.name));
		memcpy(l->last_id, at->id, sizeof(at->id));
		is_found = !is_being_attempted(o, at);
	}
	view_attributes_end(&it);
	return is_found;
}

/* Set AT to the next job of L. False: L is empty. If the index cannot be read, a later pass lists the jobs again. */
static bool take_listed_job(struct outbox *o, struct due_list *l, struct job_place *at)
{
	struct mailbox m;
	struct store_view *v = outbox_view(o, at->partition, &m);

	at->mailbox = o->scans[at->partition].mailbox;
	while ((at->uid = first_due_uid(l)) != 0 && (v == NULL || !step_in_message(o, v, l, at))) {
		drop_first_due_uid(l);
		if (l->user == 0)
			break;
	}
	store_view_close(&v);
	return at->uid != 0;
}

/* The list returns to the queue before the attempt, so that several of its jobs can run concurrently. */
static void attempt_listed_job(struct job_turn *t)
{
	struct outbox *o = t->backend->outbox;
	struct job_place at = { .partition = partition_of(t->id) };
	struct due_list *l;
	bool is_found;

	job_turn_detach(t);
	(void)pthread_mutex_lock(&o->scan_lock);
	l = map_get_u64(&o->scans[at.partition].lists, t->id);
	is_found = l != NULL && take_listed_job(o, l, &at);
	if (is_found) {
		list_push(&o->attempts, &at.in_attempts);
		job_queue_add(t->backend->job_queue, &due_list_kinds[l->lane], l->id, l->user, l->type);
	}
	(void)pthread_mutex_unlock(&o->scan_lock);
	if (!is_found)
		return;
	if (!o->is_stopping)
		outbox_work(t, &at);
	(void)pthread_mutex_lock(&o->scan_lock);
	list_remove(&at.in_attempts);
	(void)pthread_mutex_unlock(&o->scan_lock);
}
