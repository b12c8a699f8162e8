/* user_jobs_run.c - this server's part of the open jobs. A part that could not be done is begun again, after pauses
 * that grow. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "catch_up.h"
#include "clock.h"
#include "move_leftovers.h"
#include "move_out.h"
#include "move_record.h"
#include "move_removal.h"
#include "move_reports.h"
#include "move_source.h"
#include "move_target.h"
#include "store.h"
#include "user_jobs_private.h"
#include "user_jobs_run.h"
#include "user_part.h"

#define LAST_PAUSE_MS 30000
#define LAST_MOVE_PAUSE_MS 2000 /* people wait, and clients may */

struct running {
	struct user_jobs *jobs;
	char *id;
	uint64_t tenure;
	struct member_directory_request request;
	char *from;
	size_t omissions;
};

static uint64_t last_pause_ms(const struct open_job *o)
{
	return o->kind == USER_JOB_MOVE ? LAST_MOVE_PAUSE_MS : LAST_PAUSE_MS;
}

static void run_over(struct running *r, bool is_reported)
{
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (o != NULL) {
		o->is_running = o->is_closing = false;
		/* Once it is reported the directory's word follows; if that is lost, the part is looked at again. */
		o->pause_ms = is_reported || o->pause_ms * 2 > last_pause_ms(o) ? last_pause_ms(o) : o->pause_ms * 2;
		o->again_ms = clock_mono_ms() + o->pause_ms;
	}
	if (map_get(&r->jobs->moving, bytes_of(r->from)) == r) {
		(void)map_take(&r->jobs->moving, bytes_of(r->from));
		/* The attempt may have closed the gate after the end of its job. */
		if (o == NULL)
			move_target_over(r->jobs->backend, bytes_of(r->id), bytes_of(r->from));
	}
	free(r->id);
	free(r->from);
	free(r);
}

static void reported(void *arg)
{
	struct running *r = arg;
	const struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	/* An applied change is not repeated, so only a comparison removes records that keep its job from ending. */
	if (r->request.outcome == MUPDATE_OUTCOME_NO && o != NULL && o->change != 0)
		backend_compare_list(r->jobs->backend);
	run_over(r, r->request.outcome == MUPDATE_OUTCOME_OK);
}

static void part_over(void *arg, enum user_part_result result)
{
	struct running *r = arg;
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (o != NULL)
		o->is_tried = o->is_moved;
	if (o != NULL && r->omissions > 0) {
		o->omissions += r->omissions;
		user_jobs_check_waiters(r->jobs);
	}
	if (result != USER_PART_DONE) {
		run_over(r, false);
		return;
	}
	r->request = (struct member_directory_request){
		.verb = MEMBER_USER_DONE, .name = bytes_of(r->from), .acl = bytes_of(r->id), .done = reported, .arg = r
	};
	backend_call_directory(r->jobs->backend, &r->request);
}

static void report_applied(void *running)
{
	part_over(running, USER_PART_DONE);
}

static void moved_out(void *arg, enum user_part_result result)
{
	struct running *r = arg;
	struct open_job *o = map_get(&r->jobs->all, bytes_of(r->id));

	if (result == USER_PART_DONE)
		move_removal_start(r->jobs->backend, bytes_of(r->id), bytes_of(r->from), PARTITION_NONE, part_over, r);
	else
		run_over(r, false);
	/* After the commit clients may wait for the next step. */
	if (result != USER_PART_DONE && o != NULL && o->is_moved)
		o->again_ms = clock_mono_ms() + USER_JOBS_TICK_MS;
}

static bool is_applied(const struct user_jobs *j, const struct open_job *o)
{
	return o->change != 0 && o->change <= catch_up_cursor(j->backend->catch_up);
}

/* A move to Cyrus has no Roost target that would check this. */
static bool may_give_away(const struct user_jobs *j, const struct open_job *o)
{
	const struct catch_up *c = j->backend->catch_up;

	return o->is_moved || catch_up_may_move(c, bytes_of(o->from), catch_up_cursor(c));
}

/* An old copy of the directory may lack a commit, whose report then completes or replaces the job. */
static bool may_take_over(const struct user_jobs *j, const struct open_job *o)
{
	return !j->is_sweeping && (o->is_moved || !move_reports_concern(j->backend->move_reports, bytes_of(o->from)));
}

/* A server that gives mailboxes away has nothing to do for it but to answer, until the other serves them. */
static bool has_part(const struct user_jobs *j, const struct open_job *o)
{
	uint64_t level = store_set_level(j->backend->stores);

	if (!open_job_waits_for(o, j->server))
		return false;
	if (is_applied(j, o))
		return true;
	if (o->kind != USER_JOB_MOVE)
		return o->change == 0 && level >= STORE_LEVEL_USER && !user_jobs_have_closing_move(j);
	return strcmp(o->target, j->server) == 0 ? level >= STORE_LEVEL_ARRIVE && may_take_over(j, o)
	       : open_job_waits_for_cyrus(o)     ? may_give_away(j, o)
	                                         : o->is_moved && !open_job_waits_for(o, o->target);
}

