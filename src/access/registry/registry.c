/* registry.c - the registry's thread. It takes all queued jobs, runs them in one LMDB transaction, and then reports
 * the changes and the results. An update that another process has to commit waits in `sent` for its answer. */
#include "registry.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "json.h"
#include "kv_cache.h"
#include "list.h"
#include "log.h"
#include "map.h"
#include "registry_disk.h"
#include "registry_index.h"
#include "registry_position.h"
#include "registry_problem.h"
#include "registry_upkeep.h"
#include "thread.h"

#define MAX_QUEUED_BYTES (64u << 20)
#define MAX_ATTEMPTS 200
/* Event loops read the copy at every login and delivery, so it is kept in memory. */
#define MAX_LOCKED_BYTES (256u << 20)
#define MAX_JOBS_PER_COMMIT 256
/* How long a position is awaited, once in each outage: for a new connection, and for the comparison after it. */
#define RECONNECTION_MS 1000
#define COMPARISON_MS 4000
/* Allows for a change that another mupdate server has committed to reach this daemon's. */
#define ETCD_WATCH_MS 1000

enum job_kind { JOB_UPDATE, JOB_COMMIT, JOB_MERGE, JOB_OFFER, JOB_ANSWER, JOB_STATE, JOB_WATCH, JOB_HORIZON };

struct job {
	struct list in_list;
	enum job_kind kind;
	uint64_t number;    /* the id of an answer, or a state */
	struct buffer text; /* a request, or a batch */
	struct registry_horizon horizon;
	size_t queued_bytes;
	registry_update_fn *decide;
	registry_watch_fn *watch;
	const char *watched_kind;
	registry_done_fn *done;
	void *arg;
	unsigned attempts;
	bool has_failed, is_to_send;
	struct fault why;
};

/* One transaction. */
struct turn {
	struct registry_view view;
	struct buffer changed;
};

static struct {
	struct kv *kv;
	bool is_temporary, is_shared;
	pthread_t thread;
	atomic_bool is_complete, was_current, is_stopping;
	_Atomic(enum registry_state) state;
	atomic_uint_fast64_t outdated_since_ms; /* the last connection, or the end of REGISTRY_CURRENT */
	_Atomic(const struct registry_link *) link;
	atomic_uint_fast64_t highest;     /* the highest version in the copy; 0 while a commit may be raising it */
	atomic_uint_fast64_t fetched;     /* the highest version from a stand-in */
	atomic_uint_fast64_t reached;     /* the copy and its watchers have all changes up to this version */
	atomic_uint_fast64_t beyond;      /* the last position that the directory has turned out not to have */
	atomic_uint_fast64_t answered_ms; /* when the last command that it has answered was sent */
	atomic_uint_fast64_t missed_ms;   /* when a position was first missed while the copy was not current; or 0 */

	/* The thread's own. */
	struct map sent;      /* struct job by id */
	struct list watchers; /* jobs of JOB_WATCH */
	uint64_t last_id;
	struct fault unlogged_problem;
	struct registry_upkeep upkeep;

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;
	struct list queue;
	size_t queued_bytes;
	bool is_running;
} registry = { .lock = PTHREAD_MUTEX_INITIALIZER, .wake = PTHREAD_COND_INITIALIZER };

static void describe_copy(struct registry_view *v)
{
	registry_describe_age(v);
	v->is_complete = registry.kv == NULL || atomic_load(&registry.is_complete);
}

struct registry_txn *registry_read(void)
{
	struct registry_view *v = must_calloc(1, sizeof(*v));

	describe_copy(v);
	v->kv = registry_disk_acquire(registry.kv);
	return registry_txn_new(&registry_snapshot_source, v);
}

bool registry_suits(enum registry_use use)
{
	struct registry_view v = { 0 };

	describe_copy(&v);
	return registry_snapshot_source.suits(&v, use);
}

bool registry_is_complete(void)
{
	return registry.kv == NULL || atomic_load(&registry.is_complete) || registry_available_stand_in() != NULL;
}

bool registry_is_current(void)
{
	return registry.kv == NULL || atomic_load(&registry.state) == REGISTRY_CURRENT;
}

bool registry_can_update(void)
{
	return registry_is_current();
}

bool registry_is_stopping(void)
{
	return atomic_load(&registry.is_stopping);
}

