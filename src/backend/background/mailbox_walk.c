/* mailbox_walk.c - the job that calls the visitors, and the iterator over all names. */
#include "mailbox_walk.h"

#include "clock.h"
#include "view_others.h"
#include "view_scripts.h"

#define WALK_STEP_MS 10 /* in one view */
#define WALK_PAUSE_MS 20
#define WALK_RETRY_MS 200
#define NAMES_PER_VIEW 1000

/* Jobs with `visits_all` have a pass of their own. */
struct walk_pass {
	mailbox_id_t next; /* to be visited */
	atomic_bool is_complete;
};

static struct {
	atomic_uint_fast64_t term;
	atomic_bool wants_restart;
	struct walk_pass with_attributes, all;
} term_walk;

static void visit_in_pass(struct backend *b, struct store_view *v, const struct walk_pass *pass)
{
	for (struct background_job *const *job = background_jobs(); *job != NULL; job++) {
		if ((*job)->visit != NULL && (*job)->visits_all == (pass == &term_walk.all))
			(*job)->visit(b, v, pass->next, 0);
	}
}

static bool visit_changed_mailbox(struct task *t, struct store_change change)
{
	struct store_view *v = task_may_continue(t) ? backend_view(t->backend, &t->why) : NULL;

	if (v == NULL)
		return false;
	for (struct background_job *const *job = background_jobs(); *job != NULL; job++) {
		if ((*job)->visit != NULL)
			(*job)->visit(t->backend, v, change.mailbox, change.what);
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

static mailbox_id_t next_of_all_mailboxes(const struct backend *b, struct store_view *v, mailbox_id_t after)
{
	for (size_t i = partition_of(after); i < b->stores->count; i++, after = 0) {
		const mailbox_id_t id = store_view_next_mailbox(view_numbered(v, i), untagged(after));

		if (id != 0)
			return tagged(i, id);
	}
	return 0;
}

static bool advance_walk_pass(struct task *t, struct walk_pass *pass)
{
	const uint64_t until_ms = clock_mono_ms() + WALK_STEP_MS;
	struct store_view *v = backend_view(t->backend, &t->why);

	if (v == NULL)
		return false;
	do {
		visit_in_pass(t->backend, v, pass);
		pass->next = pass == &term_walk.all ? next_of_all_mailboxes(t->backend, v, pass->next)
		                                    : store_view_next_with_attributes(v, pass->next);
	} while (pass->next != 0 && clock_mono_ms() < until_ms);
	pass->is_complete = pass->next == 0;
	store_view_close(&v);
	return true;
}

static void reset_walk_pass(struct walk_pass *pass)
{
	pass->next = 0;
	pass->is_complete = false;
}

/* NULL: both are complete. A pass is reset before its cause is cleared, so it never seems complete in between. */
static struct walk_pass *unfinished_walk_pass(void)
{
	const uint64_t term = background_term();

	if (term_walk.term != term)
		reset_walk_pass(&term_walk.all);
	if (term_walk.term != term || term_walk.wants_restart) {
		reset_walk_pass(&term_walk.with_attributes);
		term_walk.wants_restart = false;
		term_walk.term = term;
	}
	if (!term_walk.with_attributes.is_complete)
		return &term_walk.with_attributes;
	return term_walk.all.is_complete ? NULL : &term_walk.all;
}

static bool walk_mailboxes(struct task *t)
{
	while (visit_changed_mailboxes(t)) {
		struct walk_pass *pass = unfinished_walk_pass();

		if (pass == NULL)
			return true;
		if (!advance_walk_pass(t, pass) || !task_sleep(t, pass->is_complete ? 0 : WALK_PAUSE_MS))
			break;
	}
	return false;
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

	return term != 0 && term_walk.term == term && !term_walk.wants_restart && term_walk.with_attributes.is_complete;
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
