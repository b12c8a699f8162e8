/* user_jobs_news.c - keeps the list of open jobs as the directory reports them, on the first shard's loop. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "catch_up.h"
#include "move_out.h"
#include "move_purge.h"
#include "move_reports.h"
#include "move_source.h"
#include "move_target.h"
#include "option_words.h"
#include "user_jobs_private.h"
#include "user_jobs_run.h"
#include "user_remains_sweep.h"

#define MAX_FINISHED 1000
#define FIRST_PAUSE_MS 500
#define REMAINS_DELAY_MS 1000 /* so that a series of changes causes one search */

static void free_job(void *value)
{
	struct open_job *o = value;

	free(o->id);
	free(o->from);
	free(o->to);
	free(o->missing);
	free(o->down);
	free(o->source);
	free(o->target);
	free(o->note);
	free(o->options);
	free(o);
}

/* A move to Cyrus that was reversed ends with the mailboxes still here. */
static void note_finished(struct user_jobs *j, const struct open_job *o)
{
	if (j->finished.n >= MAX_FINISHED)
		map_fini(&j->finished);
	(void)map_put(&j->finished, bytes_of(o->id), j);
}

/* ---- what the directory tells ---- */

struct told {
	struct user_jobs *jobs;
	struct open_job *job; /* NULL: these were all */
};

static void drop_job(struct user_jobs *j, const char *id)
{
	struct open_job *o = map_take(&j->all, bytes_of(id));

	if (o == NULL)
		return;
	if (o->kind == USER_JOB_MOVE) {
		if (strcmp(o->target, j->server) == 0)
			move_target_over(j->backend, bytes_of(o->id), bytes_of(o->from));
		j->wants_sweep = true;
		background_wake(&move_purge, 0);
	}
	free_job(o);
}

/* NEWS, which is given, is what is known of that job from now on. */
static void take_news(struct user_jobs *j, struct open_job *news)
{
	struct open_job *old = map_take(&j->all, bytes_of(news->id));

	news->pause_ms = FIRST_PAUSE_MS;
	if (old != NULL) {
		news->is_running = old->is_running;
		news->is_closing = old->is_closing;
		news->is_tried = old->is_tried && news->is_moved;
		news->omissions = old->omissions;
		news->again_ms = old->again_ms;
		news->pause_ms = old->pause_ms;
		free_job(old);
	}
	news->round = j->round;
	(void)map_put(&j->all, bytes_of(news->id), news);
	if (news->missing[0] != '\0')
		return;
	user_jobs_note_end(j, news);
	if (news->is_moved)
		move_reports_note_end(j->backend->move_reports, open_job_marker(news));
	if (open_job_is_reversed(news))
		note_finished(j, news);
	drop_job(j, news->id);
}

static void end_round(struct user_jobs *j)
{
	MAP_EACH (entry, &j->all) {
		if (((struct open_job *)entry.value)->round != j->round)
			drop_job(j, ((struct open_job *)entry.value)->id);
	}
	j->round++;
	j->are_known = true;
	move_reports_note_list(j->backend->move_reports);
	j->wants_sweep = true;
	background_wake(&move_purge, 0);
}

static void told_here(void *arg)
{
	struct told *t = arg;
	struct user_jobs *j = t->jobs;

	if (t->job != NULL)
		take_news(j, t->job);
	else
		end_round(j);
	free(t);
	atomic_fetch_sub(&j->unread, 1);
	user_jobs_run(j);
	catch_up_note_jobs(j->backend->catch_up);
}

static void tell(struct user_jobs *j, struct open_job *job)
{
	struct told *t = must_alloc(sizeof(*t));

	*t = (struct told){ j, job };
	atomic_fetch_add(&j->unread, 1);
	loop_post(j->loop, told_here, t);
}

void user_jobs_told(struct user_jobs *j, const struct user_job_line *line)
{
	const bool is_source = line->kind == USER_JOB_MOVE && bytes_equal_str(line->source, j->server);
	const bool is_target = line->kind == USER_JOB_MOVE && bytes_equal_str(line->target, j->server);
	struct open_job *o = must_calloc(1, sizeof(*o));

	/* At once: frontends hear of it at the same time. */
	if (is_source)
		move_source_told(j->backend->move_source, line);
	if (is_target && (!is_source || line->missing.n == 0))
		move_target_told(j->backend, line);
	if (line->kind != USER_JOB_MOVE && line->missing.n > 0)
		move_source_returns(j->backend->move_source, line->from);
	*o = (struct open_job){ .kind = line->kind,
		                .source = bytes_to_str(line->source),
		                .target = bytes_to_str(line->target),
		                .note = bytes_to_str(line->note),
		                .options = bytes_to_str(line->options),
		                .is_moved = line->is_moved,
		                .attempt = line->attempt,
		                .id = bytes_to_str(line->id),
		                .from = bytes_to_str(line->from),
		                .to = bytes_to_str(line->to),
		                .missing = bytes_to_str(line->missing),
		                .down = bytes_to_str(line->down),
		                .purges = bytes_equal_str(option_words_find(line->options, "purge"), "1") };
	(void)bytes_to_u64(option_words_find(line->options, "change"), UINT64_MAX, &o->change);
	tell(j, o);
}

static void look_here(void *arg)
{
	struct user_jobs *j = arg;
	const uint64_t cursor = catch_up_cursor(j->backend->catch_up);

	if (cursor != j->remains_cursor)
		remains_sweep_request(REMAINS_DELAY_MS);
	j->remains_cursor = cursor;
	user_jobs_run(j);
}

static void begin_round(void *arg)
{
	((struct user_jobs *)arg)->round++;
}

void user_jobs_expect_list(struct user_jobs *j)
{
	move_source_expect_list(j->backend->move_source);
	loop_post(j->loop, begin_round, j);
}

void user_jobs_all_told(struct user_jobs *j)
{
	move_source_end_list(j->backend->move_source);
	tell(j, NULL);
}

/* ---- life ---- */

struct user_jobs *user_jobs_new(struct backend *b)
{
	struct user_jobs *j = must_calloc(1, sizeof(*j));

	j->backend = b;
	j->look = look_here;
	j->loop = b->shards[0].loop;
	j->server = must_strdup(b->server);
	for (char *p = j->server; *p != '\0'; p++)
		*p = (char)ascii_lower((uint8_t)*p);
	list_init(&j->waiters);
	return j;
}

static void stop_here(void *arg)
{
	struct user_jobs *j = arg;

	j->is_stopping = true;
	move_out_break_off(j->backend);
	timer_free(&j->ticker);
	user_jobs_check_waiters(j);
}

void user_jobs_stop(struct user_jobs *j)
{
	loop_post(j->loop, stop_here, j);
}

void user_jobs_free(struct user_jobs **jp)
{
	struct user_jobs *j = *jp;

	if (j == NULL)
		return;
	*jp = NULL;
	map_fini_with(&j->all, free_job);
	map_fini(&j->moving);
	map_fini(&j->finished);
	user_jobs_free_ends(j);
	free(j->server);
	free(j);
}