bool registry_is_stuck(void)
{
	return registry_has_problem() && (atomic_load(&registry.is_complete) || !registry.is_temporary) &&
	       !registry_is_current();
}

bool registry_is_loading(void)
{
	return !atomic_load(&registry.was_current) && atomic_load(&registry.state) == REGISTRY_LOADING;
}

void registry_set_link(const struct registry_link *link)
{
	atomic_store(&registry.link, link);
}

/* Positions. */

static uint64_t read_highest_version(void)
{
	struct kv *kv = registry_disk_acquire(registry.kv);
	struct kv_txn *t = kv != NULL ? kv_read(kv, NULL) : NULL;
	const uint64_t highest = t != NULL ? registry_store_highest(t) : 0;

	kv_end(&t);
	registry_disk_release(kv);
	return highest;
}

uint64_t registry_position(void)
{
	const uint64_t known = atomic_load(&registry.highest), fetched = atomic_load(&registry.fetched);
	const uint64_t highest = known != 0 ? known : read_highest_version();

	return highest > fetched ? highest : fetched;
}

/* Only one thread fetches. */
void registry_position_fetched(uint64_t version)
{
	if (version > atomic_load(&registry.fetched))
		atomic_store(&registry.fetched, version);
}

void registry_position_answered(uint64_t sent_ms)
{
	atomic_store(&registry.answered_ms, sent_ms);
}

/* A frontend can have records that a restored directory lacks, until it has compared its copy. */
static bool is_beyond_directory(uint64_t position, uint64_t since_ms)
{
	if (atomic_load(&registry.answered_ms) > since_ms + ETCD_WATCH_MS &&
	    atomic_load(&registry_age()->unstored) == 0)
		atomic_store(&registry.beyond, position);
	return atomic_load(&registry.beyond) == position;
}

bool registry_is_approaching(uint64_t position, uint64_t since_ms)
{
	const enum registry_state state = atomic_load(&registry.state);
	uint_fast64_t missed_ms = 0;

	if (registry.kv == NULL || position <= atomic_load(&registry.reached) || registry_is_stuck())
		return false;
	if (state == REGISTRY_CURRENT)
		return !is_beyond_directory(position, since_ms);
	if (atomic_compare_exchange_strong(&registry.missed_ms, &missed_ms, clock_mono_ms()))
		return true;
	return clock_mono_ms() - missed_ms < (state == REGISTRY_LOADING ? COMPARISON_MS : RECONNECTION_MS);
}

uint64_t registry_reached_position(void)
{
	return atomic_load(&registry.reached);
}

/* After the watchers. While the copies are compared, records arrive in any order. */
static void advance_position(void)
{
	if (atomic_load(&registry.state) != REGISTRY_CURRENT)
		return;
	atomic_store(&registry.reached, atomic_load(&registry.highest));
	atomic_store(&registry.missed_ms, 0);
}

/* Submitting jobs. */

static void fail(struct job *j, enum fault_kind kind, const char *text)
{
	j->has_failed = !fault_set(&j->why, kind, "%s", text);
}

static void finish(struct job *j)
{
	if (j->done != NULL)
		j->done(j->arg, j->has_failed ? &j->why : NULL);
	buffer_fini(&j->text);
	free(j);
}

static struct job *new_job(enum job_kind kind, struct bytes text, registry_done_fn *done, void *arg)
{
	struct job *j = must_calloc(1, sizeof(*j));

	j->kind = kind;
	j->done = done;
	j->arg = arg;
	buffer_add(&j->text, text);
	return j;
}

static void submit(struct job *j)
{
	bool is_running;

	(void)pthread_mutex_lock(&registry.lock);
	is_running = registry.is_running;
	if (is_running) {
		if (j->text.n > 0 && registry.queued_bytes > MAX_QUEUED_BYTES) {
			fail(j, FAULT_TRANSIENT, "the registry's disk does not keep up with the changes");
			buffer_fini(&j->text);
		}
		j->queued_bytes = j->text.n;
		registry.queued_bytes += j->queued_bytes;
		list_push(&registry.queue, &j->in_list);
		(void)pthread_cond_signal(&registry.wake);
	}
	(void)pthread_mutex_unlock(&registry.lock);
	if (!is_running) {
		fail(j, FAULT_TRANSIENT, "the daemon is stopping");
		finish(j);
	}
}

