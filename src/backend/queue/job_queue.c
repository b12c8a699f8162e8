/* job_queue.c - a source has one ticket for each type of turn. A ticket waits in a timing wheel until it is due, and
 * then in its lane's fair queue for that type. During a turn both tickets are active in their queues, so that the
 * limit for an owner covers both types. The first shard's loop advances the wheel and starts the turns. */
#include "job_queue.h"

#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "clock.h"
#include "fair_queue.h"
#include "suspect.h"
#include "task.h"

#define WHEEL_TICK_MS 250
#define WHEEL_SLOTS 1024
#define MAX_SLEEP_TICKS 8    /* a step of the clock is noticed within this time */
#define SERVING_CHECK_MS 250 /* no event reports that a master has its lease back */
#define HAND_OVER_PAUSE_MS 2000
#define MAX_RETRY_PAUSE_S 256
#define LEFT_OUT_PAUSE_MS 10000
#define LONG_BACKLOG 32 /* jobs */
#define FAILURES_TO_BRAKE 16
#define RECOVERY_DISTANCE_MS 30000

static const struct lane_rules {
	size_t workers;
	size_t reserve;    /* further workers, for new jobs of domains that have none; as many again for the operator */
	uint64_t brake_ms; /* the distance between retries */
	bool alternates;   /* between retries and new jobs */
	bool is_internal;
} lane_rules[LANES] = {
	[LANE_MTA] = { .workers = LANE_WORKERS, .reserve = 1, .brake_ms = 1000, .alternates = true },
	[LANE_FILE] = { .workers = LANE_WORKERS, .reserve = 1, .brake_ms = 50 }, /* the other servers may be working */
	[LANE_LEARN] = { .workers = 2, .brake_ms = 1000 },
	[LANE_CALENDAR] = { .workers = LANE_WORKERS, .reserve = 1 },
	[LANE_COUNT] = { .workers = 2 },
	[LANE_SCRIPTS] = { .workers = 2, .reserve = 1, .is_internal = true },
	[LANE_UPKEEP] = { .workers = LANE_WORKERS, .is_internal = true },
};

struct lane {
	const struct lane_rules *rules;
	struct map sources; /* by key; owned */
	struct fair_queue ready[TURN_TYPES];
	size_t running[TURN_TYPES];
	atomic_uint_fast64_t failures; /* in a row */
	atomic_uint_fast64_t recoveries;
	uint64_t next_retry_ms, next_recovery_ms;
	bool has_ended_retry; /* since the lane was last filled */
};

struct job_ticket {
	struct job_source *source;
	struct list in_wheel;
	int64_t due_tick;
	struct fair_item item;
	bool is_requested; /* during the present turn */
};

struct job_source {
	struct job_turn turn; /* first, so that a turn leads to its source */
	struct job_source_key {
		const struct job_kind *kind;
		uint64_t id;
	} key;
	struct job_queue *queue;
	struct lane *lane;
	uint64_t owner;
	struct job_ticket tickets[TURN_TYPES];
	struct job_backlog backlog;
	bool is_running, is_detached, has_attempted;
};

struct job_queue {
	struct backend *backend;
	struct timer *timer;
	atomic_bool is_stopping;

	pthread_mutex_t lock; /* guards the rest and the sources, and is never held over I/O */
	struct lane lanes[LANES];
	struct list wheel[WHEEL_SLOTS];
	int64_t tick; /* the last one that was handled */
	uint64_t paused_until_ms;
	bool is_dispatch_posted;
};

static void dispatch_turns(void *queue);

static struct bytes job_key_bytes(const struct job_source_key *key)
{
	return bytes_make((const uint8_t *)key, sizeof(*key));
}

/* ---- tickets ---- */

int64_t job_due_in(int64_t delay_ms)
{
	return clock_wall_us() / 1000 + delay_ms;
}

int64_t job_due_next_second(void)
{
	return 1000 * (job_due_in(0) / 1000 + 1);
}

