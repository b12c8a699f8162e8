/* user_jobs.c - answers questions about the directory's open jobs, on the first shard's loop. */
#include <string.h>

#include "catch_up.h"
#include "change.h"
#include "move_marker.h"
#include "option_words.h"
#include "store.h"
#include "user_jobs_private.h"
#include "user_remains_sweep.h"

/* ---- questions ---- */

bool open_job_waits_for(const struct open_job *o, const char *server)
{
	return bytes_has_word(bytes_of(o->missing), bytes_of(server));
}

bool open_job_is_reversed(const struct open_job *o)
{
	return o->kind == USER_JOB_MOVE && option_words_find(bytes_of(o->options), "back").n > 0;
}

bool open_job_waits_for_cyrus(const struct open_job *o)
{
	return option_words_find(bytes_of(o->options), "foreign").n > 0 && open_job_waits_for(o, o->target);
}

bool user_jobs_have_closing_move(const struct user_jobs *j)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (strcmp(o->target, j->server) == 0 && open_job_waits_for(o, j->server) &&
		    (o->is_closing || o->is_moved))
			return true;
	}
	return false;
}

bool user_jobs_begin_freeze(struct user_jobs *j, const char *id)
{
	struct open_job *move = map_get(&j->all, bytes_of(id));

	if (move == NULL ||
	    !catch_up_may_move(j->backend->catch_up, bytes_of(move->from), catch_up_cursor(j->backend->catch_up)))
		return false;
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->kind != USER_JOB_MOVE &&
		    (open_job_waits_for(o, move->source) || open_job_waits_for(o, move->target)))
			return false;
	}
	move->is_closing = true;
	return true;
}

bool user_jobs_is_changing(const struct user_jobs *j, struct bytes mailbox)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->kind != USER_JOB_MOVE && (names_is_in_tree(mailbox, bytes_of(o->from)) ||
		                                 (o->to[0] != '\0' && names_is_in_tree(mailbox, bytes_of(o->to)))))
			return true;
	}
	return false;
}

/* TARGET NULL: to any server. */
static bool has_move(const struct user_jobs *j, struct bytes root, const char *target)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->kind == USER_JOB_MOVE && bytes_equal_str(root, o->from) &&
		    (target == NULL || strcmp(o->target, target) == 0))
			return true;
	}
	return false;
}

bool user_jobs_is_moving(const struct user_jobs *j, struct bytes root)
{
	return has_move(j, root, NULL);
}

bool user_jobs_is_arriving(const struct user_jobs *j, struct bytes root)
{
	return has_move(j, root, j->server);
}

struct bytes open_job_marker(const struct open_job *o)
{
	return move_marker_job(bytes_of(o->id), bytes_of(o->options));
}

bool user_jobs_has_commit(const struct user_jobs *j, struct bytes job)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->is_moved && bytes_equal(open_job_marker(o), job))
			return true;
	}
	return false;
}

const char *user_jobs_uncommitted_arrival(const struct user_jobs *j, struct bytes root)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (!o->is_moved && strcmp(o->target, j->server) == 0 && bytes_equal_str(root, o->from))
			return o->id;
	}
	return NULL;
}

bool user_jobs_expect_names(const struct user_jobs *j)
{
	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->is_moved && !o->is_tried && strcmp(o->target, j->server) == 0 &&
		    open_job_waits_for(o, j->server))
			return store_set_level(j->backend->stores) >= STORE_LEVEL_ARRIVE;
	}
	return false;
}

bool user_jobs_have_unread_news(const struct user_jobs *j)
{
	return atomic_load(&j->unread) > 0;
}

/* ---- jobs and changes ---- */

static struct open_job *job_of_change(const struct user_jobs *j, uint64_t number)
{
	MAP_EACH (entry, &j->all) {
		if (((struct open_job *)entry.value)->change == number)
			return entry.value;
	}
	return NULL;
}

bool user_jobs_next_change(const struct user_jobs *j, uint64_t number, struct arena *a, struct change *change_r)
{
	const struct open_job *first = NULL;

	MAP_EACH (entry, &j->all) {
		const struct open_job *o = entry.value;

		if (o->kind != USER_JOB_MOVE && o->change > number && open_job_waits_for(o, j->server) &&
		    (first == NULL || o->change < first->change))
			first = o;
	}
	if (first != NULL)
		*change_r = (struct change){ .number = first->change,
			                     .kind = first->to[0] != '\0' ? CHANGE_RENAME : CHANGE_DELETE,
			                     .account = "",
			                     .mailbox = arena_str(a, bytes_of(first->from)),
			                     .new_mailbox = arena_str(a, bytes_of(first->to)),
			                     .job = arena_str(a, bytes_of(first->id)),
			                     .options = arena_str(a, bytes_of(first->options)) };
	return first != NULL;
}

bool user_jobs_are_known(const struct user_jobs *j)
{
	return j->are_known;
}

enum job_state user_jobs_state_of(const struct user_jobs *j, const struct change *change)
{
	const struct open_job *o = job_of_change(j, change->number);

	if (o == NULL)
		o = map_get(&j->all, bytes_of(change->job));
	/* What a move has just brought here must not be judged before the registry has that move. */
	if (!user_jobs_are_known(j) || user_jobs_have_closing_move(j) || remains_sweep_is_returning())
		return JOB_BLOCKS;
	if (change->kind == CHANGE_MOVE && o != NULL && open_job_waits_for(o, j->server))
		return JOB_BLOCKS;
	if (change->kind == CHANGE_MOVE)
		return map_get(&j->finished, bytes_of(change->job)) != NULL ? JOB_FINISHED : JOB_NONE;
	if (store_set_level(j->backend->stores) < STORE_LEVEL_USER)
		return JOB_BLOCKS;
	return o != NULL && open_job_waits_for(o, j->server) ? JOB_OPEN : JOB_NONE;
}

void user_jobs_add_omissions(struct user_jobs *j, uint64_t change, size_t omissions)
{
	struct open_job *o = job_of_change(j, change);

	if (o != NULL && omissions > 0) {
		o->omissions += omissions;
		user_jobs_check_waiters(j);
	}
}

void user_jobs_serve(struct user_jobs *j)
{
	loop_post(j->loop, j->look, j);
}