void registry_update(registry_update_fn *fn, registry_done_fn *done, void *arg)
{
	struct job *j = new_job(JOB_UPDATE, BYTES_NONE, done, arg);

	j->decide = fn;
	submit(j);
}

void registry_commit(struct bytes request, registry_done_fn *done, void *arg)
{
	submit(new_job(JOB_COMMIT, request, done, arg));
}

void registry_merge(struct bytes batch, registry_done_fn *done, void *arg)
{
	submit(new_job(JOB_MERGE, batch, done, arg));
}

void registry_offer(struct bytes batch, registry_done_fn *done, void *arg)
{
	submit(new_job(JOB_OFFER, batch, done, arg));
}

void registry_raise_horizon(struct registry_horizon h, registry_done_fn *done, void *arg)
{
	struct job *j = new_job(JOB_HORIZON, BYTES_NONE, done, arg);

	j->horizon = h;
	submit(j);
}

void registry_answer(uint64_t id, const struct fault *why)
{
	struct job *j = new_job(JOB_ANSWER, BYTES_NONE, NULL, NULL);

	j->number = id;
	j->has_failed = why != NULL;
	if (why != NULL)
		j->why = *why;
	submit(j);
}

void registry_set_state(enum registry_state state)
{
	struct job *j = new_job(JOB_STATE, BYTES_NONE, NULL, NULL);

	if (state == REGISTRY_LOADING || registry_is_current())
		atomic_store(&registry.outdated_since_ms, clock_mono_ms());
	/* The copy must not count as current while the thread is busy or stalled. */
	if (state != REGISTRY_CURRENT)
		atomic_store(&registry.state, state);
	j->number = state;
	submit(j);
}

void registry_watch(const char *kind, registry_watch_fn *fn, void *arg)
{
	struct job *j = new_job(JOB_WATCH, BYTES_NONE, NULL, arg);

	j->watch = fn;
	j->watched_kind = kind;
	submit(j);
}

/* Within the transaction. */

static void run_update(struct turn *turn, struct job *j)
{
	const struct registry_link *link = atomic_load(&registry.link);
	struct buffer batch = { 0 };

	if (atomic_load(&registry.state) != REGISTRY_CURRENT || link == NULL) {
		fail(j, FAULT_TRANSIENT, "the registry is not synchronized with the cluster; see `roost status`");
		return;
	}
	if (j->kind == JOB_UPDATE) {
		struct registry_txn *t = registry_txn_new(&registry_store_source, &turn->view);

		buffer_clear(&j->text);
		j->has_failed = !registry_txn_decide(t, j->decide, j->arg, &j->text, &j->why);
		registry_end(&t);
	}
	if (j->has_failed || j->text.n == 0)
		return;
	if (link->commit != NULL)
		j->is_to_send = true;
	else if (registry.is_temporary)
		fail(j, FAULT_OPERATOR, "the mupdate server cannot store its registry; see `roost status`");
	else if (registry_store_stamp(turn->view.txn, buffer_bytes(&j->text), &batch))
		registry_store_merge(turn->view.txn, buffer_bytes(&batch), true, &turn->changed);
	else
		fail(j, FAULT_TAKEN, "a record has changed meanwhile");
	buffer_fini(&batch);
}

/* The job's text becomes the records that were new. */
static void run_offer(struct turn *turn, struct job *j)
{
	struct buffer adopted = { 0 };

	j->has_failed = !registry_batch_check(buffer_bytes(&j->text), false, &j->why);
	if (!j->has_failed)
		registry_store_merge(turn->view.txn, buffer_bytes(&j->text), true, &adopted);
	buffer_add(&turn->changed, buffer_bytes(&adopted));
	buffer_fini(&j->text);
	j->text = adopted;
}

/* A merge that has refuted a record becomes an offer, because the sender needs the tombstone. */
static void run_merge(struct turn *turn, struct job *j)
{
	const size_t start = turn->changed.n;

	/* During a takeover, the other process may have stored a record that is news to this one's watchers. */
	if (!registry_store_merge(turn->view.txn, buffer_bytes(&j->text), !registry.is_shared, &turn->changed))
		return;
	j->kind = JOB_OFFER;
	buffer_clear(&j->text);
	buffer_add(&j->text, bytes_from(buffer_bytes(&turn->changed), start));
}

