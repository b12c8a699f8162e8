/* dav_request.c - the fields and the body of a request, and its response. */
#include "dav_request.h"

#include <stdarg.h>
#include <stdio.h>

#include "http_message.h"
#include "log.h"

struct bytes dav_field(const struct dav_request *r, const char *name)
{
	return json_get_bytes(r->head.fields, name);
}

bool dav_prefers(const struct dav_request *r, const char *token)
{
	return http_list_has(dav_field(r, "prefer"), bytes_of(token));
}

bool dav_read_depth(struct dav_request *r, unsigned *depth)
{
	const struct bytes text = dav_field(r, "depth");

	if (bytes_equal_str(text, "0") || bytes_equal_str(text, "1"))
		*depth = (unsigned)(text.p[0] - '0');
	else if (bytes_equal_nocase_str(text, "infinity"))
		*depth = DAV_INFINITY;
	else if (text.n > 0)
		return dav_fail(r, 400, NULL, "Depth must be 0, 1 or infinity");
	return true;
}

bool dav_read_xml(struct dav_request *r, const struct xml_node **root_r)
{
	struct fault why;

	*root_r = NULL;
	if (r->body.n > DAV_MAX_XML_BYTES)
		return dav_fail(r, 413, NULL, "the XML of a request can have at most %u bytes", DAV_MAX_XML_BYTES);
	return r->body.n == 0 || (*root_r = xml_parse(r->body, r->arena, &why)) != NULL ||
	       dav_fail(r, 400, NULL, "%s", why.what);
}

bool dav_require(struct dav_request *r, const struct collection *c, acl_rights_t rights, const char *privilege)
{
	struct buffer condition = { 0 };

	if ((c->rights & rights) == rights)
		return true;
	buffer_add_str(&condition, "<D:need-privileges><D:resource>");
	dav_add_href(&condition,
	             c == &r->collection ? r->head.target.href
	                                 : dav_href_of(&r->task->user.names, c->mailbox.name, r->arena),
	             BYTES_NONE);
	buffer_addf(&condition, "<D:privilege><%s/></D:privilege></D:resource></D:need-privileges>", privilege);
	return dav_fail(r, 403, arena_adopt_str(r->arena, &condition), "you do not have the right to do this");
}

bool dav_check_state(struct dav_request *r, const struct dav_state *state)
{
	const bool is_read = bytes_has_word(BYTES_LIT("GET HEAD"), bytes_of(r->head.method));
	const char *field;
	const unsigned status = dav_check_conditions(r->head.fields, is_read, state, &field);

	if (status == 304) {
		buffer_clear(r->out);
		return !dav_respond(r, status, NULL);
	}
	return status == 0 ||
	       dav_fail(r, status, NULL, "the field %s %s", field, status == 400 ? "is malformed" : "does not hold");
}

struct dav_state dav_state_of(const struct collection *c, const struct resource *resource)
{
	if (resource == NULL)
		return (struct dav_state){ .sync_token = c->sync_token };
	return (struct dav_state){ .exists = true,
		                   .etag = bytes_of(resource->etag),
		                   .schedule_tag = resource->schedule_tag,
		                   .sync_token = c->sync_token,
		                   .modified = resource->message.internaldate };
}

/* The If field can name the sync token, which may have changed while the request waited for the lock. */
static bool refresh_sync_token(struct dav_request *r)
{
	struct collection now;
	struct mail_error e;

	if (!r->has_collection || r->collection.colleagues != NULL || dav_field(r, "if").n == 0)
		return true;
	if (!collection_find(r->task, r->head.target.mailbox, &now, &e))
		return dav_fail_with(r, &e);
	r->collection.sync_token = now.sync_token;
	return true;
}

bool dav_run_locked(struct dav_request *r, dav_handler *change)
{
	struct collection_lock *lock = collection_lock(r->task, r->call->root);
	const bool ok = refresh_sync_token(r) && change(r);

	collection_unlock(&lock);
	return ok;
}

void dav_set_field(struct dav_request *r, const char *name, struct bytes value)
{
	(void)json_object_set_new(r->fields, name, jmap_string(value));
}

void dav_set_tag(struct dav_request *r, const char *name, struct bytes tag)
{
	if (tag.n > 0)
		dav_set_field(r, name, bytes_of(arena_printf(r->arena, "\"%.*s\"", BYTES_FMT(tag))));
}

bool dav_respond(struct dav_request *r, unsigned status, const char *type)
{
	r->status = status;
	if (type != NULL)
		dav_set_field(r, "Content-Type", bytes_of(type));
	return true;
}

bool dav_fail(struct dav_request *r, unsigned status, const char *condition, const char *format, ...)
{
	char text[2 * FAULT_WHAT_MAX];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	buffer_clear(r->out);
	(void)json_object_clear(r->fields);
	if (status == 503)
		dav_set_field(r, "Retry-After", BYTES_LIT("5"));
	if (status == 405)
		dav_set_field(r, "Allow", BYTES_LIT("OPTIONS, PROPFIND, PROPPATCH, REPORT"));
	dav_add_error(r->out, condition, bytes_of(text));
	return !dav_respond(r, status, DAV_XML_TYPE);
}

