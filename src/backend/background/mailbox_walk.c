/* mailbox_walk.c - the job that calls the visitors, and the iterator over all names. */
#include "mailbox_walk.h"

#include "mailbox_survey.h"

#define WALK_RETRY_MS 200
#define WALK_POLL_MS 10
#define NAMES_PER_VIEW 1000

static struct {
	atomic_uint_fast64_t term;
	atomic_uint_fast64_t requested, answered; /* of mailbox_walk_await() */
	atomic_bool wants_restart, is_complete;
} term_walk;

static bool visit_changed_mailbox(struct task *t, struct store_change change)
{
	struct store_view *v = task_may_continue(t) ? backend_view(t->backend, &t->why) : NULL;

	if (v == NULL)
		return false;
	for (struct background_job *const *job = background_jobs(); *job != NULL; job++) {
		if ((*job)->visit != NULL && (change.what & MAILBOX_UNSEEN) != 0)
			(*job)->visit(t->backend, v, change.mailbox, 0);
		if ((*job)->visit != NULL && change.what != MAILBOX_UNSEEN)
			(*job)->visit(t->backend, v, change.mailbox, change.what & ~MAILBOX_UNSEEN);
	}
	store_view_close(&v);
	return true;
}

static bool visit_changed_mailboxes(struct task *t)
{
	struct store_changes changes = background_take_mailboxes(&mailbox_walk);
	bool ok = true;

	for (size_t i = 0; i < changes.n; i++) {
		ok = ok && visit_changed_mailbox(t, changes.of[i]);
		if (!ok)
			background_add_mailbox(&mailbox_walk, changes.of[i].mailbox, changes.of[i].what);
	}
	store_changes_fini(&changes);
	return ok;
}

/* A change of scripts that the survey has not reviewed yet may concern other mailboxes too. */
static void add_surveyed_mailboxes(void)
{
	struct store_changes list;

	(void)mailbox_survey_list(&list); /* otherwise its pass adds the rest */
	background_add_mailbox(&mailbox_walk, 0, MAILBOX_UNSEEN);
	for (size_t i = 0; i < list.n; i++)
		background_add_mailbox(&mailbox_walk, list.of[i].mailbox,
		                       MAILBOX_UNSEEN | (list.of[i].what & STORE_CHANGE_SCRIPTS));
	store_changes_fini(&list);
}

static bool walk_mailboxes(struct task *t)
{
	const uint64_t term = background_term(), requested = term_walk.requested;

	if (term_walk.term != term || term_walk.wants_restart) {
		term_walk.is_complete = false; /* first, so that it never seems complete in between */
		term_walk.wants_restart = false;
		term_walk.term = term;
		add_surveyed_mailboxes();
	}
	if (!visit_changed_mailboxes(t))
		return false;
	term_walk.is_complete = true;
	term_walk.answered = requested;
	return true;
}

/* Rights count, because they contain the type of a mailbox, and one with waiting jobs can get its type back. */
struct background_job mailbox_walk = {
	.name = "mailbox-walk",
	.run = walk_mailboxes,
	.retry_ms = WALK_RETRY_MS,
	.on_new_term = true,
	.on_changes = STORE_CHANGE_CREATED | STORE_CHANGE_DELETED | STORE_CHANGE_NAME | STORE_CHANGE_ACL |
	              STORE_CHANGE_SCRIPTS | STORE_CHANGE_EVENTS,
};

void mailbox_walk_examine(mailbox_id_t id, uint32_t what)
{
	mailbox_survey_note(id, what);
	background_add_mailbox(&mailbox_walk, id, what);
	background_wake(&mailbox_walk, 0);
}

void mailbox_walk_restart(void)
{
	term_walk.wants_restart = true;
	background_wake(&mailbox_walk, 0);
}

bool mailbox_walk_is_complete(void)
{
	const uint64_t term = background_term();

	return term != 0 && mailbox_survey_is_complete() && term_walk.term == term && !term_walk.wants_restart &&
	       term_walk.is_complete;
}

bool mailbox_walk_await(struct task *t)
{
	uint64_t request;

	/* A view shows a commit a moment before the writer reports it. */
	for (size_t i = 0; i < t->backend->stores->count; i++) {
		if (task_commit(t, i, (struct intent){ .op = INTENT_BARRIER }).result != STORE_OK)
			return false;
	}
	request = ++term_walk.requested;
	background_wake(&mailbox_walk, 0);
	while (term_walk.answered < request && task_sleep(t, WALK_POLL_MS))
		continue;
	return task_may_continue(t);
}

/* ---- all names ---- */

static void close_name_view(struct name_walk *w)
{
	if (w->view == NULL)
		return;
	view_names_end(&w->names);
	w->has_failed = w->has_failed || w->names.result != STORE_OK;
	store_view_close(&w->view);
}

void name_walk_pause(struct name_walk *w)
{
	if (w->view == NULL)
		return;
	buffer_clear(&w->from);
	buffer_add(&w->from, w->name);
	buffer_add_u8(&w->from, '\0'); /* this makes it the lowest name after the current one */
	w->name.p = w->from.p;
	close_name_view(w);
}

void name_walk_repeat(struct name_walk *w)
{
	w->from.n = w->name.n;
}

bool name_walk_next(struct name_walk *w)
{
	if (++w->count % NAMES_PER_VIEW == 0)
		name_walk_pause(w);
	w->is_new_view = w->view == NULL;
	if (w->is_new_view && (w->view = store_set_view(w->stores, NULL)) != NULL)
		store_view_names_from(w->view, BYTES_NONE, buffer_bytes(&w->from), &w->names);
	w->has_failed = w->has_failed || w->view == NULL;
	return w->view != NULL && view_names_next(&w->names, &w->name, &w->id);
}

bool name_walk_end(struct name_walk *w)
{
	close_name_view(w);
	buffer_fini(&w->from);
	return !w->has_failed;
}
