/* email_set.c - Email/set (RFC 8621 section 4.6). Its objects are numbered in the order create, update, destroy. */
#include "compose.h"
#include "email_create.h"
#include "email_edit.h"
#include "jmap_blob.h"
#include "jmap_email_set.h"

struct email_setting {
	struct call *call;
	struct email_outcome outcome;
	unsigned next_object;
	struct email_edit *edits; /* the updates, and then the removals */
	size_t edit_count;
	json_t *updated, *destroyed; /* objects whose keys are the ids that are named */
};

/* ---- create ---- */

struct attachment_reader {
	struct call *call;
	uint64_t work; /* a small part of an attached message costs as much as all of that */
};

static bool read_attached_blob(void *arg, struct bytes id, struct buffer *to)
{
	struct attachment_reader *r = arg;
	struct call *c = r->call;

	if (atomic_load(&c->task.is_abandoned))
		(void)call_fail_with(c, &(struct mail_error){ .code = MAIL_NOT_MASTER });
	return !call_has_failed(c) && r->work <= JMAP_MAX_READ_BYTES &&
	       blob_read_counted(c, id, to, &r->work) == BLOB_FOUND;
}

/* A client saves a draft again by creating it and destroying the old one. If they were equal, both would be lost. */
static bool replaces_equal_draft(const struct call *c, const struct buffer *message)
{
	const json_t *destroy = json_object_get(c->head.arguments, "destroy");
	char id[EMAIL_ID_MAX];

	if (json_array_size(destroy) == 0)
		return false;
	email_id_of_bytes(buffer_bytes(message), id);
	for (size_t i = 0; i < json_array_size(destroy); i++) {
		if (bytes_equal_str(jmap_resolve_id(c, jmap_bytes(json_array_get(destroy, i))), id))
			return true;
	}
	return false;
}

static void make_draft_distinct(struct buffer *message, struct bytes key)
{
	struct buffer distinct = { 0 };

	buffer_addf(&distinct, "X-Roost-Revision: %016llx\r\n", (unsigned long long)entry_hash(key));
	buffer_add(&distinct, buffer_bytes(message));
	buffer_fini(message);
	*message = distinct;
}

static bool compose_given_email(struct call *c, unsigned object, json_t *given, struct buffer *to, int64_t *received,
                                uint64_t *work)
{
	struct attachment_reader reader = { .call = c };
	uint8_t key[SESSION_ID_SIZE] = { 0 };
	const struct compose_input in = { .email = given,
		                          .now = c->head.time,
		                          .unique = bytes_make(key, sizeof(key)),
		                          .max_size = email_max_size(c),
		                          .read_blob = read_attached_blob,
		                          .arg = &reader };
	json_t *error;

	call_place_key(c, (struct call_place){ object, MILESTONE_BEGUN }, key);
	error = compose_email(&in, to);
	*work += reader.work + to->n;
	if (error != NULL) {
		json_decref(jmap_take_refusal(c));
		c->refusal = error;
		if (reader.work > JMAP_MAX_READ_BYTES)
			(void)jmap_refuse(c, "tooLarge", "the blobs of one email may need at most %u bytes to be read",
			                  JMAP_MAX_READ_BYTES);
		return false;
	}
	if (replaces_equal_draft(c, to))
		make_draft_distinct(to, in.unique);
	return true;
}

/* ---- update and destroy ---- */

static struct email_edit next_email_edit(struct email_setting *x, struct bytes id)
{
	struct call *c = x->call;

	return (struct email_edit){ .object = x->next_object++,
		                    .id = arena_str(&c->task.arena, jmap_resolve_id(c, id)),
		                    .goal = email_goal_new(c) };
}

static bool read_email_update(struct email_setting *x, struct email_edit *e, json_t *patch)
{
	struct call *c = x->call;
	const uint32_t email = ledger_find_email(jmap_ledger(c), bytes_of(e->id));
	json_t *rest;
	bool ok;

	if (json_object_get(x->destroyed, e->id) != NULL)
		return jmap_refuse(c, "willDestroy", "the same call destroys this email");
	if (json_object_get(x->updated, e->id) != NULL)
		return jmap_refuse(c, "invalidPatch", "the call has two patches for this email");
	json_object_set_new(x->updated, e->id, json_true());
	rest = json_object();
	ok = email_goal_read_patch(c, patch, &e->goal, rest) &&
	     (email == 0 || email_check_immutable(c, email, rest, &x->outcome.work));
	json_decref(rest);
	return ok;
}

static bool list_email_updates(struct email_setting *x, json_t *update)
{
	struct call *c = x->call;
	const char *id;
	json_t *patch;

	json_object_foreach (update, id, patch) {
		struct email_edit e = next_email_edit(x, bytes_of(id));
		const bool is_second = json_object_get(x->updated, e.id) != NULL;

		if (read_email_update(x, &e, patch))
			x->edits[x->edit_count++] = e;
		else if (call_has_failed(c))
			return false;
		else
			email_outcome_add(&x->outcome, "notUpdated", bytes_of(is_second ? id : e.id),
			                  jmap_take_refusal(c));
	}
	return true;
}

static void list_email_removals(struct email_setting *x, const json_t *destroy)
{
	for (size_t i = 0; i < json_array_size(destroy); i++) {
		const struct bytes id = jmap_resolve_id(x->call, jmap_bytes(json_array_get(destroy, i)));
		struct email_edit e = next_email_edit(x, id);

		if (json_object_deln(x->destroyed, (const char *)id.p, id.n) != 0)
			continue; /* it was named before */
		e.goal.mailboxes.is_exact = e.goal.may_vanish = true;
		if (jmap_is_id(id))
			x->edits[x->edit_count++] = e;
		else
			email_outcome_add(&x->outcome, "notDestroyed", id,
			                  jmap_error("notFound", "there is no such email"));
	}
}