static void make_ticket_ready(struct job_ticket *t)
{
	struct job_source *s = t->source;

	list_remove(&t->in_wheel);
	if (t->item.owner == NULL)
		fair_queue_push(&s->lane->ready[t - s->tickets], s->owner, &t->item);
}

static void schedule_ticket(struct job_queue *q, struct job_ticket *t, int64_t due_ms)
{
	list_remove(&t->in_wheel);
	t->due_tick = (due_ms + WHEEL_TICK_MS - 1) / WHEEL_TICK_MS;
	if (t->due_tick <= q->tick)
		make_ticket_ready(t);
	else
		list_push(&q->wheel[t->due_tick % WHEEL_SLOTS], &t->in_wheel);
}

/* If the clock was set back, all tickets are due, so that their sources compute new times. */
static void advance_wheel(struct job_queue *q)
{
	const int64_t now = job_due_in(0) / WHEEL_TICK_MS;
	const bool is_set_back = now < q->tick;
	const int64_t steps = is_set_back ? WHEEL_SLOTS : MIN(now - q->tick, WHEEL_SLOTS);

	for (int64_t i = 1; i <= steps; i++) {
		LIST_EACH(at, &q->wheel[(q->tick + i) % WHEEL_SLOTS])
		{
			struct job_ticket *t = LIST_OBJECT(at, struct job_ticket, in_wheel);

			if (is_set_back || t->due_tick <= now)
				make_ticket_ready(t);
		}
	}
	q->tick = now;
}

static uint64_t ms_until_next_ticket(const struct job_queue *q)
{
	int64_t ticks = 1, wait_ms;

	while (ticks < MAX_SLEEP_TICKS && list_is_empty(&q->wheel[(q->tick + ticks) % WHEEL_SLOTS]))
		ticks++;
	wait_ms = (q->tick + ticks) * WHEEL_TICK_MS - job_due_in(0);
	return (uint64_t)MIN(MAX(wait_ms, 1), ticks * WHEEL_TICK_MS);
}

static void withdraw_tickets(struct job_source *s)
{
	for (size_t i = 0; i < TURN_TYPES; i++) {
		list_remove(&s->tickets[i].in_wheel);
		fair_queue_remove(&s->lane->ready[i], &s->tickets[i].item);
	}
}

/* ---- turns ---- */

static struct job_source *find_or_add_job_source(struct job_queue *q, struct job_source_key key, uint64_t owner)
{
	struct lane *l = &q->lanes[key.kind->lane];
	struct job_source *s = map_get(&l->sources, job_key_bytes(&key));

	if (s != NULL)
		return s;
	s = must_alloc(sizeof(*s));
	*s = (struct job_source){
		.turn = { .backend = q->backend, .id = key.id }, .key = key, .queue = q, .lane = l, .owner = owner
	};
	for (size_t i = 0; i < TURN_TYPES; i++) {
		s->tickets[i].source = s;
		list_init(&s->tickets[i].in_wheel);
	}
	(void)map_put(&l->sources, job_key_bytes(&key), s);
	return s;
}

/* Counting reads all jobs of a source, so a long backlog is counted only once a second. */
static int64_t requested_due_time(const struct job_source *s)
{
	return s->backlog.jobs < LONG_BACKLOG ? TURN_NOW : job_due_next_second();
}

static void request_job_turn(struct job_source *s, enum turn_type type)
{
	if (s->is_running)
		s->tickets[type].is_requested = true;
	else
		schedule_ticket(s->queue, &s->tickets[type], requested_due_time(s));
}

static void request_job_count(const struct job_source *s)
{
	const struct job_source_key key = { s->key.kind->counter, s->key.id };

	if (key.kind != NULL)
		request_job_turn(find_or_add_job_source(s->queue, key, key.id), TURN_NORMAL);
}

