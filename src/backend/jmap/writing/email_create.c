/* email_create.c - a new email is appended to its first mailbox, and then edited to be in the others. Messages are
 * appended in batches, which bound the memory and share commits. */
#include "email_create.h"

#include <string.h>

#include "email_edit.h"
#include "jmap_blob.h"
#include "jmap_json.h"
#include "mail_append.h"
#include "words.h"

#define CREATE_BATCH_BYTES (8u << 20)

struct new_email {
	const char *creation_id;
	unsigned object;
	struct email_goal goal;
	char id[EMAIL_ID_MAX];
	struct appended_message message;
	struct mail_append append; /* owns its bytes until the step takes them */
	struct mail_step *step;    /* NULL: an earlier attempt has stored it */
	struct email_edit *edit;   /* NULL: it needs none */
	json_t *refusal;
};

struct email_creation {
	struct call *call;
	email_source_fn *source;
	email_check_fn *check;
	struct email_outcome *outcome;
	struct new_email *batch; /* the rest of an array for all objects */
	size_t count, bytes;     /* of the batch */
};

/* ---- the response ---- */

struct email_outcome email_outcome_new(struct call *c)
{
	return (struct email_outcome){ .response = call_keep(c, json_object()),
		                       .own_ids = call_keep(c, json_object()) };
}

void email_outcome_add(struct email_outcome *o, const char *list, struct bytes key, json_t *value)
{
	if (json_object_get(o->response, list) == NULL)
		json_object_set_new(o->response, list, json_object());
	json_object_setn_new(json_object_get(o->response, list), (const char *)key.p, key.n, value);
}

bool email_outcome_respond(struct call *c, struct email_outcome *o, const char *name, json_t *old_state,
                           const char *lists)
{
	struct bytes rest = bytes_of(lists), list;

	while (words_next(&rest, &list)) {
		if (json_object_getn(o->response, (const char *)list.p, list.n) == NULL)
			json_object_setn_new(o->response, (const char *)list.p, list.n, json_null());
	}
	jmap_add_states(c, LEDGER_EMAIL, old_state, o->own_ids, o->response);
	return call_respond(c, name, json_incref(o->response));
}

bool email_outcome_fail(struct call *c, const struct email_outcome *o)
{
	if (o->steps > 0 || c->head.attempt > 0)
		json_object_set_new(c->error, "type", json_string("serverPartialFail"));
	return false;
}

static bool fail_lost_email(struct call *c, const struct new_email *n)
{
	call_note_cause(c, CAUSE_CONFLICT);
	return call_fail(c, "serverPartialFail", "the email \"%s\" was created, but is no longer where it was stored",
	                 n->creation_id);
}

static bool report_new_email(struct email_creation *x, const struct new_email *n)
{
	struct call *c = x->call;
	const struct ledger *l = jmap_ledger(c);
	json_t *refusal = n->edit != NULL ? n->edit->refusal : n->refusal;
	char thread_id[LEDGER_THREAD_ID_MAX];
	uint32_t email;

	if (refusal != NULL) {
		email_outcome_add(x->outcome, "notCreated", bytes_of(n->creation_id), json_incref(refusal));
		return true;
	}
	email = ledger_find_past_email(l, bytes_of(n->id)); /* another client may have destroyed it already */
	if (email == 0 || ledger_email(l, email)->thread == 0)
		return fail_lost_email(c, n);
	ledger_thread_id(l, ledger_email(l, email)->thread, thread_id);
	email_outcome_add(x->outcome, "created", bytes_of(n->creation_id),
	                  json_pack("{s:s, s:o, s:s, s:I}", "id", n->id, "blobId",
	                            json_sprintf("%c%s", BLOB_OF_EMAIL, n->id), "threadId", thread_id, "size",
	                            (json_int_t)ledger_email(l, email)->size));
	json_object_set_new(x->outcome->own_ids, n->id, json_true());
	json_object_set_new(c->head.created_ids, n->creation_id, json_string(n->id));
	return true;
}

/* ---- a batch ---- */

static void start_email_append(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	struct mail_append *append = s->arg;
	struct mail_error e;

	if (s->is_repeated)
		mail_append_repeat(u, NULL, NULL, done);
	else if (client_charge(u->client, &append->share, append->bytes.n, &e))
		mail_append(u, append, done);
	else
		mail_step_end(s, &e);
}

