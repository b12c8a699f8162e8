/* email_plan.h - the changes of messages that bring an email from its state in the open ledger to a goal. Functions
 * that return false have refused the email or failed the call. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_PLAN_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_PLAN_H

#include "email_goal.h"
#include "mail_messages.h"

/* In the order in which they run: what is likely to fail comes first, and removals come last. */
enum email_phase { PHASE_COPY, PHASE_SET_KEYWORDS, PHASE_CLEAR_KEYWORDS, PHASE_MOVE, PHASE_EXPUNGE, EMAIL_PHASES };

/* One change in one mailbox. */
struct email_change {
	enum email_phase phase;
	struct message_set messages;
	struct flag_change flags;
	struct bytes target; /* of a copy or a move */
	const char *target_id;
};

struct email_plan {
	/* Set by the caller. */
	const struct email_goal *goal; /* its keywords are not exact */
	unsigned skipped;              /* a bit for each phase that is left out */
	bool checks_limits;            /* of keywords; the store checks them too, but one change at a time */
	bool is_undo;                  /* it removes copies that this call has made, which needs no right */

	/* The result. */
	size_t count, count_in[EMAIL_PHASES];
	struct email_change first; /* it borrows from the arena, the ledger and the goal */
};

/* Plan the changes for EMAIL, and check that the user has the rights for all of them. */
bool email_plan_make(struct call *c, uint32_t email, struct email_plan *p, struct arena *a);
/* A step that makes the struct email_change at its ARG. */
mail_step_fn email_change_start;
/* Refuse the current object with the SetError for E, which a change of messages has ended with. */
bool email_refuse_with(struct call *c, const struct mail_error *e);

/* The mailbox ID, if the user may add an email with the keys of KEYWORDS to it. Otherwise 0. */
uint32_t email_find_target(struct call *c, const char *id, json_t *keywords, bool checks_limits);
/* The keys of KEYWORDS, which are borrowed, as flags to add. */
struct flag_change email_flags_of(json_t *keywords, struct arena *a);

#endif