static void run_turn_unless_left_out(struct job_source *s)
{
	static const char *const names[LANES] = {
		[LANE_MTA] = "for sending",         [LANE_FILE] = "for filing",    [LANE_LEARN] = "for the spam filter",
		[LANE_CALENDAR] = "for scheduling", [LANE_COUNT] = "for counting", [LANE_SCRIPTS] = "for IMAP events",
		[LANE_UPKEEP] = "for upkeep"
	};
	struct suspect suspect = { .kind = SUSPECT_JOB, .what = bytes_of(names[s->key.kind->lane]) };
	struct suspect_scope scope;

	suspect.key = suspect_hash(suspect_hash(s->key.id, suspect.what), bytes_of(s->queue->backend->server));
	if (suspect_is_left_out(suspect.key)) {
		s->turn.due_ms[s->turn.type] = job_due_in(LEFT_OUT_PAUSE_MS);
		return;
	}
	suspect_enter(&scope, &suspect, WAITS_FOR_ANYTHING);
	s->key.kind->run_turn(&s->turn);
	suspect_leave(&scope);
}

/* The lease may have ended while the task waited for a thread. */
static void run_job_turn(struct task *task, void *source)
{
	struct job_source *s = source;

	if (!s->queue->is_stopping && (s->lane->rules->is_internal || backend_may_serve(task->backend)))
		run_turn_unless_left_out(s);
	else
		s->turn.due_ms[s->turn.type] = TURN_NOW;
}

/* False: S needs no further turn, and has no backlog. */
static bool reschedule_job_source(struct job_queue *q, struct job_source *s)
{
	bool is_needed = false;

	s->backlog = s->turn.backlog;
	for (size_t i = 0; i < TURN_TYPES; i++) {
		const int64_t due_ms = s->tickets[i].is_requested ? requested_due_time(s) : s->turn.due_ms[i];

		if (due_ms > 0) {
			schedule_ticket(q, &s->tickets[i], due_ms);
			is_needed = true;
		}
	}
	return is_needed || s->backlog.jobs > 0;
}

static void end_job_turn(void *source)
{
	struct job_source *s = source;
	struct job_queue *q = s->queue;

	(void)pthread_mutex_lock(&q->lock);
	s->is_running = false;
	s->lane->running[s->turn.type]--;
	s->lane->has_ended_retry = s->turn.type == TURN_RETRY;
	if (s->turn.type == TURN_RETRY && !s->has_attempted)
		s->lane->next_retry_ms = 0; /* another source gets this retry */
	withdraw_tickets(s);
	request_job_count(s);
	if (s->is_detached)
		free(s);
	else if (!reschedule_job_source(q, s))
		free(map_take(&s->lane->sources, job_key_bytes(&s->key)));
	(void)pthread_mutex_unlock(&q->lock);
	dispatch_turns(q);
}

/* False: no source is ready for a turn of TYPE. */
static bool begin_job_turn(struct lane *l, enum turn_type type)
{
	struct fair_item *item = fair_queue_take(&l->ready[type]);
	struct job_source *s;

	if (item == NULL)
		return false;
	s = LIST_OBJECT(item, struct job_ticket, item)->source;
	withdraw_tickets(s);
	for (size_t i = 0; i < TURN_TYPES; i++) {
		fair_queue_add_active(&l->ready[i], s->owner, &s->tickets[i].item);
		s->tickets[i].is_requested = false;
		s->turn.due_ms[i] = 0;
	}
	s->turn.type = type;
	s->turn.backlog = (struct job_backlog){ 0 };
	s->has_attempted = false;
	s->is_running = true;
	l->running[type]++;
	task_start(s->turn.backend, "stored jobs", 0, run_job_turn, end_job_turn, s);
	return true;
}

static size_t running_in_lane(const struct lane *l)
{
	return l->running[TURN_NORMAL] + l->running[TURN_RETRY];
}

