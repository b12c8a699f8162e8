/* jmap_call.c - the responses and errors of a call, and its access to the account. */
#include "jmap_dispatch.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "imap_writer.h"
#include "log.h"

#define MAX_DESCRIPTION 512
#define JMAP_CHARGE_UNIT (64u << 10) /* so that small calls touch no shared counter, and are never refused */

json_t *jmap_keep(struct jmap_call *c, json_t *value)
{
	if (c->kept == NULL)
		c->kept = json_array();
	if (value != NULL)
		(void)json_array_append_new(c->kept, value);
	return value;
}

bool jmap_try_charge(struct jmap_call *c, enum jmap_memory use, size_t bytes)
{
	struct inflight *budget = &c->backend->mail.inflight;
	struct inflight_user *user;
	bool fits;

	bytes -= bytes % JMAP_CHARGE_UNIT;
	if (bytes <= c->charged[use])
		return true;
	user = inflight_user_get(budget, c->head.user);
	fits = inflight_charge(budget, user, &c->share, c->share.bytes + bytes - c->charged[use]);
	inflight_user_release(budget, &user);
	if (fits)
		c->charged[use] = bytes;
	return fits;
}

bool jmap_charge(struct jmap_call *c, enum jmap_memory use, size_t bytes)
{
	return jmap_try_charge(c, use, bytes) || jmap_fail(c, "serverUnavailable", "%s", c->share.refusal);
}

/* ---- responses ---- */

static void add_untagged_response(struct jmap_call *c, const char *name, struct bytes arguments)
{
	buffer_add_str(&c->responses, "* XJMAP ");
	imap_write_astring(&c->responses, bytes_of(name), false);
	buffer_add_u8(&c->responses, ' ');
	imap_write_literal_head(&c->responses, arguments.n, false);
	buffer_add(&c->responses, arguments);
	buffer_add_str(&c->responses, "\r\n");
}

bool jmap_respond_text(struct jmap_call *c, const char *name, struct bytes arguments)
{
	if (c->responses.n + arguments.n > JMAP_MAX_RESPONSE_BYTES)
		return jmap_fail(c, "requestTooLarge", "The response would have more than %u bytes.",
		                 JMAP_MAX_RESPONSE_BYTES);
	add_untagged_response(c, name != NULL ? name : c->head.method, arguments);
	return true;
}

bool jmap_respond(struct jmap_call *c, const char *name, json_t *arguments)
{
	struct buffer text = { 0 };
	bool ok;

	if (json_object_get(c->head.arguments, "accountId") != NULL)
		(void)json_object_set_new(arguments, "accountId", json_string(c->head.account_id));
	jmap_json_write(&text, arguments);
	ok = jmap_respond_text(c, name, buffer_bytes(&text));
	buffer_fini(&text);
	json_decref(arguments);
	return ok;
}

void jmap_respond_error(struct jmap_call *c)
{
	struct buffer text = { 0 };

	if (c->error == NULL)
		return;
	jmap_json_write(&text, c->error);
	add_untagged_response(c, "error", buffer_bytes(&text));
	buffer_fini(&text);
}

/* ---- errors ---- */

__attribute__((format(printf, 2, 0))) static json_t *described_error(const char *type, const char *format, va_list args)
{
	char description[MAX_DESCRIPTION];

	(void)vsnprintf(description, sizeof(description), format, args);
	return jmap_error(type, description);
}

bool jmap_has_failed(const struct jmap_call *c)
{
	return c->error != NULL;
}

bool jmap_fail(struct jmap_call *c, const char *type, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (c->error == NULL)
		c->error = described_error(type, format, args);
	va_end(args);
	return false;
}

bool jmap_fail_with(struct jmap_call *c, const struct mail_error *e)
{
	const enum fault_kind kind = e->why.kind;

	switch (e->code) {
	case MAIL_NOT_MASTER:
	case MAIL_OUTCOME_UNKNOWN:
	case MAIL_INDEXING:
	case MAIL_GROUPS_UNKNOWN:
		c->interruption = e->code;
		return jmap_fail(c, "serverUnavailable", "%s", e->why.what);
	case MAIL_UNAVAILABLE:
	case MAIL_IN_USE:
	case MAIL_NO_SPACE:
		return jmap_fail(c, "serverUnavailable", "%s", e->why.what);
	case MAIL_DENIED:
		return jmap_fail(c, "forbidden", "%s", e->why.what);
	case MAIL_FAULT:
		if (kind == FAULT_CLIENT || kind == FAULT_LIMIT || kind == FAULT_TRANSIENT)
			return jmap_fail(c, kind == FAULT_TRANSIENT ? "serverUnavailable" : "serverFail", "%s",
			                 e->why.what);
		log_event(LOG_ERROR, "jmap.call.failed", LOG_STR("user", c->head.user),
		          LOG_STR("method", c->head.method), LOG_FAULT(&e->why));
		return jmap_fail(c, "serverFail", "the mail store has a problem");
	default:
		return jmap_fail(c, "serverFail", "%s", e->why.what);
	}
}