static bool fail_with_fault(struct dav_request *r, const struct fault *why)
{
	if (why->kind == FAULT_CLIENT || why->kind == FAULT_LIMIT || why->kind == FAULT_TRANSIENT)
		return dav_fail(r, why->kind == FAULT_TRANSIENT ? 503 : 403, NULL, "%s", why->what);
	log_event(LOG_ERROR, "dav.request.failed", LOG_STR("user", r->call->head.user),
	          LOG_STR("method", r->head.method), LOG_FAULT(why));
	return dav_fail(r, 500, NULL, "the store has a problem");
}

/* Such an error counts against the master unless it names another cause. */
static bool is_error_of_server(const struct mail_error *e)
{
	if (e->code == MAIL_FAULT)
		return e->why.kind != FAULT_CLIENT && e->why.kind != FAULT_LIMIT;
	return e->code == MAIL_UNAVAILABLE || e->code == MAIL_STORE_FAILED;
}

bool dav_fail_with(struct dav_request *r, const struct mail_error *e)
{
	if (is_error_of_server(e) || mail_error_cause(e) != CAUSE_UNNAMED)
		call_note_cause(r->call, mail_error_cause(e));
	switch (e->code) {
	case MAIL_NOT_MASTER:
	case MAIL_OUTCOME_UNKNOWN:
	case MAIL_INDEXING:
	case MAIL_GROUPS_UNKNOWN:
		return call_fail_with(r->call, e);
	case MAIL_NO_MAILBOX:
	case MAIL_NO_TARGET:
		return dav_fail(r, 404, NULL, "there is no such collection");
	case MAIL_EXISTS:
		return dav_fail(r, 405, "<D:resource-must-be-null/>", "%s", e->why.what);
	case MAIL_DENIED:
	case MAIL_CANNOT:
	case MAIL_HAS_NUL:
		return dav_fail(r, 403, NULL, "%s", e->why.what);
	case MAIL_OVER_QUOTA:
		atomic_fetch_add(&r->call->backend->counters.over_quota, 1);
		return dav_fail(r, 507, "<D:quota-not-exceeded/>", "%s", e->why.what);
	case MAIL_NO_SPACE:
		return dav_fail(r, 507, "<D:sufficient-disk-space/>", "%s", e->why.what);
	case MAIL_LIMIT:
	case MAIL_TOO_BIG:
		return dav_fail(r, 507, NULL, "%s", e->why.what);
	case MAIL_EXPUNGED:
	case MAIL_IN_USE:
	case MAIL_UNAVAILABLE:
		return dav_fail(r, 503, NULL, "%s", e->why.what);
	case MAIL_FAULT:
		return fail_with_fault(r, &e->why);
	default:
		return dav_fail(r, 500, NULL, "%s", e->why.what);
	}
}

bool dav_refuse(struct dav_request *r, const struct dav_refusal *refusal)
{
	return dav_fail(r, 403, refusal->condition, "%s", refusal->why.what);
}

bool dav_has_room(struct dav_request *r)
{
	return r->out->n < DAV_MAX_RESPONSE_BYTES && !atomic_load(&r->task->is_abandoned) &&
	       call_try_charge(r->call, CALL_MEMORY_RESPONSE, r->out->n);
}

bool dav_reserve(struct dav_request *r, uint64_t bytes)
{
	return call_try_charge(r->call, CALL_MEMORY_RESPONSE,
	                       bytes < DAV_MAX_RESPONSE_BYTES ? bytes : DAV_MAX_RESPONSE_BYTES);
}

/* The user's connections and the request itself also take some of the share, so only half of it is relied on. */
bool dav_may_fit_later(const struct dav_request *r, uint64_t bytes)
{
	const struct inflight *budget = &r->call->backend->mail.inflight;

	return bytes < DAV_MAX_RESPONSE_BYTES &&
	       (bytes <= atomic_load(&budget->user_max) / 2 || bytes <= atomic_load(&budget->message_max) / 2);
}

bool dav_fail_for_memory(struct dav_request *r)
{
	call_note_cause(r->call, inflight_cause(r->call->share.refusal));
	return dav_fail(r, 503, NULL, "%s", r->call->share.refusal);
}

bool dav_fail_for_room(struct dav_request *r, uint64_t bytes)
{
	if (r->call->share.refusal != NULL && dav_may_fit_later(r, bytes))
		return dav_fail_for_memory(r);
	return dav_fail(r, 507, "<D:number-of-matches-within-limits/>",
	                "the response exceeds %u MiB or your share of memory; ask for less, or use sync-collection",
	                DAV_MAX_RESPONSE_BYTES >> 20);
}
