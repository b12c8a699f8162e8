/* mail_error.c - the store's results as errors of the mail layer. */
#include "mail_error.h"

#include <stdarg.h>
#include <stdio.h>

static enum cause cause_of_mail_code(enum mail_code code)
{
	switch (code) {
	case MAIL_GROUPS_UNKNOWN:
		return CAUSE_LOOKUP;
	case MAIL_IN_USE:
	case MAIL_ABORTED:
		return CAUSE_CONFLICT;
	case MAIL_NO_SPACE:
		return CAUSE_DISK_FULL;
	case MAIL_DAMAGED:
		return CAUSE_DAMAGED;
	case MAIL_INDEXING:
		return CAUSE_NOT_READY;
	case MAIL_STORE_FAILED:
		return CAUSE_STORE_FAILED;
	default:
		return CAUSE_UNNAMED;
	}
}

enum cause mail_error_cause(const struct mail_error *e)
{
	const enum cause cause = fault_cause(&e->why);

	if (e->code == MAIL_OK)
		return CAUSE_UNNAMED;
	if (cause != CAUSE_UNNAMED)
		return cause;
	return e->code == MAIL_FAULT && e->why.kind == FAULT_OPERATOR ? CAUSE_STORE_FAILED : CAUSE_UNNAMED;
}

enum cause store_result_cause(enum store_result result)
{
	switch (result) {
	case STORE_NO_SPACE:
		return CAUSE_DISK_FULL;
	case STORE_FEW_COPIES:
		return CAUSE_FEW_COPIES;
	case STORE_DAMAGED:
		return CAUSE_DAMAGED;
	case STORE_FAILED:
		return CAUSE_STORE_FAILED;
	default:
		return CAUSE_UNNAMED;
	}
}

bool mail_fail(struct mail_error *e, enum mail_code code, const char *fmt, ...)
{
	char text[FAULT_WHAT_MAX];
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	e->code = code;
	e->limit = (struct limit_hit){ 0 };
	(void)fault_set(&e->why, FAULT_CLIENT, "%s", text);
	return fault_set_cause(&e->why, cause_of_mail_code(code));
}

bool mail_unavailable(struct mail_error *e, enum cause cause, const char *text)
{
	(void)mail_fail(e, MAIL_UNAVAILABLE, "%s", text);
	return fault_set_cause(&e->why, cause);
}

bool mail_fail_with(struct mail_error *e, const struct fault *why)
{
	*e = (struct mail_error){ .code = MAIL_FAULT, .why = *why };
	return false;
}

bool mail_fail_limit(struct mail_error *e, const struct limit_hit *hit)
{
	struct arena a = { 0 };

	(void)mail_fail(e, MAIL_LIMIT, "%s", limit_hit_text(hit, &a));
	e->limit = *hit;
	arena_fini(&a);
	return false;
}

bool mail_fail_expunged(struct mail_error *e)
{
	return mail_fail(e, MAIL_EXPUNGED, "a message was expunged meanwhile");
}

bool mail_fail_too_big(struct mail_error *e)
{
	return mail_fail(e, MAIL_TOO_BIG, "the message would be larger than a message may be");
}

bool mail_store_succeeded(enum store_result result, struct mail_error *e)
{
	switch (result) {
	case STORE_OK:
		return true;
	case STORE_NO_MAILBOX:
		return mail_fail(e, MAIL_NO_MAILBOX, "no such mailbox");
	case STORE_EXISTS:
		return mail_fail(e, MAIL_EXISTS, "there is a mailbox of that name");
	case STORE_CONFLICT:
		return mail_fail(e, MAIL_IN_USE, "it was changed meanwhile, try again");
	case STORE_BAD:
		return mail_fail(e, MAIL_CANNOT, "that name or keyword cannot be");
	case STORE_LIMIT:
		return mail_fail_limit(e, &(struct limit_hit){ 0 });
	case STORE_OVER_QUOTA:
		return mail_fail(e, MAIL_OVER_QUOTA, "over quota");
	case STORE_NO_SPACE:
		return mail_fail(e, MAIL_NO_SPACE, "no space left");
	case STORE_NOT_MASTER:
		return mail_fail(e, MAIL_NOT_MASTER, "not the master any more");
	case STORE_GONE:       /* never of an intent */
	case STORE_FEW_COPIES: /* only of deliveries */
	case STORE_DAMAGED:
	case STORE_FAILED:
		break;
	}
	(void)mail_fail(e, MAIL_STORE_FAILED, "the mail store has a problem");
	return fault_set_cause(&e->why, store_result_cause(result));
}

bool mail_outcome_is_unknown(enum store_result result, bool had_no_effect)
{
	return (result == STORE_NOT_MASTER || result == STORE_FAILED) && !had_no_effect;
}

bool mail_request_succeeded(const struct member_request *r, struct mail_error *e)
{
	const struct intent_answer *a = &r->answer;

	if (mail_outcome_is_unknown(a->result, r->had_no_effect))
		return mail_fail(e, MAIL_OUTCOME_UNKNOWN, "the change may or may not have been made");
	if (a->result == STORE_LIMIT)
		return mail_fail_limit(e, &a->limit);
	if (a->result == STORE_NO_MAILBOX && a->no_target)
		return mail_fail(e, MAIL_NO_TARGET, "no such mailbox");
	return mail_store_succeeded(a->result, e);
}

bool mail_is_within(const struct config *cfg, const char *key, uint64_t value, const char *reason, struct mail_error *e)
{
	const struct limit_hit hit = { reason, key, config_number(cfg, key) };

	return value <= hit.value || mail_fail_limit(e, &hit);
}
