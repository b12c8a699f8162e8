/* call.c - the responses, errors and memory of a call, and the steps before and after its handler. */
#include "call.h"

#include <stdio.h>
#include <string.h>

#include "account.h"
#include "ledger.h"
#include "log.h"
#include "registry.h"
#include "registry_link.h"
#include "suspect.h"

#define MAX_DESCRIPTION 512
#define CALL_CHARGE_UNIT (64u << 10) /* so that small calls touch no shared counter, and are never refused */

json_t *call_keep(struct call *c, json_t *value)
{
	if (c->kept == NULL)
		c->kept = json_array();
	if (value != NULL)
		(void)json_array_append_new(c->kept, value);
	return value;
}

bool call_try_charge(struct call *c, enum call_memory use, size_t bytes)
{
	struct inflight *budget = &c->task.shard->server->inflight;
	struct inflight_user *user;
	bool fits;

	bytes -= bytes % CALL_CHARGE_UNIT;
	if (bytes <= c->charged[use])
		return true;
	user = inflight_user_get(budget, c->head.user);
	fits = inflight_charge(budget, user, &c->share, c->share.bytes + bytes - c->charged[use]);
	inflight_user_release(budget, &user);
	if (fits)
		c->charged[use] = bytes;
	return fits;
}

bool call_charge(struct call *c, enum call_memory use, size_t bytes)
{
	return call_try_charge(c, use, bytes) ||
	       call_unavailable(c, inflight_cause(c->share.refusal), c->share.refusal);
}

/* ---- responses ---- */

bool call_respond_text(struct call *c, const char *name, struct bytes arguments)
{
	if (c->responses.n + arguments.n > CALL_MAX_RESPONSE_BYTES)
		return call_fail(c, "requestTooLarge", "The response would have more than %u bytes.",
		                 CALL_MAX_RESPONSE_BYTES);
	call_write_response(&c->responses, name != NULL ? name : c->head.method, arguments);
	return true;
}

bool call_respond(struct call *c, const char *name, json_t *arguments)
{
	struct buffer text = { 0 };
	bool ok;

	if (json_object_get(c->head.arguments, "accountId") != NULL)
		(void)json_object_set_new(arguments, "accountId", json_string(c->head.account_id));
	jmap_json_write(&text, arguments);
	ok = call_respond_text(c, name, buffer_bytes(&text));
	buffer_fini(&text);
	json_decref(arguments);
	return ok;
}

static void add_error_response(struct call *c)
{
	struct buffer text = { 0 };

	if (c->error == NULL)
		return;
	jmap_json_write(&text, c->error);
	call_write_response(&c->responses, "error", buffer_bytes(&text));
	buffer_fini(&text);
}

/* ---- errors ---- */

json_t *call_new_error(const char *type, const char *format, va_list args)
{
	char description[MAX_DESCRIPTION];

	(void)vsnprintf(description, sizeof(description), format, args);
	return jmap_error(type, description);
}

void call_forget_failure(struct call *c)
{
	json_decref(c->error);
	c->error = NULL;
	c->interruption = MAIL_OK;
	c->has_cause = false;
	c->cause = CAUSE_UNNAMED;
}

void call_note_cause(struct call *c, enum cause cause)
{
	if (call_has_failed(c))
		return;
	c->has_cause = true;
	c->cause = cause;
}

bool call_has_failed(const struct call *c)
{
	return c->error != NULL;
}

bool call_fail(struct call *c, const char *type, const char *format, ...)
{
	va_list args;

	if (call_has_failed(c))
		return false;
	if (bytes_starts(bytes_of(type), BYTES_LIT("server")))
		c->has_cause = true;
	va_start(args, format);
	c->error = call_new_error(type, format, args);
	va_end(args);
	return false;
}

bool call_unavailable(struct call *c, enum cause cause, const char *text)
{
	call_note_cause(c, cause);
	return call_fail(c, "serverUnavailable", "%s", text);
}

/* JMAP has only serverFail for many mistakes of a user. */
static enum cause cause_of_call_error(const struct mail_error *e)
{
	if (mail_error_cause(e) != CAUSE_UNNAMED)
		return mail_error_cause(e);
	switch (e->code) {
	case MAIL_UNAVAILABLE:
	case MAIL_NOT_MASTER:
	case MAIL_OUTCOME_UNKNOWN:
	case MAIL_INDEXING:
	case MAIL_STORE_FAILED:
		return CAUSE_UNNAMED;
	case MAIL_FAULT:
		if (e->why.kind == FAULT_LIMIT)
			return CAUSE_USER_LIMIT;
		return e->why.kind == FAULT_CLIENT ? CAUSE_CONFLICT : CAUSE_UNNAMED;
	case MAIL_LIMIT:
	case MAIL_OVER_QUOTA:
	case MAIL_TOO_BIG:
		return CAUSE_USER_LIMIT;
	default:
		return CAUSE_CONFLICT;
	}
}

