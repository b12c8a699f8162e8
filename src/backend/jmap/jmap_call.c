/* jmap_call.c - SetErrors, creation ids, and access to the ledger. */
#include "jmap_call.h"

#include "json.h"

bool jmap_refuse(struct call *c, const char *type, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	json_decref(c->refusal);
	c->refusal = call_new_error(type, format, args);
	va_end(args);
	return false;
}

bool jmap_refuse_property(struct call *c, const char *property, const char *format, ...)
{
	json_t *properties = json_object_get(c->refusal, "properties");
	va_list args;

	if (properties == NULL) {
		va_start(args, format);
		json_decref(c->refusal);
		c->refusal = call_new_error("invalidProperties", format, args);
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

bool jmap_refuse_with(struct call *c, const struct mail_error *e)
{
	const char *type = set_error_type(e->code);

	if (e->code == MAIL_OVER_QUOTA)
		atomic_fetch_add(&c->backend->counters.over_quota, 1);
	if (mail_error_cause(e) != CAUSE_UNNAMED)
		call_note_cause(c, mail_error_cause(e));
	return type != NULL ? jmap_refuse(c, type, "%s", e->why.what) : call_fail_with(c, e);
}

json_t *jmap_take_refusal(struct call *c)
{
	json_t *refusal = c->refusal;

	c->refusal = NULL;
	return refusal;
}

const struct mail_step *jmap_change(struct call *c, struct call_place place, mail_step_fn *start, void *arg)
{
	struct mail_step *s = call_step(c, place, start, arg);

	if (call_has_failed(c))
		return NULL;
	return mail_task_run(&c->task, &s, 1) || jmap_refuse_with(c, &s->error) ? s : NULL;
}

/* ---- ids ---- */

struct bytes jmap_resolve_id(const struct call *c, struct bytes id)
{
	const json_t *created = id.n > 1 && id.p[0] == '#'
	                                ? json_object_getn(c->head.created_ids, (const char *)id.p + 1, id.n - 1)
	                                : NULL;

	return json_is_string(created) ? jmap_bytes(created) : id;
}

bool jmap_ids_argument(struct call *c, const char *name, size_t max, json_t **value)
{
	json_t *given = NULL, *ids, *added;

	if (!call_argument(c, name, JSON_ARRAY, &given))
		return false;
	if (given == NULL)
		return true;
	if (json_array_size(given) > max)
		return call_fail(c, "requestTooLarge", "%s has more than %zu ids.", name, max);
	ids = call_keep(c, json_array());
	added = call_keep(c, json_object());
	for (size_t i = 0; i < json_array_size(given); i++) {
		const struct bytes id = jmap_resolve_id(c, jmap_bytes(json_array_get(given, i)));

		if (id.p == NULL)
			return call_fail(c, "invalidArguments", "%s must be an array of ids.", name);
		if (json_object_getn(added, (const char *)id.p, id.n) != NULL)
			continue;
		(void)json_object_setn_new_nocheck(added, (const char *)id.p, id.n, json_true());
		(void)json_array_append_new(ids, jmap_string(id));
	}
	*value = ids;
	return true;
}

/* ---- reading ---- */

static struct ledger *fail_without_ledger(struct call *c, const struct mail_error *e)
{
	jmap_close_ledger(c);
	if (e->code == MAIL_NO_MAILBOX)
		(void)call_fail(c, "accountNotFound", "The account has no mailbox that you may see.");
	else
		(void)call_fail_with(c, e);
	return NULL;
}

struct ledger *jmap_ledger(struct call *c)
{
	struct mail_error e;

	if (c->ledger == NULL)
		c->ledger = ledger_open(&c->task, c->root, bytes_of(c->head.user_id), &e);
	return c->ledger != NULL ? c->ledger : fail_without_ledger(c, &e);
}

struct ledger *jmap_updated_ledger(struct call *c)
{
	struct mail_error e;

	if (c->ledger == NULL)
		return jmap_ledger(c);
	return ledger_update(c->ledger, &e) ? c->ledger : fail_without_ledger(c, &e);
}

void jmap_close_ledger(struct call *c)
{
	struct mail_error e;

	if (!ledger_is_intact(c->ledger, &e))
		(void)call_fail_with(c, &e);
	ledger_close(&c->ledger);
}

bool jmap_has_ledger(const struct call *c)
{
	return c->ledger != NULL;
}

/* ---- /get ---- */

void jmap_list_begin(struct call *c, struct buffer *text, const char *type)
{
	buffer_add_u8(text, '{');
	json_key_string(text, "accountId", bytes_of(c->head.account_id));
	if (type != NULL)
		json_key_string(text, "state", jmap_bytes(call_keep(c, jmap_state(c, type))));
	buffer_add_str(text, ",\"list\":[");
}

bool jmap_list_respond(struct call *c, struct buffer *text, const json_t *not_found)
{
	bool ok;

	buffer_add_str(text, "],\"notFound\":");
	jmap_json_write(text, not_found);
	buffer_add_u8(text, '}');
	ok = !call_has_failed(c) && call_respond_text(c, NULL, buffer_bytes(text));
	buffer_fini(text);
	return ok;
}