static void run_job(struct turn *turn, struct job *j)
{
	if (j->has_failed)
		return;
	if (j->kind == JOB_UPDATE || j->kind == JOB_COMMIT) {
		run_update(turn, j);
	} else if (j->kind == JOB_OFFER) {
		run_offer(turn, j);
	} else if (j->kind == JOB_MERGE) {
		run_merge(turn, j);
	} else if (j->kind == JOB_HORIZON) {
		registry_store_raise_horizon(turn->view.txn, j->horizon);
	} else if (j->kind == JOB_STATE && j->number == REGISTRY_CURRENT && !atomic_load(&registry.is_complete)) {
		registry_store_set_complete(turn->view.txn);
	}
}

/* After the transaction. */

static void notify_watchers(struct bytes changed)
{
	struct registry_line line;

	while (registry_batch_next(&changed, &line)) {
		LIST_EACH(m, &registry.watchers)
		{
			const struct job *w = LIST_OBJECT(m, struct job, in_list);
			const struct bytes kind = bytes_of(w->watched_kind);

			if (bytes_starts(line.key, kind) && line.key.n > kind.n)
				w->watch(w->arg, bytes_from(line.key, kind.n));
		}
	}
}

static void enter_state(enum registry_state state)
{
	if (registry.unlogged_problem.kind != FAULT_NONE)
		log_event(LOG_ERROR, "registry.copy.failed", LOG_FAULT(&registry.unlogged_problem));
	registry.unlogged_problem.kind = FAULT_NONE;
	if (state == REGISTRY_CURRENT) {
		atomic_store(&registry.is_complete, true);
		atomic_store(&registry.was_current, true);
	}
	if (atomic_exchange(&registry.state, state) == state || state != REGISTRY_CURRENT)
		return;
	LIST_EACH(m, &registry.watchers)
	{
		const struct job *w = LIST_OBJECT(m, struct job, in_list);

		w->watch(w->arg, BYTES_NONE);
	}
}

static void take_answer(const struct job *answer)
{
	struct job *j = map_take_u64(&registry.sent, answer->number);

	if (j == NULL)
		return;
	j->is_to_send = false;
	if (answer->has_failed && answer->why.kind == FAULT_TAKEN && j->kind == JOB_UPDATE) {
		if (++j->attempts < MAX_ATTEMPTS) {
			submit(j);
			return;
		}
		fail(j, FAULT_TRANSIENT, "other changes of the same records keep interfering");
	} else {
		j->has_failed = answer->has_failed;
		j->why = answer->why;
	}
	finish(j);
}

static void conclude(struct job *j)
{
	const struct registry_link *link = atomic_load(&registry.link);

	if (j->kind == JOB_WATCH) {
		list_push(&registry.watchers, &j->in_list);
		if (atomic_load(&registry.state) == REGISTRY_CURRENT)
			j->watch(j->arg, BYTES_NONE);
		return;
	}
	if (j->is_to_send && !j->has_failed) {
		(void)map_put_u64(&registry.sent, ++registry.last_id, j);
		link->commit(registry.last_id, buffer_bytes(&j->text));
		return;
	}
	if (j->kind == JOB_ANSWER)
		take_answer(j);
	else if (j->kind == JOB_STATE)
		enter_state((enum registry_state)j->number);
	else if (j->kind == JOB_OFFER && !j->has_failed && j->text.n > 0 && link != NULL && link->offer != NULL)
		link->offer(buffer_bytes(&j->text));
	finish(j);
}

static void run_turn(struct list *jobs)
{
	const struct registry_link *link;
	struct turn turn = { .view.kv = registry.kv };
	struct fault why;
	struct list *m;
	bool ok = (turn.view.txn = registry_disk_begin(&why)) != NULL;

	for (m = jobs->next; ok && m != jobs; m = m->next)
		run_job(&turn, LIST_OBJECT(m, struct job, in_list));
	if (turn.changed.n > 0)
		atomic_store(&registry.highest, 0);
	ok = ok && registry_disk_commit(&turn.view.txn, buffer_bytes(&turn.changed), &why);
	atomic_store(&registry.highest, read_highest_version());
	if (!ok || (turn.changed.n > 0 && !registry.is_temporary))
		registry_set_problem(ok ? NULL : &why);
	link = atomic_load(&registry.link);
	if (ok && turn.changed.n > 0 && link != NULL && link->changed != NULL)
		link->changed(buffer_bytes(&turn.changed));
	if (ok)
		notify_watchers(buffer_bytes(&turn.changed));
	buffer_fini(&turn.changed);
	while ((m = list_shift(jobs)) != NULL) {
		struct job *j = LIST_OBJECT(m, struct job, in_list);

		if (!ok && j->kind != JOB_ANSWER) {
			j->has_failed = true;
			j->why = why;
		}
		conclude(j);
	}
	advance_position();
}

