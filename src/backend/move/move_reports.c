/* move_reports.c - the markers of arrivals are read at the beginning of a tenure, and then kept in a list. */
#include "move_reports.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "option_words.h"
#include "user_jobs.h"

#define REPORT_PAUSE_MS 2000    /* after an answer that has neither restored nor refused the move */
#define MAX_UNDECIDED_ANSWERS 5 /* then the report of the mailboxes no longer waits */

struct arrived_tree {
	struct list in_reports;
	struct move_reports *reports;
	struct arena arena; /* of the marker */
	struct move_marker marker;
	bool is_settling, is_asking; /* it is not freed meanwhile */
	bool is_over;
	bool is_answered;  /* since the last list of jobs */
	unsigned refusals; /* the same */
	uint64_t again_ms;
	struct buffer words; /* of the request */
	struct member_directory_request request;
};

struct move_reports {
	struct backend *backend;
	struct list trees;
	uint64_t tenure; /* of the last run */
	atomic_bool wants_markers, is_complete, was_refused;
};

static struct arrived_tree *add_arrived_tree(struct move_reports *r, const struct move_marker *marker)
{
	struct arrived_tree *t = must_calloc(1, sizeof(*t));

	t->reports = r;
	t->marker = *marker;
	t->marker.job = arena_copy(&t->arena, marker->job);
	t->marker.root = arena_copy(&t->arena, marker->root);
	t->marker.server = arena_copy(&t->arena, marker->server);
	t->is_over = marker->is_restored;
	list_push(&r->trees, &t->in_reports);
	return t;
}

static void free_arrived_tree(struct arrived_tree *t)
{
	list_remove(&t->in_reports);
	arena_fini(&t->arena);
	buffer_fini(&t->words);
	free(t);
}

static struct arrived_tree *find_or_add_arrived_tree(struct move_reports *r, const struct move_marker *marker)
{
	LIST_EACH(at, &r->trees)
	{
		struct arrived_tree *t = LIST_OBJECT(at, struct arrived_tree, in_reports);

		if (bytes_equal(t->marker.job, marker->job) && t->marker.attempt == marker->attempt &&
		    t->marker.partition == marker->partition)
			return t;
	}
	return add_arrived_tree(r, marker);
}

static void note_arrival_marker(void *reports, const struct move_marker *marker)
{
	(void)find_or_add_arrived_tree(reports, marker);
}

/* Another master may have added and removed markers. */
static bool read_arrival_markers(struct move_reports *r)
{
	atomic_store(&r->is_complete, false);
	atomic_store(&r->wants_markers, false);
	LIST_EACH(at, &r->trees)
	{
		struct arrived_tree *t = LIST_OBJECT(at, struct arrived_tree, in_reports);

		if (!t->is_settling && !t->is_asking)
			free_arrived_tree(t);
	}
	if (move_marker_each(r->backend, MOVE_MARKER_ARRIVAL, note_arrival_marker, r))
		return true;
	atomic_store(&r->wants_markers, true);
	return false;
}

/* ---- reports ---- */

static void ask_about_tree(struct arrived_tree *t, enum member_directory_verb step, struct bytes argument,
                           loop_fn *done)
{
	t->is_asking = true;
	t->request = (struct member_directory_request){ .verb = step,
		                                        .name = t->marker.root,
		                                        .acl = argument,
		                                        .options = buffer_bytes(&t->words),
		                                        .done = done,
		                                        .arg = t };
	backend_call_directory(t->reports->backend, &t->request);
}

static void obstacle_cancelled(void *tree)
{
	((struct arrived_tree *)tree)->is_asking = false;
}

static bool has_answer_code(const struct member_directory_request *r, const char *code)
{
	return r->outcome == MUPDATE_OUTCOME_NO && bytes_starts(bytes_of(r->text), bytes_of(code));
}

static void commit_reported(void *arg)
{
	struct arrived_tree *t = arg;
	struct user_jobs *jobs = t->reports->backend->user_jobs;
	const struct member_directory_request *r = &t->request;
	const char *obstacle = user_jobs_uncommitted_arrival(jobs, t->marker.root);

	t->is_asking = false;
	if (r->outcome == MUPDATE_OUTCOME_LOST || r->is_not_master || has_answer_code(r, "[XAGAIN]"))
		return;
	if (has_answer_code(r, "[XOVER]")) {
		t->is_over = true;
	} else if (r->outcome == MUPDATE_OUTCOME_OK && obstacle != NULL) {
		/* An earlier release takes the report for a repeated request of that move. */
		buffer_clear(&t->words);
		buffer_add_str(&t->words, obstacle);
		ask_about_tree(t, MEMBER_MOVE_CANCEL, buffer_bytes(&t->words), obstacle_cancelled);
	} else {
		log_event(LOG_WARNING, "driver.move.told_again", LOG_BYTES("mbox", t->marker.root),
		          LOG_BYTES("from", t->marker.server), LOG_STR("text", r->text));
		t->is_answered = r->outcome == MUPDATE_OUTCOME_OK || ++t->refusals >= MAX_UNDECIDED_ANSWERS;
		t->again_ms = clock_mono_ms() + REPORT_PAUSE_MS;
	}
	user_jobs_serve(jobs);
}

