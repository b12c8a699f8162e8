/* catch_up.c - surveys the partitions after every event and every step, and takes the step that is due: journal the
 * marks, offer the journaled registry, apply a change, or quarantine what the audit has found. A replica only surveys,
 * so that its holds are in place when it becomes the master. */
#include "catch_up.h"

#include <stdlib.h>

#include "alloc.h"
#include "backup_round.h"
#include "change_step.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "quarantine.h"
#include "registry.h"
#include "registry_backup.h"
#include "registry_journal.h"
#include "registry_problem.h"
#include "store.h"
#include "user_jobs.h"

#define FIRST_PAUSE_MS 250
#define CHECK_MS 1000
#define LAST_PAUSE_MS 30000
#define REGISTRY_WAIT_MS 5000 /* then a master that has not been restored serves by its own copy */
#define LATE_US 10000000      /* a change that arrives so long after it was made is late */
#define MAX_COMPARED_CHANGES 200

struct catch_up {
	struct backend *backend;
	struct loop *loop;
	struct timer *timer, *ticker;
	bool is_busy, wants_survey, is_stopping;
	uint64_t pause_ms;

	/* Since this member began or ceased to serve. */
	struct catch_up_term {
		bool serves, is_surveyed, has_offered, is_audited;
		bool is_offer_deferred; /* until the registry can be written again */
		uint64_t since_ms;
		struct change_position position;
	} term;
	bool was_current;     /* the registry, at any time in this process */
	bool has_waited;      /* for the registry, in vain; once is enough */
	bool wants_compare;   /* the directory has not been sent everything */
	uint64_t backlog_end; /* the last change when the holds were found */
	struct change_survey survey;
	struct change_step step;
	struct intent_batch batch;

	/* For other threads. */
	atomic_uint flips; /* of the role: the term above is out of date unless SEEN_FLIPS is equal */
	unsigned seen_flips;
	atomic_bool serves, wants_holds, is_survey_posted, is_idle, is_recovered, may_report, was_report_refused;
	atomic_bool has_met_directory;
	atomic_uint_fast64_t cursor, stuck_since_ms, news_ms;
	_Atomic lsn_t followed[PARTITIONS_MAX]; /* a restore after which another member has been the master */
};

static void survey(struct catch_up *c);

static void survey_later(void *catch_up)
{
	survey(catch_up);
}

static bool is_outdated(const struct catch_up *c)
{
	return c->is_stopping || c->seen_flips != atomic_load(&c->flips);
}

static void compare_list(struct catch_up *c)
{
	if (!atomic_load(&c->may_report) || !(atomic_exchange(&c->was_report_refused, false) || c->wants_compare))
		return;
	c->wants_compare = false;
	backend_compare_list(c->backend);
}

/* Nothing can be done before the next event, or before MS have passed, unless that is 0. */
static void rest(struct catch_up *c, uint64_t ms)
{
	c->is_busy = false;
	if (!c->is_stopping && ms > 0)
		timer_start(c->timer, ms, 0);
	if (c->wants_survey)
		survey(c);
	else
		compare_list(c);
}

/* Whether the last step has failed. It is tried again after its pause. */
static bool is_pausing(const struct catch_up *c)
{
	return c->pause_ms > FIRST_PAUSE_MS;
}

static void note_stuck(struct catch_up *c)
{
	if (atomic_load(&c->stuck_since_ms) == 0)
		atomic_store(&c->stuck_since_ms, clock_mono_ms());
}

static void step_ended(struct catch_up *c, bool is_ok)
{
	if (is_ok) {
		c->pause_ms = FIRST_PAUSE_MS;
		c->wants_survey = true;
		atomic_store(&c->stuck_since_ms, 0);
		rest(c, 0);
		return;
	}
	note_stuck(c);
	c->pause_ms = c->pause_ms * 2 < LAST_PAUSE_MS ? c->pause_ms * 2 : LAST_PAUSE_MS;
	c->wants_survey = is_outdated(c);
	rest(c, c->pause_ms);
}

/* ---- the steps ---- */