static void fill_lane(struct lane *l, uint64_t now_ms)
{
	if (l->rules->alternates && l->has_ended_retry)
		(void)begin_job_turn(l, TURN_NORMAL);
	l->has_ended_retry = false;
	while (running_in_lane(l) < l->rules->workers) {
		const bool may_retry = l->running[TURN_RETRY] + 1 < l->rules->workers &&
		                       (l->failures < FAILURES_TO_BRAKE || now_ms >= l->next_retry_ms);

		if (may_retry && begin_job_turn(l, TURN_RETRY))
			l->next_retry_ms = now_ms + l->rules->brake_ms;
		else if (!begin_job_turn(l, TURN_NORMAL))
			return;
	}
	while (begin_job_turn(l, TURN_NORMAL)) /* within the reserve */
		continue;
}

static void dispatch_turns(void *queue)
{
	struct job_queue *q = queue;
	const uint64_t now_ms = clock_mono_ms();
	uint64_t wait_ms;
	bool may_serve, has_sources = false;

	if (q->is_stopping) {
		timer_free(&q->timer);
		return;
	}
	may_serve = backend_may_serve(q->backend);
	(void)pthread_mutex_lock(&q->lock);
	q->is_dispatch_posted = false;
	advance_wheel(q);
	wait_ms = ms_until_next_ticket(q);
	for (struct lane *l = q->lanes; l < q->lanes + LANES; l++) {
		if (l->rules->is_internal || (may_serve && now_ms >= q->paused_until_ms))
			fill_lane(l, now_ms);
		else if (l->sources.n > 0)
			wait_ms = MIN(wait_ms, SERVING_CHECK_MS);
		has_sources = has_sources || l->sources.n > 0;
		if (l->next_retry_ms > now_ms)
			wait_ms = MIN(wait_ms, l->next_retry_ms - now_ms);
	}
	(void)pthread_mutex_unlock(&q->lock);
	if (q->timer == NULL)
		q->timer = timer_new(loop_current(), dispatch_turns, q);
	if (has_sources)
		timer_start(q->timer, wait_ms, 0);
}

bool job_turn_confirm_owner(struct job_turn *t, struct bytes user)
{
	struct job_source *s = (struct job_source *)t;

	if (s->owner == fair_key(user))
		return true;
	s->owner = fair_key(user); /* no other thread reads it during a turn */
	t->due_ms[TURN_NORMAL] = TURN_NOW;
	return false;
}

void job_turn_detach(struct job_turn *t)
{
	struct job_source *s = (struct job_source *)t;

	(void)pthread_mutex_lock(&s->queue->lock);
	(void)map_take(&s->lane->sources, job_key_bytes(&s->key));
	s->is_detached = true;
	(void)pthread_mutex_unlock(&s->queue->lock);
}

/* ---- retries ---- */

bool job_turn_is_braked(const struct job_turn *t)
{
	return ((const struct job_source *)t)->lane->failures >= FAILURES_TO_BRAKE;
}

void job_turn_note_attempt(struct job_turn *t, bool is_over)
{
	struct job_source *s = (struct job_source *)t;
	struct lane *l = s->lane;

	(void)pthread_mutex_lock(&s->queue->lock);
	if (is_over && job_turn_is_braked(t) && clock_mono_ms() >= l->next_recovery_ms) {
		l->next_recovery_ms = clock_mono_ms() + RECOVERY_DISTANCE_MS;
		l->recoveries++;
	}
	l->failures = is_over ? 0 : l->failures + 1;
	s->has_attempted = true;
	(void)pthread_mutex_unlock(&s->queue->lock);
}

uint64_t job_queue_recoveries(struct job_queue *q, enum job_lane lane)
{
	return q->lanes[lane].recoveries;
}

int64_t job_retry_pause_s(int64_t age_s)
{
	int64_t pause = 1;

	while (pause < MAX_RETRY_PAUSE_S && pause * 8 <= age_s)
		pause *= 2;
	return pause;
}

int64_t job_retry_time(int64_t created)
{
	const int64_t now = clock_wall_s();

	return now + job_retry_pause_s(now - created);
}