/* The properties whose values the client does not expect, or null. */
static json_t *unexpected_properties(const struct ledger *l, const struct email_edit *e)
{
	const uint32_t email = ledger_find_email(l, bytes_of(e->id));
	json_t *now, *value;
	const char *name;
	void *next;

	if (email == 0)
		return json_null();
	now = json_pack("{s:o, s:o}", "keywords", email_current_keywords(l, email), "mailboxIds",
	                email_current_mailboxes(l, email));
	json_object_foreach_safe (now, next, name, value) {
		if (json_equal(value, json_object_get(e->expected, name)))
			json_object_del(now, name);
	}
	return jmap_null_if_empty(now);
}

static void report_email_edit(struct email_setting *x, const struct email_edit *e, bool is_update)
{
	struct email_outcome *o = &x->outcome;

	if (e->refusal != NULL) {
		email_outcome_add(o, is_update ? "notUpdated" : "notDestroyed", bytes_of(e->id),
		                  json_incref(e->refusal));
		return;
	}
	json_object_set_new(o->own_ids, e->id, json_true());
	if (is_update) {
		email_outcome_add(o, "updated", bytes_of(e->id), unexpected_properties(jmap_ledger(x->call), e));
		return;
	}
	if (json_object_get(o->response, "destroyed") == NULL)
		json_object_set_new(o->response, "destroyed", json_array());
	json_array_append_new(json_object_get(o->response, "destroyed"), json_string(e->id));
}

static bool edit_emails_and_respond(struct email_setting *x, json_t *update, json_t *destroy, json_t *old_state)
{
	struct call *c = x->call;
	size_t update_count;

	x->edits = arena_array(&c->task.arena, json_object_size(update) + json_array_size(destroy), sizeof(*x->edits));
	x->updated = call_keep(c, json_object());
	x->destroyed = call_keep(c, json_object());
	for (size_t i = 0; i < json_array_size(destroy); i++) {
		const struct bytes id = jmap_resolve_id(c, jmap_bytes(json_array_get(destroy, i)));

		json_object_setn_new(x->destroyed, (const char *)id.p, id.n, json_true());
	}
	if (!list_email_updates(x, update))
		return email_outcome_fail(c, &x->outcome);
	update_count = x->edit_count;
	list_email_removals(x, destroy);
	if (!email_edits_run(c, x->edits, x->edit_count, &x->outcome.steps))
		return email_outcome_fail(c, &x->outcome);
	for (size_t i = 0; i < x->edit_count; i++)
		report_email_edit(x, &x->edits[i], i < update_count);
	return email_outcome_respond(c, &x->outcome, "Email/set", old_state,
	                             "created updated destroyed notCreated notUpdated notDestroyed");
}

/* ---- the call ---- */

static bool check_email_set_lists(struct call *c, const json_t *destroy, size_t count)
{
	if (count > JMAP_MAX_SET)
		return call_fail(c, "requestTooLarge", "one call may change at most %d emails", JMAP_MAX_SET);
	for (size_t i = 0; i < json_array_size(destroy); i++) {
		const struct bytes id = jmap_bytes(json_array_get(destroy, i));

		if (id.p == NULL || bytes_find(id, '\0') < id.n) /* it could not be a key of the response */
			return call_fail(c, "invalidArguments", "destroy must be a list of ids");
	}
	return true;
}

bool jmap_email_set(struct call *c)
{
	struct email_setting x = { .call = c, .outcome = email_outcome_new(c) };
	json_t *create = NULL, *update = NULL, *destroy = NULL, *old_state;
	size_t count;

	if (!call_allow_arguments(c, "ifInState create update destroy") ||
	    !call_argument(c, "create", JSON_OBJECT, &create) || !call_argument(c, "update", JSON_OBJECT, &update) ||
	    !call_argument(c, "destroy", JSON_ARRAY, &destroy))
		return false;
	count = json_object_size(create) + json_object_size(update) + json_array_size(destroy);
	if (!check_email_set_lists(c, destroy, count))
		return false;
	old_state = jmap_check_state(c, LEDGER_EMAIL, (unsigned)count);
	x.next_object = (unsigned)json_object_size(create);
	return old_state != NULL && email_create_all(c, create, compose_given_email, NULL, &x.outcome) &&
	       edit_emails_and_respond(&x, update, destroy, old_state);
}

bool jmap_email_set_implicit(struct call *c, unsigned first_object, json_t *update, json_t *destroy)
{
	struct email_setting x = { .call = c, .outcome = email_outcome_new(c), .next_object = first_object };

	if (!check_email_set_lists(c, destroy, json_object_size(update) + json_array_size(destroy)) ||
	    jmap_updated_ledger(c) == NULL)
		return false;
	/* After an earlier attempt the state may already include these changes. */
	return edit_emails_and_respond(&x, update, destroy,
	                               c->head.attempt == 0 ? call_keep(c, jmap_state(c, LEDGER_EMAIL)) : json_null());
}

bool jmap_email_check_patch(struct call *c, uint32_t email, json_t *patch, uint64_t *work)
{
	struct email_edit e = { .goal = email_goal_new(c) };
	json_t *rest = call_keep(c, json_object());

	return email_goal_read_patch(c, patch, &e.goal, rest) && email_check_immutable(c, email, rest, work) &&
	       email_edit_check(c, &e, email);
}