static void marks_recorded(void *arg)
{
	struct catch_up *c = arg;
	const bool is_ok = c->batch.result == STORE_OK;

	if (is_ok) {
		c->term.position = c->survey.position;
		c->term.position.unrecorded = 0;
	}
	intent_batch_fini(&c->batch);
	step_ended(c, is_ok);
}

/* The survey's position becomes the term's once it is journaled. */
static void record_marks(struct catch_up *c)
{
	change_position_record(&c->survey.position, c->backend, &c->batch);
	intent_batch_submit(&c->batch, c->backend, marks_recorded, c);
}

static void registry_offered(void *arg, bool is_ok)
{
	struct catch_up *c = arg;

	c->term.has_offered = is_ok;
	c->term.is_offer_deferred = !is_ok && c->survey.follows_jobs;
	atomic_store(&c->wants_holds, true);
	step_ended(c, is_ok || c->term.is_offer_deferred);
}

static void change_ended(void *arg, enum change_step_result result)
{
	struct catch_up *c = arg;
	struct partition_mark *marks = c->survey.position.marks;

	c->wants_compare = c->wants_compare || c->step.is_unreported;
	if (result == CHANGE_STEP_WAITS && !is_outdated(c)) {
		if (c->survey.last > c->survey.next.number)
			note_stuck(c);
		rest(c, FIRST_PAUSE_MS);
	} else if (result != CHANGE_STEP_DONE || is_outdated(c)) {
		step_ended(c, false);
	} else {
		for (size_t i = 0; i < c->backend->stores->count; i++)
			marks[i].applied = marks[i].applied > c->survey.next.number ? marks[i].applied
			                                                            : c->survey.next.number;
		record_marks(c);
	}
}

static void gap_closed(void *arg, enum change_step_result result)
{
	struct catch_up *c = arg;

	c->wants_compare = true;
	if (result == CHANGE_STEP_DONE)
		c->term.position.cleared = c->survey.forgotten;
	atomic_store(&c->wants_holds, true);
	step_ended(c, result == CHANGE_STEP_DONE);
}

static void audit_ended(void *arg, enum change_step_result result)
{
	struct catch_up *c = arg;

	c->wants_compare = c->wants_compare || c->step.is_unreported;
	c->term.is_audited = result == CHANGE_STEP_DONE;
	if (result == CHANGE_STEP_WAITS)
		rest(c, 0);
	else
		step_ended(c, c->term.is_audited);
}

static void end_recovery(struct catch_up *c)
{
	for (size_t i = 0; i < c->backend->stores->count; i++)
		c->survey.position.marks[i].is_recovering = false;
	atomic_store(&c->wants_holds, true);
	record_marks(c);
}

static void become_idle(struct catch_up *c)
{
	c->pause_ms = FIRST_PAUSE_MS;
	atomic_store(&c->stuck_since_ms, 0);
	atomic_store(&c->is_idle, true);
	registry_journal_resume();
	user_jobs_serve(c->backend->user_jobs);
	rest(c, 0);
}

static void take_step(struct catch_up *c)
{
	struct change_survey *s = &c->survey;

	if (atomic_load(&c->was_report_refused))
		compare_list(c);
	c->step.position = &s->position;
	c->step.backlog_end = c->backlog_end;
	c->step.news_ms = atomic_load(&c->news_ms);
	if (s->position.unrecorded >= MAX_UNRECORDED_CHANGES)
		record_marks(c);
	else if (!c->term.has_offered && !(c->term.is_offer_deferred && s->follows_jobs))
		registry_backup_offer(c->backend, s->is_recovering, registry_offered, c);
	else if (s->has_gap)
		change_step_close_gap(&c->step, s->forgotten, gap_closed, c);
	else if (s->has_next)
		change_step_apply(&c->step, &s->next, change_ended, c);
	else if (!c->term.has_offered || s->lacks_registry)
		rest(c, 0); /* the audit and the journal need all accounts */
	else if (!c->term.is_audited && s->are_kept)
		change_step_audit(&c->step, audit_ended, c);
	else if (s->is_recovering)
		end_recovery(c);
	else
		become_idle(c);
}

/* ---- surveys ---- */