/* The part of a move that is over may still be running, and would share its mailboxes with the next. */
static bool is_due(const struct user_jobs *j, const struct open_job *o)
{
	return !o->is_running && clock_mono_ms() >= o->again_ms && has_part(j, o) && backend_may_serve(j->backend) &&
	       !(o->kind == USER_JOB_MOVE && map_get(&j->moving, bytes_of(o->from)) != NULL);
}

static void start_part(struct user_jobs *j, const struct open_job *o, struct running *r)
{
	const struct user_job_line line = { .kind = o->kind,
		                            .id = bytes_of(o->id),
		                            .from = bytes_of(o->from),
		                            .source = bytes_of(o->source),
		                            .target = bytes_of(o->target),
		                            .options = bytes_of(o->options),
		                            .is_moved = o->is_moved,
		                            .attempt = o->attempt,
		                            .note = bytes_of(o->note) };
	const struct user_order order = { .from_root = line.from, .to_root = bytes_of(o->to), .purges = o->purges };

	if (is_applied(j, o))
		loop_post(j->loop, report_applied, r);
	else if (o->kind != USER_JOB_MOVE)
		user_part_start(j->backend, r->tenure, &order, &r->omissions, part_over, r);
	else if (strcmp(o->target, j->server) == 0)
		move_target_start(j->backend, &line, r->tenure, part_over, r);
	else if (open_job_waits_for_cyrus(o))
		move_out_start(j->backend, &line, moved_out, r);
	else
		move_removal_start_checked(j->backend, &line, r->tenure, part_over, r);
}

/* ---- what moves have left that are over ---- */

static bool is_arriving(void *arg, struct bytes root)
{
	const struct user_jobs *j = arg;

	return user_jobs_is_arriving(j, root) || move_reports_concern(j->backend->move_reports, root);
}

static void swept(void *arg)
{
	struct user_jobs *j = arg;

	j->is_sweeping = false;
	user_jobs_run(j); /* there may be more, and who had to wait for it */
}

static void sweep_if_due(struct user_jobs *j, uint64_t tenure)
{
	/* A change may show that what has arrived is complete. */
	if (!j->wants_sweep || j->is_sweeping || !backend_may_serve(j->backend) ||
	    !catch_up_is_idle(j->backend->catch_up))
		return;
	MAP_EACH (entry, &j->all) {
		if (((struct open_job *)entry.value)->is_running)
			return;
	}
	j->wants_sweep = false;
	if (store_set_level(j->backend->stores) < STORE_LEVEL_ARRIVE)
		return;
	j->is_sweeping = true;
	move_leftovers_remove(j->backend, tenure, is_arriving, swept, j);
}

static void run_again(void *jobs)
{
	user_jobs_run(jobs);
}

static void look_after_moves(struct user_jobs *j)
{
	const bool has_moves = move_source_tick(j->backend->move_source);
	const bool is_recording = move_record_tick(j->backend->move_record);

	if (j->is_stopping || (!has_moves && !move_reports_have_work(j->backend->move_reports) && !is_recording &&
	                       j->all.n == 0 && list_is_empty(&j->waiters)))
		return;
	if (j->ticker == NULL)
		j->ticker = timer_new(j->loop, run_again, j);
	timer_start(j->ticker, USER_JOBS_TICK_MS, 0);
}

/* After a stall of this loop, the end of a job may be among the unread news. */
void user_jobs_run(struct user_jobs *j)
{
	const uint64_t tenure = backend_tenure(j->backend);
	const bool may_start = !j->is_stopping && tenure != MEMBER_NO_TENURE && !user_jobs_have_unread_news(j);
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (may_start)
		move_reports_run(j->backend->move_reports, tenure);
	while (may_start && map_next(&j->all, &it, &key, &value)) {
		struct open_job *o = value;
		struct running *r;

		if (!is_due(j, o))
			continue;
		o->is_running = true;
		r = must_calloc(1, sizeof(*r));
		r->jobs = j;
		r->tenure = tenure;
		r->id = must_strdup(o->id);
		r->from = must_strdup(o->from);
		if (o->kind == USER_JOB_MOVE)
			(void)map_put(&j->moving, bytes_of(r->from), r);
		start_part(j, o, r);
	}
	user_jobs_check_waiters(j);
	if (!backend_may_serve(j->backend))
		move_out_break_off(j->backend);
	if (may_start)
		sweep_if_due(j, tenure);
	look_after_moves(j);
}