bool jmap_refuse(struct jmap_call *c, const char *type, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	json_decref(c->refusal);
	c->refusal = described_error(type, format, args);
	va_end(args);
	return false;
}

bool jmap_refuse_property(struct jmap_call *c, const char *property, const char *format, ...)
{
	json_t *properties = json_object_get(c->refusal, "properties");
	va_list args;

	if (properties == NULL) {
		va_start(args, format);
		json_decref(c->refusal);
		c->refusal = described_error("invalidProperties", format, args);
		va_end(args);
		properties = json_array();
		(void)json_object_set_new(c->refusal, "properties", properties);
	}
	if (json_array_size(properties) < JMAP_MAX_SET && !jmap_list_has(properties, property))
		(void)json_array_append_new(properties, jmap_string(bytes_of(property)));
	return false;
}

/* NULL: the error is not about one object. */
static const char *set_error_type(enum mail_code code)
{
	switch (code) {
	case MAIL_NO_MAILBOX:
	case MAIL_NO_TARGET:
	case MAIL_EXPUNGED:
		return "notFound";
	case MAIL_DENIED:
		return "forbidden";
	case MAIL_EXISTS:
	case MAIL_CANNOT:
	case MAIL_BAD_SPECIAL_USE:
	case MAIL_NO_PART:
	case MAIL_HAS_NUL:
		return "invalidProperties";
	case MAIL_TOO_BIG:
		return "tooLarge";
	case MAIL_LIMIT:
	case MAIL_OVER_QUOTA:
	case MAIL_NO_SPACE:
		return "overQuota";
	case MAIL_IN_USE:
	case MAIL_UNAVAILABLE:
		return "serverUnavailable";
	case MAIL_DAMAGED:
	case MAIL_ABORTED:
		return "serverFail";
	default:
		return NULL;
	}
}

bool jmap_refuse_with(struct jmap_call *c, const struct mail_error *e)
{
	const char *type = set_error_type(e->code);

	if (e->code == MAIL_OVER_QUOTA)
		atomic_fetch_add(&c->backend->counters.over_quota, 1);
	return type != NULL ? jmap_refuse(c, type, "%s", e->why.what) : jmap_fail_with(c, e);
}

json_t *jmap_take_refusal(struct jmap_call *c)
{
	json_t *refusal = c->refusal;

	c->refusal = NULL;
	return refusal;
}

/* ---- reading ---- */

static struct ledger *fail_without_ledger(struct jmap_call *c, const struct mail_error *e)
{
	jmap_close_ledger(c);
	if (e->code == MAIL_NO_MAILBOX)
		(void)jmap_fail(c, "accountNotFound", "The account has no mailbox that you may see.");
	else
		(void)jmap_fail_with(c, e);
	return NULL;
}

struct ledger *jmap_ledger(struct jmap_call *c)
{
	struct mail_error e;

	if (c->ledger == NULL)
		c->ledger = ledger_open(&c->task, c->root, bytes_of(c->head.user_id), &e);
	return c->ledger != NULL ? c->ledger : fail_without_ledger(c, &e);
}

struct ledger *jmap_updated_ledger(struct jmap_call *c)
{
	struct mail_error e;

	if (c->ledger == NULL)
		return jmap_ledger(c);
	return ledger_update(c->ledger, &e) ? c->ledger : fail_without_ledger(c, &e);
}

void jmap_close_ledger(struct jmap_call *c)
{
	ledger_close(&c->ledger);
}

bool jmap_has_ledger(const struct jmap_call *c)
{
	return c->ledger != NULL;
}

struct store_view *jmap_view(struct jmap_call *c)
{
	struct mail_error e = { .code = MAIL_FAULT };
	struct store_view *v = mail_view(&c->task.user, &e.why);

	if (v == NULL)
		(void)jmap_fail_with(c, &e);
	return v;
}

json_t *jmap_state(const struct jmap_call *c, const char *type)
{
	char state[LEDGER_STATE_MAX];

	ledger_state(c->ledger, type, state);
	return json_string(state);
}