static void report_commit(struct arrived_tree *t)
{
	const struct backend *b = t->reports->backend;

	buffer_clear(&t->words);
	option_words_add(&t->words, "source", t->marker.server);
	option_words_add(&t->words, "job", t->marker.job);
	buffer_addf(&t->words, " moved=%llu location=%s!%s", (unsigned long long)t->marker.attempt, b->server,
	            b->stores->names[t->marker.partition]);
	ask_about_tree(t, MEMBER_MOVE, bytes_of(b->server), commit_reported);
}

/* Returns whether the mailboxes may be reported as far as T is concerned. T may be freed. */
static bool advance_arrived_tree(struct arrived_tree *t, uint64_t tenure)
{
	struct backend *b = t->reports->backend;

	if (!t->is_over && user_jobs_has_commit(b->user_jobs, t->marker.job))
		return true;
	if (t->is_settling || t->is_asking)
		return t->is_answered;
	/* Mailboxes that have not got their names have accepted nothing, so the source may continue. */
	if (t->is_over || (user_jobs_are_known(b->user_jobs) && move_tree_is_absent(b, t->marker.root))) {
		move_marker_remove(b, &t->marker, tenure);
		free_arrived_tree(t);
		return true;
	}
	if (user_jobs_are_known(b->user_jobs) && clock_mono_ms() >= t->again_ms)
		report_commit(t);
	return t->is_answered;
}

void move_reports_run(struct move_reports *r, uint64_t tenure)
{
	/* A directory that was lost would take mailboxes that the report lacks for missing. */
	bool is_complete = !user_jobs_expect_names(r->backend->user_jobs);

	/* A tenure is visible before move_reports_set_serving() is called. Without the markers, a tree that has arrived
	 * could be copied again. */
	if (tenure != r->tenure)
		atomic_store(&r->wants_markers, true);
	r->tenure = tenure;
	if (atomic_load(&r->wants_markers) && !read_arrival_markers(r))
		return;
	LIST_EACH(at, &r->trees)
	is_complete = advance_arrived_tree(LIST_OBJECT(at, struct arrived_tree, in_reports), tenure) && is_complete;
	atomic_store(&r->is_complete, is_complete);
	if (is_complete && atomic_exchange(&r->was_refused, false))
		backend_compare_list(r->backend);
}

/* ---- events ---- */

void move_reports_set_serving(struct move_reports *r, bool serves)
{
	atomic_store(&r->wants_markers, serves);
}

void move_reports_note_list(struct move_reports *r)
{
	atomic_store(&r->is_complete, false);
	LIST_EACH(at, &r->trees)
	{
		struct arrived_tree *t = LIST_OBJECT(at, struct arrived_tree, in_reports);

		t->is_answered = false;
		t->refusals = 0;
		t->again_ms = 0;
	}
}

void move_reports_note_end(struct move_reports *r, struct bytes job)
{
	LIST_EACH(at, &r->trees)
	{
		struct arrived_tree *t = LIST_OBJECT(at, struct arrived_tree, in_reports);

		t->is_over = t->is_over || bytes_equal(t->marker.job, job);
	}
}

struct arrived_tree *move_reports_begin_settling(struct move_reports *r, const struct move_marker *marker)
{
	struct arrived_tree *t = find_or_add_arrived_tree(r, marker);

	t->is_settling = true;
	return t;
}

void move_reports_end_settling(struct arrived_tree *tree)
{
	tree->is_settling = false;
}

/* ---- questions ---- */

bool move_reports_have_work(const struct move_reports *r)
{
	return atomic_load(&r->wants_markers) || (!list_is_empty(&r->trees) && backend_may_serve(r->backend));
}

bool move_reports_concern(const struct move_reports *r, struct bytes root)
{
	bool concern = atomic_load(&r->wants_markers);

	LIST_EACH(at, &r->trees)
	concern = concern || bytes_equal(LIST_OBJECT(at, struct arrived_tree, in_reports)->marker.root, root);
	return concern;
}

bool move_reports_are_complete(struct move_reports *r)
{
	bool are_complete;

	atomic_store(&r->was_refused, true);
	are_complete = !user_jobs_have_unread_news(r->backend->user_jobs) && !atomic_load(&r->wants_markers) &&
	               atomic_load(&r->is_complete);
	if (are_complete)
		atomic_store(&r->was_refused, false);
	return are_complete;
}

/* ---- life ---- */

struct move_reports *move_reports_new(struct backend *b)
{
	struct move_reports *r = must_calloc(1, sizeof(*r));

	r->backend = b;
	list_init(&r->trees);
	return r;
}

void move_reports_free(struct move_reports **r)
{
	if (*r == NULL)
		return;
	LIST_EACH(at, &(*r)->trees)
	free_arrived_tree(LIST_OBJECT(at, struct arrived_tree, in_reports));
	free(*r);
	*r = NULL;
}