/* ---- the queue ---- */

void job_queue_add(struct job_queue *q, const struct job_kind *kind, uint64_t id, uint64_t owner, enum turn_type type)
{
	struct job_source *s;

	(void)pthread_mutex_lock(&q->lock);
	s = find_or_add_job_source(q, (struct job_source_key){ kind, id }, owner);
	request_job_turn(s, type);
	request_job_count(s);
	if (!q->is_dispatch_posted && !q->is_stopping)
		loop_post(q->backend->shards[0].loop, dispatch_turns, q);
	q->is_dispatch_posted = true;
	(void)pthread_mutex_unlock(&q->lock);
}

uint64_t job_queue_length(struct job_queue *q, enum job_lane lane)
{
	uint64_t length;

	(void)pthread_mutex_lock(&q->lock);
	length = q->lanes[lane].sources.n;
	(void)pthread_mutex_unlock(&q->lock);
	return length;
}

void job_backlog_add(struct job_backlog *sum, uint64_t jobs, int64_t oldest)
{
	if (jobs > 0 && (sum->jobs == 0 || oldest < sum->oldest))
		sum->oldest = oldest;
	sum->jobs += jobs;
}

struct job_backlog job_queue_backlog(struct job_queue *q)
{
	struct job_backlog sum = { 0 };

	if (!backend_may_serve(q->backend))
		return sum;
	(void)pthread_mutex_lock(&q->lock);
	MAP_EACH (entry, &q->lanes[LANE_COUNT].sources) {
		const struct job_source *s = entry.value;

		job_backlog_add(&sum, s->backlog.jobs, s->backlog.oldest);
	}
	(void)pthread_mutex_unlock(&q->lock);
	return sum;
}

struct job_queue *job_queue_new(struct backend *b)
{
	struct job_queue *q = must_calloc(1, sizeof(*q));

	q->backend = b;
	(void)pthread_mutex_init(&q->lock, NULL);
	for (size_t i = 0; i < WHEEL_SLOTS; i++)
		list_init(&q->wheel[i]);
	for (size_t i = 0; i < LANES; i++) {
		q->lanes[i].rules = &lane_rules[i];
		for (size_t type = 0; type < TURN_TYPES; type++)
			fair_queue_init(&q->lanes[i].ready[type], lane_rules[i].workers - 1);
		q->lanes[i].ready[TURN_NORMAL].limits = (struct fair_limits){ .shared = lane_rules[i].workers,
			                                                      .reserve = lane_rules[i].reserve,
			                                                      .for_operator = lane_rules[i].reserve };
	}
	return q;
}

bool job_queue_pause(struct job_queue *q)
{
	bool is_idle = true;

	(void)pthread_mutex_lock(&q->lock);
	q->paused_until_ms = clock_mono_ms() + HAND_OVER_PAUSE_MS;
	for (const struct lane *l = q->lanes; l < q->lanes + LANES; l++)
		is_idle = is_idle && (l->rules->is_internal || running_in_lane(l) == 0);
	(void)pthread_mutex_unlock(&q->lock);
	return is_idle;
}

void job_queue_stop(struct job_queue *q)
{
	q->is_stopping = true;
	loop_post(q->backend->shards[0].loop, dispatch_turns, q);
}

void job_queue_free(struct job_queue **q)
{
	if (*q == NULL)
		return;
	for (struct lane *l = (*q)->lanes; l < (*q)->lanes + LANES; l++) {
		struct map_iter it = { 0 };
		struct bytes key;
		void *source;

		while (map_next(&l->sources, &it, &key, &source)) {
			withdraw_tickets(source);
			free(source);
		}
		map_fini(&l->sources);
		for (size_t type = 0; type < TURN_TYPES; type++)
			fair_queue_fini(&l->ready[type]);
	}
	(void)pthread_mutex_destroy(&(*q)->lock);
	free(*q);
	*q = NULL;
}