/* A server that has been down or restored does not know which names have changed until the registry is current. */
static bool must_wait_for_registry(struct catch_up *c, const struct change_survey *s)
{
	/* A master that serves without having met the directory has waited for it already. */
	const uint64_t wait_ms = atomic_load(&c->has_met_directory) ? REGISTRY_WAIT_MS : 0;

	if (s->is_recovering)
		return !c->term.has_offered;
	c->has_waited = c->has_waited || (c->term.serves && clock_mono_ms() >= c->term.since_ms + wait_ms);
	return s->are_kept && !c->was_current && !c->has_waited;
}

/* A recovering server keeps its holds until the audit, which may find copies under their new names. */
static void publish_survey(struct catch_up *c, struct change_survey *s)
{
	struct holds *holds = c->backend->holds;
	const bool had_holds = !holds_are_empty(holds);

	c->was_current = c->was_current || (s->is_current && s->finds_holds);
	if (s->finds_holds) {
		holds_replace(holds, &s->holds);
		c->backlog_end = s->last;
	}
	if (!s->is_recovering)
		holds_release(holds, s->cursor);
	if (had_holds && c->term.serves && (s->finds_holds || s->cursor > atomic_load(&c->cursor)))
		c->wants_compare = true;
	/* New data before the gap is passed would look old to the next master. */
	holds_set_everything(holds, must_wait_for_registry(c, s) || s->cursor < s->forgotten);
	atomic_store(&c->is_recovered, c->term.serves && !s->is_recovering && !holds_everything(holds));
	atomic_store(&c->may_report, c->term.has_offered && s->is_current && s->cursor >= s->forgotten);
	atomic_store(&c->is_idle, atomic_load(&c->is_idle) && !s->has_next && !s->has_gap && !s->is_recovering);
	if (c->term.serves && atomic_exchange(&c->cursor, s->cursor) != s->cursor)
		user_jobs_serve(c->backend->user_jobs);
}

static void surveyed(void *arg)
{
	struct catch_up *c = arg;
	struct change_survey *s = &c->survey;

	if (is_outdated(c) || !s->is_ok) {
		atomic_store(&c->wants_holds, true);
		step_ended(c, false);
		return;
	}
	if (s->follows_jobs && !s->has_next)
		s->has_next = user_jobs_next_change(c->backend->user_jobs, s->cursor, &s->arena, &s->next);
	c->term.position = s->position;
	c->term.is_surveyed = c->term.serves;
	publish_survey(c, s);
	if (c->term.serves && s->is_current)
		take_step(c);
	else
		rest(c, c->term.serves && holds_everything(c->backend->holds) ? FIRST_PAUSE_MS : 0);
}

static void begin_term(struct catch_up *c, unsigned flips)
{
	c->seen_flips = flips;
	c->term = (struct catch_up_term){ .serves = atomic_load(&c->serves), .since_ms = clock_mono_ms() };
	c->pause_ms = FIRST_PAUSE_MS;
	atomic_store(&c->stuck_since_ms, 0);
	atomic_store(&c->cursor, 0);
	atomic_store(&c->is_idle, false);
	atomic_store(&c->may_report, false);
}

static void prepare_survey(struct catch_up *c)
{
	const uint64_t tenure = backend_tenure(c->backend);
	const unsigned flips = atomic_load(&c->flips);
	struct change job;

	c->step.tenure = tenure;
	if (flips != c->seen_flips)
		begin_term(c, flips);
	if (atomic_load(&c->wants_holds)) /* until the survey has found them */
		atomic_store(&c->may_report, false);
	change_survey_fini(&c->survey);
	c->survey = (struct change_survey){ .backend = c->backend,
		                            .is_fresh = !c->term.is_surveyed,
		                            .finds_holds = atomic_exchange(&c->wants_holds, false) ||
		                                           !c->term.is_surveyed,
		                            .position = c->term.position };
	if (user_jobs_next_change(c->backend->user_jobs, catch_up_cursor(c), &c->survey.arena, &job))
		c->survey.first_job = job.number;
	for (size_t i = 0; i < c->backend->stores->count; i++)
		c->survey.followed[i] = atomic_load(&c->followed[i]);
}

