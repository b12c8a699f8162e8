/* email_edit.c - the rounds, their places, and taking changes back. */
#include "email_edit.h"

#define EDIT_MAX_CHANGES 10000 /* of one call, except that its first edit may need any number */
#define EDIT_SPARE_ROUNDS 8    /* for changes that miss their messages because of other clients */

static_assert(EMAIL_MILESTONES <= CALL_MAX_ACTIONS, "each milestone needs a place");

static bool has_milestone(const struct email_edit *e, unsigned milestone)
{
	return (e->used_places & 1u << milestone) != 0;
}

/* ---- the start ---- */

static void resume_edit(struct call *c, struct email_edit *e)
{
	for (unsigned i = 0; i < EMAIL_MILESTONES; i++)
		e->used_places |= (unsigned)call_was_done(c, (struct call_place){ e->object, i }) << i;
	if (e->is_new)
		e->used_places |= 1u << MILESTONE_BEGUN;
	if (has_milestone(e, MILESTONE_UNDO))
		return;
	e->was_begun = e->used_places != 0;
	e->is_finished = has_milestone(e, MILESTONE_COMPLETE);
	for (unsigned phase = 0; phase < PHASE_EXPUNGE; phase++) {
		if (has_milestone(e, MILESTONE_PHASE + phase))
			e->skipped_phases = (2u << phase) - 1;
	}
}

/* Name the members of CURRENT that an exact set removes. */
static void name_removed_members(struct wanted_set *s, json_t *current)
{
	const char *name;
	json_t *value;

	json_object_foreach (current, name, value) {
		if (!wanted_set_has(s, name, true))
			json_object_set_new(s->named, name, json_false());
	}
}

/* Reduce the wanted keywords to additions and removals, so that other clients' changes of the others survive. */
static void reduce_keywords(struct email_edit *e, json_t *current)
{
	struct wanted_set *s = &e->goal.keywords;
	const char *name;
	json_t *value;
	void *next;

	name_removed_members(s, current);
	if (s->is_exact && json_object_get(s->named, "$seen") == NULL)
		json_object_set_new(s->named, "$seen", json_false());
	s->is_exact = false;
	if (e->was_begun) /* the email may look finished although some of its copies are not */
		return;
	json_object_foreach_safe (s->named, next, name, value) {
		if (json_is_true(value) == (json_object_get(current, name) != NULL))
			json_object_del(s->named, name);
	}
}

/* A keyword that only some copies have must not leave with them. */
static void keep_partial_keywords(const struct ledger *l, uint32_t email, json_t *current, struct wanted_set *s)
{
	uint32_t checked = ledger_email(l, email)->keywords;

	for (uint32_t i = ledger_email(l, email)->copies; i != 0; i = ledger_copy(l, i)->next) {
		json_t *members, *value;
		const char *keyword;

		if (ledger_copy(l, i)->keywords == checked)
			continue;
		checked = ledger_copy(l, i)->keywords;
		members = email_keywords_in(l, checked);
		json_object_foreach (current, keyword, value) {
			if (json_object_get(members, keyword) == NULL && json_object_get(s->named, keyword) == NULL)
				json_object_set(s->named, keyword, value);
		}
		json_decref(members);
	}
}

static bool leaves_any_mailbox(const struct wanted_set *s, json_t *current)
{
	const char *id;
	json_t *value;

	json_object_foreach (current, id, value) {
		if (!wanted_set_has(s, id, true))
			return true;
	}
	return false;
}

/* Give each name of WANTED the value that it has in CURRENT, which may be NULL. */
static void remember_members(struct wanted_set *earlier, const struct wanted_set *wanted, json_t *current)
{
	const char *name;
	json_t *value;

	json_object_foreach (wanted->named, name, value)
		json_object_set_new(earlier->named, name, json_boolean(json_object_get(current, name) != NULL));
}

static void prepare_goals(struct call *c, struct email_edit *e, uint32_t email)
{
	const struct ledger *l = jmap_ledger(c);
	json_t *keywords = email_current_keywords(l, email), *mailboxes = email_current_mailboxes(l, email);
	json_t *after = wanted_set_apply(&e->goal.keywords, json_copy(keywords));

	e->expected = call_keep(c, json_pack("{s:o, s:o}", "keywords", after, "mailboxIds",
	                                     wanted_set_apply(&e->goal.mailboxes, json_copy(mailboxes))));
	if (!e->is_finished && json_object_size(after) > EMAIL_MAX_KEYWORDS &&
	    json_object_size(after) > json_object_size(keywords))
		(void)jmap_refuse(c, "tooManyKeywords", "an email may have at most %d keywords", EMAIL_MAX_KEYWORDS);
	reduce_keywords(e, keywords);
	name_removed_members(&e->goal.mailboxes, mailboxes);
	e->earlier = email_goal_new(c);
	e->earlier.may_vanish = e->is_new;
	remember_members(&e->earlier.keywords, &e->goal.keywords, keywords);
	remember_members(&e->earlier.mailboxes, &e->goal.mailboxes, e->is_new ? NULL : mailboxes);
	if (!e->goal.may_vanish && leaves_any_mailbox(&e->goal.mailboxes, mailboxes))
		keep_partial_keywords(l, email, keywords, &e->goal.keywords);
	json_decref(keywords);
	json_decref(mailboxes);
}

