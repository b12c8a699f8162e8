/* move_target_end.c - how an attempt to bring mailboxes here ends: it fails, is given up, or commits and settles. */
#include <stdio.h>
#include <stdlib.h>

#include "clock.h"
#include "log.h"
#include "move_record.h"
#include "move_removal.h"
#include "move_target_private.h"

/* ---- the end ---- */

void arriving_free_if_over(struct arriving *a)
{
	user_part_fn *done = a->done;
	enum user_part_result result = a->result;
	void *arg = a->arg;

	if (!a->is_over || a->open > 0)
		return;
	buffer_fini(&a->position);
	arena_fini(&a->arena);
	free(a->id);
	free(a->root);
	free(a->user);
	free(a->source);
	free(a);
	done(arg, result);
}

static void end_attempt(struct arriving *a, enum user_part_result result)
{
	a->is_over = true;
	a->result = result;
	if (a->holds_gate)
		(void)move_gate_hold(a->backend->move_gate, bytes_of(a->root), false);
	timer_free(&a->timer);
	imap_peer_free(&a->link);
}

void arriving_fail(struct arriving *a, const char *why)
{
	log_event(LOG_WARNING, "backend.move.delayed", LOG_STR("mbox", a->root), LOG_STR("why", why));
	end_attempt(a, backend_may_serve(a->backend) ? USER_PART_LEFT : USER_PART_NOT_MASTER);
}

static void job_given_up(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	end_attempt(a, USER_PART_LEFT);
	arriving_free_if_over(a);
}

static void note_told(void *arg)
{
	struct arriving *a = arg;

	a->directory = (struct member_directory_request){ .verb = MEMBER_MOVE_CANCEL,
		                                          .name = bytes_of(a->root),
		                                          .acl = bytes_of(a->id),
		                                          .done = job_given_up,
		                                          .arg = a };
	backend_call_directory(a->backend, &a->directory);
}

void arriving_give_up(struct arriving *a, const char *why)
{
	log_event(LOG_WARNING, "backend.move.refused", LOG_STR("mbox", a->root), LOG_STR("why", why));
	(void)snprintf(a->note, sizeof(a->note), "%s", why);
	imap_peer_free(&a->link);
	a->open++;
	a->directory = (struct member_directory_request){ .verb = MEMBER_MOVE_STATE,
		                                          .name = bytes_of(a->root),
		                                          .acl = bytes_of(a->id),
		                                          .options = bytes_of(a->note),
		                                          .copied = a->copied,
		                                          .total = a->total,
		                                          .done = note_told,
		                                          .arg = a };
	backend_call_directory(a->backend, &a->directory);
}

/* ---- the last steps ---- */

/* Unless the source is this server, whose gate it is then. */
static void arriving_refuse_changes(struct arriving *a, bool refuses)
{
	if (!a->is_local)
		move_gate_set_moved(a->backend->move_gate, bytes_of(a->root), refuses);
}

static void old_copy_removed(void *arg, enum user_part_result result)
{
	struct arriving *a = arg;

	a->open--;
	end_attempt(a, result);
	arriving_free_if_over(a);
}

/* Whether the mailboxes have their names: an earlier attempt has settled them. */
static bool is_in_place(const struct arriving *a)
{
	struct fault why;
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], &why);
	struct bytes name, root = bytes_of(a->root);
	struct view_names it;
	mailbox_id_t id;
	bool is_there = false;

	if (v == NULL)
		return false;
	store_view_names(v, root, &it);
	while (!is_there && view_names_next(&it, &name, &id))
		is_there = names_is_in_tree(name, root);
	view_names_end(&it);
	store_view_close(&v);
	return is_there;
}