/* Other copies write again in their next comparison, but the mupdate server's may get no further change. */
static bool needs_trial_write(void)
{
	return registry_has_problem() && !registry.is_temporary && registry_is_current();
}

/* The lock is held. False: it is time for upkeep or a trial write. */
static bool await_job(void)
{
	const uint64_t now_ms = clock_mono_ms();
	const uint64_t upkeep_ms = registry_disk_due_ms() != 0 ? registry_disk_due_ms() : registry.upkeep.due_ms;
	const uint64_t due_ms = upkeep_ms != 0 ? upkeep_ms : now_ms + REGISTRY_WRITE_RETRY_MS;
	struct timespec deadline;

	if (upkeep_ms == 0 && !needs_trial_write())
		return pthread_cond_wait(&registry.wake, &registry.lock) == 0;
	deadline = clock_deadline(due_ms > now_ms ? due_ms - now_ms : 0);
	return pthread_cond_clockwait(&registry.wake, &registry.lock, CLOCK_MONOTONIC, &deadline) == 0;
}

/* Move the next jobs, if there are any, to JOBS. A change of the state ends them, because later updates depend on it.
 * So do new watchers, which must see all later changes. False: stop. */
static bool take_jobs(struct list *jobs)
{
	bool is_running;

	(void)pthread_mutex_lock(&registry.lock);
	while (registry.is_running && list_is_empty(&registry.queue) && await_job())
		continue;
	is_running = registry.is_running;
	for (size_t i = 0; is_running && i < MAX_JOBS_PER_COMMIT && !list_is_empty(&registry.queue); i++) {
		struct job *j = LIST_OBJECT(list_shift(&registry.queue), struct job, in_list);

		registry.queued_bytes -= j->queued_bytes;
		list_push(jobs, &j->in_list);
		if (j->kind == JOB_STATE || (j->kind == JOB_WATCH && !list_is_empty(&registry.queue) &&
		                             LIST_OBJECT(registry.queue.next, struct job, in_list)->kind != JOB_WATCH))
			break;
	}
	(void)pthread_mutex_unlock(&registry.lock);
	return is_running;
}

static void abandon(struct job *j)
{
	fail(j, FAULT_TRANSIENT, "the daemon is stopping");
	finish(j);
}

static void maintain_file(void)
{
	/* While the copies are compared, the records of a purge may arrive in any order. */
	registry_upkeep_run(&registry.upkeep, registry.link, !registry.is_temporary && registry_is_current());
	kv_lock_file(registry.kv, MAX_LOCKED_BYTES);
}

static void maintain_idle_file(void)
{
	if (needs_trial_write() && registry_store_try_write(registry.kv))
		registry_set_problem(NULL);
	maintain_file();
}

static void *run(void *unused)
{
	struct list jobs, *m;

	(void)unused;
	list_init(&jobs);
	kv_lock_file(registry.kv, MAX_LOCKED_BYTES);
	while (take_jobs(&jobs)) {
		const bool is_idle = list_is_empty(&jobs);

		if (!is_idle)
			run_turn(&jobs);
		registry_disk_maintain(is_idle ? maintain_idle_file : maintain_file);
	}
	while ((m = list_shift(&registry.queue)) != NULL || (m = list_shift(&registry.watchers)) != NULL)
		abandon(LIST_OBJECT(m, struct job, in_list));
	MAP_EACH (entry, &registry.sent)
		abandon(entry.value);
	map_fini(&registry.sent);
	return NULL;
}

/* Life. */