/* Take the id of the message that the step S has stored. False: it is no longer there. */
static bool take_stored_id(const struct ledger *l, const struct mail_step *s, struct new_email *n)
{
	const uint32_t folder = s->answer.new_uid_count > 0 ? ledger_folder_of(l, s->answer.mailbox) : 0;
	const uint32_t email = folder != 0 ? ledger_email_at(l, folder, s->answer.new_uids[0].first) : 0;

	if (email != 0)
		memcpy(n->id, ledger_email(l, email)->id, sizeof(n->id));
	return email != 0;
}

static bool append_batch(struct email_creation *x)
{
	struct call *c = x->call;
	struct mail_step **steps = arena_array(&c->task.arena, x->count, sizeof(*steps));
	size_t count = 0;
	struct mail_error e;

	if (!ledger_is_intact(c->ledger, &e)) /* a duplicate may have been overlooked */
		return call_fail_with(c, &e);
	for (size_t i = 0; i < x->count; i++) {
		if (x->batch[i].step != NULL)
			steps[count++] = x->batch[i].step;
	}
	if (count == 0)
		return true;
	x->outcome->steps += count;
	(void)mail_task_run(&c->task, steps, count);
	for (struct new_email *n = x->batch; n < x->batch + x->count; n++) {
		buffer_fini(&n->append.bytes);
		if (n->step == NULL || n->step->error.code == MAIL_OK)
			continue;
		(void)email_refuse_with(c, &n->step->error);
		if (call_has_failed(c))
			return false;
		n->refusal = call_keep(c, jmap_take_refusal(c));
	}
	return jmap_updated_ledger(c) != NULL;
}

static bool copy_batch_to_other_mailboxes(struct email_creation *x)
{
	struct call *c = x->call;
	struct email_edit *edits = arena_array(&c->task.arena, x->count, sizeof(*edits));
	size_t count = 0;

	for (struct new_email *n = x->batch; n < x->batch + x->count; n++) {
		if (n->refusal != NULL)
			continue;
		if (n->step != NULL)
			(void)take_stored_id(jmap_ledger(c), n->step, n);
		if (json_object_size(n->goal.mailboxes.named) == 1)
			continue;
		n->edit = &edits[count++];
		*n->edit = (struct email_edit){
			.object = n->object, .id = n->id, .goal = email_goal_new(c), .is_new = true
		};
		n->edit->goal.mailboxes.named = n->goal.mailboxes.named;
	}
	return email_edits_run(c, edits, count, &x->outcome->steps);
}

static bool store_batch(struct email_creation *x)
{
	if (!append_batch(x) || !copy_batch_to_other_mailboxes(x))
		return false;
	for (size_t i = 0; i < x->count; i++) {
		if (!report_new_email(x, &x->batch[i]))
			return false;
	}
	x->batch += x->count;
	x->count = x->bytes = 0;
	return true;
}

/* ---- one email ---- */

size_t email_max_size(const struct call *c)
{
	return (size_t)config_number(c->task.user.server->cfg, "maxmessagesize");
}

static bool make_message(struct email_creation *x, struct new_email *n, json_t *given)
{
	struct call *c = x->call;
	const json_t *received = json_object_get(given, "receivedAt");
	int64_t *date = &n->message.internaldate;

	*date = c->head.time;
	if (!x->source(c, n->object, given, &n->append.bytes, date, &x->outcome->work))
		return false;
	if (!jmap_is_null(received) && !jmap_read_date(received, date, NULL))
		return jmap_refuse_property(c, "receivedAt", "receivedAt must be a UTCDate");
	if (n->append.bytes.n > email_max_size(c))
		return jmap_refuse(c, "tooLarge", "the message has more than %zu bytes (limit: maxmessagesize)",
		                   email_max_size(c));
	email_id_of_bytes(buffer_bytes(&n->append.bytes), n->id);
	return true;
}

/* Find the email that an earlier attempt has stored. If it was moved since, its bytes give its id. */
static bool recover_email(struct email_creation *x, struct new_email *n, json_t *given)
{
	struct call *c = x->call;
	const struct mail_step *s = jmap_change(c, (struct call_place){ n->object, MILESTONE_BEGUN },
	                                        start_email_append, NULL);

	return (s != NULL && (take_stored_id(jmap_ledger(c), s, n) || make_message(x, n, given))) ||
	       fail_lost_email(c, n);
}