/* Where there is nothing at all, as after a restore of an older state, the source has to keep what it has. */
static void settled(void *arg)
{
	struct arriving *a = arg;
	enum store_result result = a->request.answer.result;

	a->open--;
	if (result == STORE_OK || (result == STORE_NO_MAILBOX && is_in_place(a))) {
		arriving_refuse_changes(a, false);
		log_event(LOG_INFO, "backend.move.arrived", LOG_STR("mbox", a->root), LOG_STR("from", a->source),
		          LOG_U64("size", a->copied),
		          LOG_NS("frozen", a->frozen_ms == 0 ? 0 : (clock_mono_ms() - a->frozen_ms) * 1000000));
		if (a->is_local) {
			atomic_fetch_add(&a->backend->stores->moves, 1);
			a->open++;
			move_removal_start(a->backend, bytes_of(a->root), a->partition, old_copy_removed, a);
		} else {
			end_attempt(a, USER_PART_DONE);
		}
	} else {
		arriving_fail(a, store_result_name(result));
	}
	arriving_free_if_over(a);
}

void arriving_settle(struct arriving *a)
{
	a->phase = ARRIVING_SETTLES;
	/* While two partitions have the names nothing may change, even if the directory loses the job. */
	a->holds_gate = a->is_local && move_gate_hold(a->backend->move_gate, bytes_of(a->root), true);
	if (a->is_local && !a->holds_gate) {
		arriving_fail(a, "the job is over");
		return;
	}
	a->settle = (struct intent){ .op = INTENT_ARRIVE,
		                     .arrive = { .how = ARRIVE_SETTLE, .root = bytes_of(a->root) } };
	a->request = (struct member_request){ .intent = &a->settle, .arena = &a->arena, .done = settled, .arg = a };
	a->open++;
	backend_submit_to(a->backend, a->partition, &a->request);
}

static void commit_answered(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	a->is_asking = false;
	if (a->directory.outcome == MUPDATE_OUTCOME_OK) {
		arriving_settle(a);
	} else if (a->directory.outcome != MUPDATE_OUTCOME_LOST) {
		arriving_refuse_changes(a, false);
		arriving_fail(a, a->directory.text);
	} else if (!backend_may_serve(a->backend)) {
		end_attempt(a, USER_PART_NOT_MASTER);
	}
	arriving_free_if_over(a);
}

void arriving_commit(struct arriving *a)
{
	a->phase = ARRIVING_COMMITS;
	a->is_asking = true;
	a->open++;
	a->directory = (struct member_directory_request){ .verb = MEMBER_MOVE_COMMIT,
		                                          .name = bytes_of(a->root),
		                                          .acl = bytes_of(a->id),
		                                          .partition = a->partition,
		                                          .attempt = a->attempt,
		                                          .epoch = a->epoch,
		                                          .done = commit_answered,
		                                          .arg = a };
	backend_call_directory(a->backend, &a->directory);
}

static void record_refusal(void *arg)
{
	struct arriving *a = arg;

	a->worked = move_record_sync(a->backend->move_record, &a->why) ? STORE_OK : STORE_FAILED;
}

static void damage_noted(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	arriving_commit(a);
}

/* The command that waits for the move learns of the damage only from the job's note. */
static void note_damage_and_commit(struct arriving *a)
{
	a->open++;
	a->directory = (struct member_directory_request){ .verb = MEMBER_MOVE_STATE,
		                                          .name = bytes_of(a->root),
		                                          .acl = bytes_of(a->id),
		                                          .options = bytes_of(a->damage),
		                                          .copied = a->copied,
		                                          .total = a->total,
		                                          .done = damage_noted,
		                                          .arg = a };
	backend_call_directory(a->backend, &a->directory);
}

static void refusal_recorded(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	if (a->worked == STORE_OK) {
		if (a->damage[0] != '\0')
			note_damage_and_commit(a);
		else
			arriving_commit(a);
		return;
	}
	arriving_refuse_changes(a, false);
	arriving_fail(a, a->why.what);
	arriving_free_if_over(a);
}

/* Frontends come as soon as the move is committed, and must not be answered that the mailboxes do not exist. */
void arriving_prepare_commit(struct arriving *a)
{
	arriving_refuse_changes(a, true);
	a->phase = ARRIVING_COMMITS;
	a->is_asking = true;
	a->open++;
	loop_work(loop_current(), record_refusal, refusal_recorded, a);
}