static void run_survey(void *catch_up)
{
	change_survey_run(&((struct catch_up *)catch_up)->survey);
}

static void survey(struct catch_up *c)
{
	c->wants_survey = c->is_busy;
	if (c->is_busy || c->is_stopping)
		return;
	timer_stop(c->timer);
	c->is_busy = true;
	prepare_survey(c);
	loop_work(c->loop, run_survey, surveyed, c);
}

/* No event reports that the registry has become stuck, but it has a problem first. */
static void check_registry(void *arg)
{
	struct catch_up *c = arg;

	if (c->term.serves && registry_is_stuck() && !is_pausing(c))
		survey(c);
	if (c->ticker != NULL && registry_has_problem())
		timer_start(c->ticker, CHECK_MS, 0);
}

static void note_registry_problem(void *arg)
{
	struct catch_up *c = arg;

	loop_post(c->loop, check_registry, c);
}

static void start_here(void *arg)
{
	struct catch_up *c = arg;

	c->timer = timer_new(c->loop, survey_later, c);
	c->ticker = timer_new(c->loop, check_registry, c);
	timer_start(c->ticker, CHECK_MS, 0);
	registry_watch_problem(note_registry_problem, c);
}

static void survey_posted(void *arg)
{
	struct catch_up *c = arg;

	atomic_store(&c->is_survey_posted, false);
	survey(c);
}

static void post_survey(struct catch_up *c)
{
	if (!atomic_exchange(&c->is_survey_posted, true))
		loop_post(c->loop, survey_posted, c);
}

/* ---- events ---- */

/* Watchers also see the removal of a forgotten change. */
static bool is_logged_change(struct bytes name)
{
	struct registry_txn *t = registry_read();
	const bool is_logged = registry_peek(t, CHANGE_RECORDS, name) != NULL;

	registry_end(&t);
	return is_logged;
}

/* On the registry's thread. Changes that reach a serving master as they are made need no holds: until their jobs are
 * done, the directory lets nobody else have the names. */
static void change_arrived(void *arg, struct bytes name)
{
	struct catch_up *c = arg;
	const bool is_current = registry_is_current();
	uint64_t number;

	if (name.n == 0 || !is_current)
		atomic_store(&c->wants_holds, true);
	/* A master that is still recovering gets back the changes that it has applied. */
	if (atomic_load(&c->is_recovered) && bytes_to_u64(name, UINT64_MAX, &number) && number <= catch_up_cursor(c) &&
	    number + LATE_US < (uint64_t)clock_wall_us() && is_logged_change(name))
		log_event(LOG_WARNING, "backend.change.skipped", LOG_U64("change", number),
		          LOG_STR("why", "it arrived after later changes had been applied"));
	atomic_store(&c->news_ms, clock_mono_ms());
	post_survey(c);
}

void catch_up_set_serving(struct catch_up *c, bool serves)
{
	atomic_store(&c->may_report, false);
	atomic_store(&c->is_idle, false);
	atomic_store(&c->is_recovered, false);
	atomic_store(&c->serves, serves);
	atomic_fetch_add(&c->flips, 1);
	post_survey(c);
}

void catch_up_note_commit(struct catch_up *c, size_t partition, const struct store_changes *changes)
{
	const struct backend *b = c->backend;
	const struct store *store = b->stores->stores[partition];
	const lsn_t restored = store_restored_lsn(store);
	struct store_term term;

	if (atomic_load(&c->serves))
		return;
	if (restored != atomic_load(&c->followed[partition]) &&
	    (changes == NULL || (store_applied_lsn(store) > restored && store_term(store, &term) &&
	                         !bytes_equal_str(term.master, b->member)))) {
		atomic_store(&c->followed[partition], restored);
		changes = NULL;
	}
	if (changes == NULL || (changes->n > 0 && changes->of[changes->n - 1].mailbox >= STORE_CHANGE_OF_SERVER &&
	                        (!holds_are_empty(b->holds) || holds_everything(b->holds))))
		post_survey(c);
}

lsn_t catch_up_followed_restore(const struct catch_up *c, size_t partition)
{
	return atomic_load(&c->followed[partition]);
}

