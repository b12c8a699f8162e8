/* email_edit.h - brings emails to their goals.
 *
 * All emails of a call advance together in rounds, so that they share commits. In each round every email gets the first
 * change of a new plan, which is made from the updated ledger. An email is finished when that plan is empty, so a copy
 * that another client has moved meanwhile is found again. After a failure the goal becomes the email's earlier state.
 *
 * What has been reached leaves the goal, so that later changes by other clients or by Sieve scripts stay. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_EDIT_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_EDIT_H

#include "email_plan.h"

/* The actions (call_place) of an email. It can need any number of changes, so only the milestones among them have a
 * place, and a resent call continues after the last milestone. */
enum email_milestone {
	MILESTONE_BEGUN,                                      /* its first change, unless that has one of the others */
	MILESTONE_PHASE,                                      /* plus a phase: the last change of that phase */
	MILESTONE_COMPLETE = MILESTONE_PHASE + PHASE_EXPUNGE, /* its last change */
	MILESTONE_UNDO, /* the first change that takes the others back, which makes their milestones void */
	EMAIL_MILESTONES,
};

struct email_edit {
	/* Set by the caller, who zeroes the rest. */
	unsigned object;
	const char *id;
	struct email_goal goal; /* its objects are changed */
	bool is_new;            /* the call has created it, so a failure destroys it */

	/* The result. Both last as long as the call. */
	json_t *refusal;  /* NULL: it has succeeded */
	json_t *expected; /* the keywords and mailboxIds that the client expects now; NULL if it had no email */

	/* Private. */
	struct email_goal earlier;
	unsigned used_places, skipped_phases; /* sets of bits */
	unsigned milestone;                   /* of STEP */
	size_t rounds_left;
	bool has_planned, was_begun, has_effect, is_undoing, is_finished, is_half_done;
	bool ends_phase; /* STEP does */
	struct email_change change;
	struct mail_step step;
};

/* Run COUNT edits of different emails. *PLANNED counts the changes of the whole call. The ledger is open, and is up to
 * date afterwards. False: the call has failed. */
bool email_edits_run(struct call *c, struct email_edit *edits, size_t count, size_t *planned);
/* Check the goal of E for EMAIL without changing anything. E cannot be run afterwards. False: it is refused. */
bool email_edit_check(struct call *c, struct email_edit *e, uint32_t email);

#endif