bool registry_open(const char *directory, size_t map_size, bool is_shared, struct fault *why)
{
	struct fault failure;
	struct kv_txn *t;

	registry.kv = directory != NULL ? registry_store_open(directory, map_size, &failure) : NULL;
	registry.is_temporary = registry.kv == NULL;
	registry.is_shared = is_shared;
	/* It is logged later, because a daemon that cannot start for the same reason should report that only once. */
	registry.unlogged_problem = registry.is_temporary && directory != NULL ? failure : (struct fault){ 0 };
	registry_note_problem(registry.unlogged_problem.kind != FAULT_NONE ? &failure : NULL);
	if (registry.is_temporary && (registry.kv = registry_store_open_temporary(map_size, why)) == NULL)
		return fault_context(why, "the registry");
	t = kv_read(registry.kv, NULL);
	atomic_store(&registry.is_complete, t != NULL && registry_store_is_complete(t));
	kv_end(&t);
	atomic_store(&registry.highest, read_highest_version());
	atomic_store(&registry.reached, atomic_load(&registry.is_complete) ? atomic_load(&registry.highest) : 0);
	atomic_store(&registry.state, REGISTRY_DETACHED);
	atomic_store(&registry.outdated_since_ms, clock_mono_ms());
	list_init(&registry.queue);
	list_init(&registry.watchers);
	registry.upkeep = (struct registry_upkeep){ .kv = registry.kv, .is_stopping = &registry.is_stopping };
	registry.queued_bytes = 0;
	registry.is_running = true;
	atomic_store(&registry.is_stopping, false);
	if (!registry_disk_open(registry.kv, map_size, why) ||
	    !thread_start(&registry.thread, "registry", run, NULL, why))
		registry.is_running = false;
	return registry.is_running;
}

bool registry_open_reader(const char *directory, struct fault *why)
{
	struct kv_txn *t;

	registry.kv = registry_store_open_reader(directory, why);
	if (registry.kv == NULL)
		return false;
	t = kv_read(registry.kv, NULL);
	atomic_store(&registry.is_complete, t != NULL && registry_store_is_complete(t));
	atomic_store(&registry.state, REGISTRY_CURRENT);
	kv_end(&t);
	return registry_is_complete() || fault_set(why, FAULT_TRANSIENT, "the accounts have not been loaded yet");
}

void registry_stop(void)
{
	bool was_running;

	atomic_store(&registry.is_stopping, true);
	(void)pthread_mutex_lock(&registry.lock);
	was_running = registry.is_running;
	registry.is_running = false;
	(void)pthread_cond_signal(&registry.wake);
	(void)pthread_mutex_unlock(&registry.lock);
	if (was_running)
		(void)pthread_join(registry.thread, NULL);
}

void registry_close(void)
{
	registry_stop();
	registry_disk_close();
	kv_close(&registry.kv);
	atomic_store(&registry.link, NULL);
}

void registry_json(struct buffer *to)
{
	struct kv_txn *t = registry.kv != NULL ? kv_read(registry.kv, NULL) : NULL;
	const bool is_behind = registry_is_behind(), is_current = registry_is_current();
	const uint64_t since_ms = atomic_load(&registry.outdated_since_ms), now_ms = clock_mono_ms();
	const uint64_t lag_ms = copy_age_lag_ms(registry_age(), now_ms), stalled_ms = registry_disk_stalled_ms();

	json_key(to, "registry");
	buffer_add_u8(to, '{');
	json_key_bool(to, "current", is_current && !is_behind);
	if (!is_current || is_behind)
		json_key_u64(to, "outdated_s", (is_current ? lag_ms : now_ms - since_ms) / 1000);
	json_key_bool(to, "behind", is_behind);
	json_key_bool(to, "temporary", registry.is_temporary);
	json_key_bool(to, "in_memory", stalled_ms > 0);
	if (stalled_ms > 0 || lag_ms >= COPY_MAX_LAG_MS)
		json_key_u64(to, "stalled_s", (stalled_ms > 0 ? stalled_ms : lag_ms) / 1000);
	json_key_bool(to, "indexed", t != NULL && registry_index_is_complete(t));
	json_key_u64(to, "records", t != NULL ? registry_store_count(t) : 0);
	json_key_u64(to, "horizon", t != NULL ? registry_store_horizon(t).version : 0);
	if (t != NULL)
		json_key_u64(to, "erased",
		             registry.is_temporary ? registry_store_wanted_erasure(t) : registry_store_last_erasure(t));
	kv_end(&t);
	registry_problem_json(to);
	buffer_add_u8(to, '}');
}