static bool refuse_duplicate(struct call *c, const char *id)
{
	(void)jmap_refuse(c, "alreadyExists", "the account already has an email with the same content");
	json_object_set_new(c->refusal, "existingId", json_string(id));
	return false;
}

static bool prepare_append(struct call *c, struct new_email *n)
{
	const struct flag_change flags = email_flags_of(n->goal.keywords.named, &c->task.arena);
	const char *id;
	json_t *value;

	json_object_foreach (n->goal.mailboxes.named, id, value) {
		const uint32_t folder = email_find_target(c, id, n->goal.keywords.named, true);

		if (folder == 0)
			return false;
		if (n->append.target.n == 0)
			n->append.target = arena_copy(&c->task.arena, bytes_of(jmap_ledger(c)->folders[folder].name));
	}
	n->message.size = n->append.bytes.n;
	n->message.form = message_as_stored;
	n->message.flags = flags.flags;
	n->message.keywords = flags.keywords;
	n->message.keyword_count = flags.keyword_count;
	n->append.messages = &n->message;
	n->append.count = 1;
	n->append.max_message = n->append.max_total = email_max_size(c);
	return true;
}

static bool is_in_batch(const struct email_creation *x, const char *id)
{
	for (size_t i = 0; i < x->count; i++) {
		if (x->batch[i].step != NULL && strcmp(x->batch[i].id, id) == 0)
			return true;
	}
	return false;
}

static bool prepare_new_email(struct email_creation *x, struct new_email *n, json_t *given)
{
	struct call *c = x->call;
	const struct call_place place = { n->object, MILESTONE_BEGUN };
	const bool was_undone = call_was_done(c, (struct call_place){ n->object, MILESTONE_UNDO });

	if (!json_is_object(given))
		return jmap_refuse(c, "invalidProperties", "an email must be an object");
	if (!email_goal_read(c, given, &n->goal)) {
		if (x->check != NULL && json_object_get(c->refusal, "properties") != NULL)
			(void)x->check(c, given);
		return false;
	}
	if (!was_undone && call_was_done(c, place))
		return recover_email(x, n, given);
	if (!email_check_work(c, x->outcome->work) || !make_message(x, n, given) ||
	    (is_in_batch(x, n->id) && !store_batch(x)))
		return false;
	if (ledger_find_email(jmap_ledger(c), bytes_of(n->id)) != 0)
		return was_undone || refuse_duplicate(c, n->id);
	if (!prepare_append(c, n))
		return false;
	n->step = call_step(c, place, start_email_append, &n->append);
	if (was_undone) /* the place is used up, and the check for a duplicate prevents a repetition */
		*n->step = (struct mail_step){ .start = start_email_append, .arg = &n->append };
	return true;
}

static bool add_to_batch(struct email_creation *x, struct new_email *n, json_t *given)
{
	struct call *c = x->call;

	n->goal = email_goal_new(c);
	if (!prepare_new_email(x, n, given) && !call_has_failed(c))
		n->refusal = call_keep(c, jmap_take_refusal(c));
	if (n->step == NULL)
		buffer_fini(&n->append.bytes);
	x->count++;
	x->bytes += n->append.bytes.n;
	return !call_has_failed(c) && (x->bytes < CREATE_BATCH_BYTES || store_batch(x));
}

bool email_create_all(struct call *c, json_t *given, email_source_fn *source, email_check_fn *check,
                      struct email_outcome *o)
{
	struct new_email *all = arena_array(&c->task.arena, json_object_size(given), sizeof(*all));
	struct email_creation x = { .call = c, .source = source, .check = check, .outcome = o, .batch = all };
	const char *creation_id;
	unsigned count = 0;
	json_t *value;
	bool ok = true;

	json_object_foreach (given, creation_id, value) {
		all[count] = (struct new_email){ .creation_id = creation_id, .object = count };
		ok = add_to_batch(&x, &all[count++], value);
		if (!ok)
			break;
	}
	ok = ok && store_batch(&x);
	for (size_t i = 0; i < count; i++)
		buffer_fini(&all[i].append.bytes);
	return ok || email_outcome_fail(c, o);
}