/* ---- failures ---- */

static bool check_none_is_half_done(struct call *c, const struct email_edit *edits, size_t count)
{
	for (const struct email_edit *e = edits; e < edits + count; e++) {
		if (e->is_half_done && !c->has_cause)
			call_note_cause(c, CAUSE_CONFLICT);
		if (e->is_half_done)
			return call_fail(c, "serverPartialFail", "email %s was changed only in part: %s", e->id,
			                 json_string_value(json_object_get(e->refusal, "description")));
	}
	return true;
}

/* Take c->refusal, and turn back if anything has changed. False: the call has failed. */
static bool give_up_edit(struct call *c, struct email_edit *e)
{
	if (call_has_failed(c))
		return false;
	if (e->is_undoing)
		json_decref(jmap_take_refusal(c));
	else
		e->refusal = call_keep(c, jmap_take_refusal(c));
	/* Its state before an earlier attempt is not known. */
	e->is_half_done = e->is_undoing || (e->was_begun && !e->is_new);
	e->is_finished = e->is_half_done || (!e->has_effect && !e->is_new);
	e->is_undoing = true;
	e->goal = e->earlier;
	e->skipped_phases = 0;
	e->has_planned = false;
	return true;
}

static void end_without_email(struct call *c, struct email_edit *e)
{
	const bool was_there = e->has_planned || e->was_begun;

	e->is_finished = true;
	if (e->is_undoing || e->is_new || has_milestone(e, MILESTONE_COMPLETE) || (e->goal.may_vanish && was_there))
		return;
	e->refusal = call_keep(c, jmap_error("notFound", "there is no such email"));
}

/* ---- a round ---- */

/* EMAIL_MILESTONES: the first change of P is none. */
static unsigned milestone_of(const struct email_edit *e, const struct email_plan *p)
{
	if (e->is_undoing)
		return MILESTONE_UNDO;
	if (p->count == 1)
		return MILESTONE_COMPLETE;
	if (p->count_in[p->first.phase] == 1)
		return MILESTONE_PHASE + (unsigned)p->first.phase;
	return e->used_places == 0 ? MILESTONE_BEGUN : EMAIL_MILESTONES;
}

static void prepare_edit_step(struct call *c, struct email_edit *e, const struct email_plan *p)
{
	e->milestone = milestone_of(e, p);
	e->change = p->first;
	e->ends_phase = p->count_in[p->first.phase] == 1;
	e->step = (struct mail_step){ .start = email_change_start, .arg = &e->change };
	if (e->milestone != EMAIL_MILESTONES && !has_milestone(e, e->milestone))
		e->step.operation = call_step(c, (struct call_place){ e->object, e->milestone }, NULL, NULL)->operation;
	/* Keywords are not checked again, so another client may change them from now on. */
	for (unsigned phase = PHASE_SET_KEYWORDS; phase <= PHASE_CLEAR_KEYWORDS && phase < p->first.phase; phase++)
		e->skipped_phases |= 1u << phase;
}

/* Count the first plan of E in *PLANNED. What an earlier attempt has begun must be completed. */
static bool admit_edit(struct call *c, struct email_edit *e, const struct email_plan *p, size_t *planned)
{
	const bool is_optional = !e->is_undoing && (e->is_new || !e->was_begun) && p->count > 0 && *planned > 0;

	if (is_optional && *planned + p->count > EDIT_MAX_CHANGES)
		return jmap_refuse(c, "rateLimit", "one call may make %d changes in mailboxes; send this email again",
		                   EDIT_MAX_CHANGES);
	*planned += p->count;
	/* A new copy may need both changes of keywords. */
	e->rounds_left = p->count + 2 * p->count_in[PHASE_COPY] + EDIT_SPARE_ROUNDS;
	e->has_planned = true;
	return true;
}