void catch_up_note_directory(struct catch_up *c)
{
	atomic_store(&c->has_met_directory, true);
}

void catch_up_note_jobs(struct catch_up *c)
{
	if (c->term.serves && !atomic_load(&c->is_idle) && !is_pausing(c))
		survey(c);
}

bool catch_up_may_report(struct catch_up *c)
{
	bool may;

	atomic_store(&c->was_report_refused, true);
	may = atomic_load(&c->may_report) && (registry_is_current() || registry_is_stuck()) &&
	      !atomic_load(&c->wants_holds);
	if (may)
		atomic_store(&c->was_report_refused, false);
	return may;
}

/* ---- questions ---- */

bool catch_up_knows_changes(const struct catch_up *c)
{
	return c->survey.is_ok && (!c->survey.are_kept || registry_is_complete());
}

uint64_t catch_up_cursor(const struct catch_up *c)
{
	return atomic_load(&c->serves) ? atomic_load(&c->cursor) : 0;
}

bool catch_up_is_idle(const struct catch_up *c)
{
	return atomic_load(&c->is_idle);
}

/* Whether no rename or deletion follows NUMBER, and no move of MOVER, which may be NULL. */
static bool is_quiet_after(struct registry_txn *t, uint64_t number, const struct backend *mover)
{
	struct change next = { .number = number };

	for (size_t i = 0; i < MAX_COMPARED_CHANGES; i++) {
		if (!change_after(t, next.number, &next))
			return true;
		if (mover != NULL ? change_concerns_server(&next, mover) : next.kind != CHANGE_MOVE)
			return false;
	}
	return false;
}

bool catch_up_has_applied_all(const struct catch_up *c, struct registry_txn *t)
{
	return catch_up_is_idle(c) && is_quiet_after(t, catch_up_cursor(c), c->backend);
}

bool catch_up_has_journaled_all(const struct catch_up *c, struct registry_txn *t)
{
	return catch_up_has_applied_all(c, t) && registry_journal_is_complete();
}

bool catch_up_may_move(const struct catch_up *c, struct bytes root, uint64_t other)
{
	const uint64_t cursor = catch_up_cursor(c);
	struct registry_txn *t = registry_read();
	const bool may = atomic_load(&c->is_recovered) && !holds_mailbox(c->backend->holds, root) &&
	                 (other <= change_last(t) || registry_is_stuck()) &&
	                 is_quiet_after(t, other < cursor ? other : cursor, NULL) && !backup_round_pauses_moves(t);

	registry_end(&t);
	return may;
}

void catch_up_status_json(struct catch_up *c, struct buffer *to)
{
	const uint64_t since_ms = atomic_load(&c->stuck_since_ms);

	json_key_u64(to, "applied_change", catch_up_cursor(c));
	json_key_bool(to, "has_applied_changes", catch_up_is_idle(c));
	json_key_u64(to, "changes_stuck_s", since_ms == 0 ? 0 : (clock_mono_ms() - since_ms) / 1000);
	json_key_u64(to, "quarantined", quarantine_count(c->backend));
	registry_journal_status_json(to);
}

/* ---- life ---- */

struct catch_up *catch_up_new(struct backend *b)
{
	struct catch_up *c = must_calloc(1, sizeof(*c));

	c->backend = c->step.backend = b;
	c->loop = b->shards[0].loop;
	c->pause_ms = FIRST_PAUSE_MS;
	prepare_survey(c);
	change_survey_run(&c->survey);
	publish_survey(c, &c->survey);
	loop_post(c->loop, start_here, c);
	registry_watch(CHANGE_RECORDS, change_arrived, c);
	return c;
}

static void stop_here(void *arg)
{
	struct catch_up *c = arg;

	c->is_stopping = true;
	timer_free(&c->timer);
	timer_free(&c->ticker);
	registry_watch_problem(NULL, NULL);
}

void catch_up_stop(struct catch_up *c)
{
	loop_post(c->loop, stop_here, c);
}

void catch_up_free(struct catch_up **c)
{
	if (*c == NULL)
		return;
	change_survey_fini(&(*c)->survey);
	free(*c);
	*c = NULL;
}
