/* mail_error.h - why the mail layer has not done something. Each protocol maps the code to a reply of its own. */
#ifndef ROOST_MAIL_MAIL_ERROR_H
#define ROOST_MAIL_MAIL_ERROR_H

#include "cause.h"
#include "local_member.h"

enum mail_code {
	MAIL_OK,
	MAIL_NO_MAILBOX,     /* it does not exist, or the user may not know that it does */
	MAIL_NO_TARGET,      /* the same, of the mailbox that messages are added to */
	MAIL_EXPUNGED,       /* a message no longer exists */
	MAIL_DENIED,         /* the user lacks a right */
	MAIL_GROUPS_UNKNOWN, /* the rights depend on the user's groups, which are being looked up: try again */
	MAIL_EXISTS,
	MAIL_IN_USE,          /* another change has interfered: try again */
	MAIL_CANNOT,          /* the request can never succeed */
	MAIL_BAD_SPECIAL_USE, /* it is unknown, or another mailbox has it */
	MAIL_NO_PART,         /* an annotation names a MIME part that its message does not have */
	MAIL_HAS_NUL,         /* a new message contains a NUL byte */
	MAIL_TOO_BIG,         /* a new message is too large */
	MAIL_LIMIT,
	MAIL_OVER_QUOTA,
	MAIL_NO_SPACE,
	MAIL_DAMAGED,         /* a message is damaged, and could not be repaired */
	MAIL_ABORTED,         /* a change of several messages could not be completed */
	MAIL_UNAVAILABLE,     /* why.cause names what is missing: try again */
	MAIL_INDEXING,        /* the account or its ledger is not ready yet: try again */
	MAIL_NOT_MASTER,      /* nothing was done: the request can be sent to the next master */
	MAIL_OUTCOME_UNKNOWN, /* it may have taken effect, so the reply must claim neither success nor failure */
	MAIL_STORE_FAILED,    /* the store has logged the reason */
	MAIL_FAULT,           /* treat WHY by its kind (fault.h); it has not been logged */
};

/* A plain value. */
struct mail_error {
	enum mail_code code;
	struct fault why;       /* why.what is a line for the user, except with MAIL_FAULT */
	struct limit_hit limit; /* with MAIL_LIMIT, if the limit has a name */
	size_t at;              /* with MAIL_HAS_NUL: the index of the message */
};

/* These fill E and return false. E gets the cause that its code implies, if any. */
bool mail_fail(struct mail_error *e, enum mail_code code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* For MAIL_UNAVAILABLE. */
bool mail_unavailable(struct mail_error *e, enum cause cause, const char *text);
bool mail_fail_with(struct mail_error *e, const struct fault *why);
bool mail_fail_limit(struct mail_error *e, const struct limit_hit *hit);
bool mail_fail_expunged(struct mail_error *e);
bool mail_fail_too_big(struct mail_error *e);

/* The cause of E. A fault of the store without one has CAUSE_STORE_FAILED. */
enum cause mail_error_cause(const struct mail_error *e);
/* The cause of a RESULT that is a temporary error; otherwise CAUSE_UNNAMED. */
enum cause store_result_cause(enum store_result result);

/* These return true for success. Otherwise they fill E. */
bool mail_store_succeeded(enum store_result result, struct mail_error *e);
bool mail_request_succeeded(const struct member_request *r, struct mail_error *e);
/* Whether VALUE is at most that of the configuration key KEY. KEY and REASON are static. */
bool mail_is_within(const struct config *cfg, const char *key, uint64_t value, const char *reason,
                    struct mail_error *e);

/* Whether a change with this result may or may not have taken effect. */
bool mail_outcome_is_unknown(enum store_result result, bool had_no_effect);

#endif