/* Either finish E or prepare its step. False: it is refused, or the call has failed. */
static bool plan_edit(struct call *c, struct email_edit *e, struct arena *a, size_t *planned)
{
	const uint32_t email = ledger_find_email(jmap_ledger(c), bytes_of(e->id));
	struct email_plan p = { .goal = &e->goal,
		                .skipped = e->skipped_phases,
		                .checks_limits = !e->has_planned && !e->is_undoing,
		                .is_undo = e->is_undoing };

	if (email == 0) {
		end_without_email(c, e);
		return true;
	}
	if (!email_plan_make(c, email, &p, a) || (!e->has_planned && !admit_edit(c, e, &p, planned)))
		return false;
	e->is_finished = p.count == 0;
	if (e->is_finished)
		return true;
	if (e->rounds_left-- == 0)
		return jmap_refuse(c, "serverFail", "other clients keep changing this email; try again");
	prepare_edit_step(c, e, &p);
	return true;
}

/* After a step with an effect, and before the ledger is updated. */
static void drop_reached_goal(struct call *c, struct email_edit *e)
{
	const struct email_change *change = &e->change;

	if (change->target_id != NULL) {
		const struct ledger *l = jmap_ledger(c);
		json_t *before = email_current_mailboxes(l, ledger_find_email(l, bytes_of(e->id)));

		name_removed_members(&e->goal.mailboxes, before);
		json_decref(before);
		e->goal.mailboxes.is_exact = false;
		json_object_del(e->goal.mailboxes.named, change->target_id);
	} else if (change->phase != PHASE_EXPUNGE && e->ends_phase &&
	           e->step.answer.message_count == change->messages.max_count) {
		e->skipped_phases |= 1u << change->phase;
	}
}

static bool take_step_result(struct call *c, struct email_edit *e)
{
	const enum mail_code code = e->step.error.code;

	if (code == MAIL_OK && e->step.answer.message_count > 0) {
		e->has_effect = true;
		e->used_places |= 1u << e->milestone;
		drop_reached_goal(c, e);
	}
	/* After a mailbox was renamed or deleted, the next plan decides. */
	if (code == MAIL_OK || code == MAIL_NO_MAILBOX || code == MAIL_NO_TARGET)
		return true;
	(void)email_refuse_with(c, &e->step.error);
	return give_up_edit(c, e);
}

/* Changes that share a commit reserve its space together, so a full disk may refuse many removals and accept each. */
static void retry_removals_singly(struct call *c, struct mail_step *const *steps, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const struct email_change *change = steps[i]->arg;

		if (steps[i]->error.code == MAIL_NO_SPACE && change->phase == PHASE_EXPUNGE &&
		    !mail_task_run(&c->task, &steps[i], 1))
			return;
	}
}

/* *IS_LAST_R: all edits are finished. */
static bool run_edit_round(struct call *c, struct email_edit *edits, size_t count, struct arena *a, size_t *planned,
                           bool *is_last_r)
{
	struct mail_step **steps = arena_array(a, count, sizeof(*steps));
	size_t running = 0;

	for (struct email_edit *e = edits; e < edits + count; e++) {
		while (!e->is_finished && !plan_edit(c, e, a, planned)) {
			if (!give_up_edit(c, e))
				return false;
		}
		if (!e->is_finished)
			steps[running++] = &e->step;
	}
	*is_last_r = running == 0;
	if (running == 0)
		return true;
	if (!mail_task_run(&c->task, steps, running))
		retry_removals_singly(c, steps, running);
	for (struct email_edit *e = edits; e < edits + count; e++) {
		if (!e->is_finished && !take_step_result(c, e))
			return false;
	}
	return jmap_updated_ledger(c) != NULL;
}

bool email_edits_run(struct call *c, struct email_edit *edits, size_t count, size_t *planned)
{
	bool ok = true, is_last = false;

	for (struct email_edit *e = edits; e < edits + count; e++) {
		const uint32_t email = ledger_find_email(jmap_ledger(c), bytes_of(e->id));

		resume_edit(c, e);
		if (email != 0)
			prepare_goals(c, e, email);
		if (call_has_failed(c) || (c->refusal != NULL && !give_up_edit(c, e)))
			return false;
	}
	while (ok && !is_last) {
		struct arena a = { 0 };

		ok = run_edit_round(c, edits, count, &a, planned, &is_last);
		arena_fini(&a);
	}
	return ok && check_none_is_half_done(c, edits, count);
}

bool email_edit_check(struct call *c, struct email_edit *e, uint32_t email)
{
	struct email_plan p = { .goal = &e->goal, .checks_limits = true };
	struct arena a = { 0 };
	bool ok;

	prepare_goals(c, e, email);
	ok = c->refusal == NULL && email_plan_make(c, email, &p, &a);
	arena_fini(&a);
	return ok;
}