bool call_fail_with(struct call *c, const struct mail_error *e)
{
	const enum fault_kind kind = e->why.kind;

	if (e->code != MAIL_DENIED)
		call_note_cause(c, cause_of_call_error(e));
	switch (e->code) {
	case MAIL_NOT_MASTER:
	case MAIL_OUTCOME_UNKNOWN:
	case MAIL_INDEXING:
	case MAIL_GROUPS_UNKNOWN:
		c->interruption = e->code;
		return call_fail(c, "serverUnavailable", "%s", e->why.what);
	case MAIL_UNAVAILABLE:
	case MAIL_IN_USE:
	case MAIL_NO_SPACE:
		return call_fail(c, "serverUnavailable", "%s", e->why.what);
	case MAIL_DENIED:
		return call_fail(c, "forbidden", "%s", e->why.what);
	case MAIL_FAULT:
		if (kind == FAULT_CLIENT || kind == FAULT_LIMIT || kind == FAULT_TRANSIENT)
			return call_fail(c, kind == FAULT_TRANSIENT ? "serverUnavailable" : "serverFail", "%s",
			                 e->why.what);
		log_event(LOG_ERROR, "jmap.call.failed", LOG_STR("user", c->head.user),
		          LOG_STR("method", c->head.method), LOG_FAULT(&e->why));
		return call_fail(c, "serverFail", "the mail store has a problem");
	default:
		return call_fail(c, "serverFail", "%s", e->why.what);
	}
}

bool call_fail_with_fault(struct call *c, const struct fault *why)
{
	return call_fail_with(c, &(struct mail_error){ .code = MAIL_FAULT, .why = *why });
}

struct store_view *call_view(struct call *c)
{
	struct mail_error e = { .code = MAIL_FAULT };
	struct store_view *v = mail_view(&c->task.user, &e.why);

	if (v == NULL)
		(void)call_fail_with(c, &e);
	return v;
}

/* ---- running ---- */

const struct call_handler *call_find_handler(const struct call_handler *const *tables, const char *method)
{
	for (size_t i = 0; tables[i] != NULL; i++) {
		for (const struct call_handler *h = tables[i]; h->method != NULL; h++) {
			if (strcmp(h->method, method) == 0)
				return h;
		}
	}
	return NULL;
}

/* A frontend of release 0.3.0 sends no position (position_gate.h), and can receive a new account before this server
 * does. Handlers would then refuse the user's own addresses. A copy that is cut off or cannot be written is not waited
 * for. */
static bool check_user_has_arrived(struct call *c)
{
	const bool is_receiving = registry_is_current() || registry_is_loading();
	struct registry_txn *t = registry_read();
	const bool is_known = registry_version(t, ACCOUNT_RECORDS, bytes_of(c->head.user_id)) != 0;
	struct mail_error e;

	registry_end(&t);
	if (is_known || !is_receiving || c->head.user_id[0] == '\0')
		return true;
	(void)mail_fail(&e, MAIL_INDEXING, "it has not received the user's account yet");
	(void)fault_set_cause(&e.why, CAUSE_DIRECTORY);
	return call_fail_with(c, &e);
}

/* The parser limits the depth. */
static uint64_t hash_call_value(uint64_t key, json_t *value)
{
	const char *name;
	json_t *member;

	key = suspect_hash(key + (uint64_t)json_integer_value(value) + json_is_true(value), jmap_bytes(value));
	for (size_t i = 0; i < json_array_size(value); i++)
		key = hash_call_value(key, json_array_get(value, i));
	json_object_foreach (value, name, member)
		key = hash_call_value(suspect_hash(key, bytes_of(name)), member);
	return key;
}

static bool run_call_handler(struct call *c)
{
	struct suspect s = { .kind = SUSPECT_COMMAND,
		             .size = c->data.n,
		             .user = bytes_of(c->head.user),
		             .what = bytes_of(c->handler->method) };
	const struct bytes parts[] = { s.user, s.what, c->root, c->data };
	struct suspect_scope scope;
	bool ok;

	s.key = hash_call_value(0, c->head.arguments);
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		s.key = suspect_hash(s.key, parts[i]);
	if (suspect_is_left_out(s.key)) {
		call_note_cause(c, CAUSE_SUSPECT);
		return call_fail(c, "serverFail", "This request " SUSPECT_REFUSAL ".");
	}
	suspect_enter(&scope, &s, WAITS_FOR_ANYTHING);
	ok = c->handler->run(c);
	suspect_leave(&scope);
	return ok;
}

void call_run(struct call *c)
{
	const struct call_handler *h = c->handler;
	struct mail_error e;

	c->root = bytes_of(c->head.root);
	c->is_owner = names_is_inbox(&c->task.user.names, c->root, c->task.user.names.user);
	if (!json_is_object(c->head.created_ids))
		c->head.created_ids = call_keep(c, json_object());
	if (h == NULL)
		(void)call_fail(c, "unknownMethod", "The account's server does not know %s.", c->head.method);
	else if ((h->flags & CALL_PERSONAL) != 0 && !c->is_owner)
		(void)call_fail(c, "accountNotSupportedByMethod", "%s works only in your own account.", h->method);
	else if (!check_user_has_arrived(c) || (c->needs_ticket && !call_check_ticket(c)) || !run_call_handler(c))
		(void)call_fail(c, "serverFail", "%s has failed.", h->method); /* unless the handler has said why */
	if (!ledger_is_intact(c->ledger, &e))
		(void)call_fail_with(c, &e);
	ledger_close(&c->ledger);
	add_error_response(c);
}

void call_fini(struct call *c)
{
	if (c->share.bytes > 0)
		(void)inflight_set(&c->task.shard->server->inflight, &c->share, 0);
	json_decref(c->error);
	json_decref(c->refusal);
	json_decref(c->kept);
	buffer_fini(&c->responses);
	buffer_fini(&c->data_out);
	mail_task_fini(&c->task);
}
