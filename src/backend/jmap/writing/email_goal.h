/* email_goal.h - the keywords and mailboxes that a client wants an email to have. Errors are as in jmap_call.h. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_GOAL_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_GOAL_H

#include "jmap_call.h"

#define EMAIL_MAX_KEYWORDS 256

/* The wanted members of a set. */
struct wanted_set {
	json_t *named; /* an object: true for a member, false for none. It lasts as long as the call */
	bool is_exact; /* all others are to be removed; otherwise they stay as they are */
};

struct email_goal {
	struct wanted_set keywords;  /* in lower case */
	struct wanted_set mailboxes; /* by id */
	bool may_vanish;             /* it may be left without a mailbox, which destroys it */
};

/* A goal that changes nothing. */
struct email_goal email_goal_new(struct call *c);
/* Read keywords and mailboxIds from the Email or EmailImport object GIVEN. */
bool email_goal_read(struct call *c, json_t *given, struct email_goal *goal);
/* Read them from PATCH. Its other paths are added to the object REST. Neither function looks at the store. */
bool email_goal_read_patch(struct call *c, json_t *patch, struct email_goal *goal, json_t *rest);

/* email_immutable.c: check that PATCH would leave the other properties of EMAIL, in the open ledger, as they are. The
 * bytes that this examines are added to *WORK. */
bool email_check_immutable(struct call *c, uint32_t email, json_t *patch, uint64_t *work);
/* Refuse the current object if the call's WORK is over JMAP_MAX_READ_BYTES. */
bool email_check_work(struct call *c, uint64_t work);

/* Whether NAME is to be in the set, given whether it is now. */
bool wanted_set_has(const struct wanted_set *s, const char *name, bool is_member);
/* Change the object MEMBERS, whose values are true, as S demands. Returns MEMBERS. */
json_t *wanted_set_apply(const struct wanted_set *s, json_t *members);

/* A new object whose keys are the keywords of SET (ledger_keywords()). */
json_t *email_keywords_in(const struct ledger *l, uint32_t set);
/* New objects with the current values of these properties. */
json_t *email_current_keywords(const struct ledger *l, uint32_t email);
json_t *email_current_mailboxes(const struct ledger *l, uint32_t email);

#endif
