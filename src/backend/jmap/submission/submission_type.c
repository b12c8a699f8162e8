/* submission_type.c - EmailSubmission (RFC 8621 section 7): listing, filtering, cancelling and destroying, and the
 * implicit Email/set. */
#include <stdlib.h>

#include "clock.h"
#include "jmap_email_set.h"
#include "jmap_json.h"
#include "jmap_sending.h"
#include "outbox.h"
#include "trace.h"

/* A cancellation is repeated if the outbox has just changed the job. */
#define MAX_CANCEL_ATTEMPTS 8

/* ---- listing ---- */

/* A new reference to what is stored under ID, which has no "id" if it is destroyed. NULL: there is nothing. */
static json_t *stored_submission(const struct submissions *all, struct bytes id)
{
	const struct submission_entry *record = submission_find(&all->records, id);
	json_t *job, *object = NULL;

	if (record != NULL)
		return submission_parse(record);
	job = submission_parse(submission_find(&all->jobs, id));
	if (!json_get_flag(job, SUBMISSION_UNLISTED))
		object = json_incref(json_object_get(job, SUBMISSION_OBJECT));
	json_decref(job);
	return object;
}

static void list_submission(json_t *list, json_t *object)
{
	if (json_object_get(object, "id") != NULL)
		(void)json_array_append(list, object);
	json_decref(object);
}

static int compare_submission_ids(const void *a, const void *b)
{
	return bytes_compare(((const struct submission_entry *)a)->id, ((const struct submission_entry *)b)->id);
}

/* In the order of their ids, which does not change when a job becomes a record. */
static json_t *list_submissions(struct call *c)
{
	struct arena a = { 0 };
	struct submissions all;
	json_t *list = submissions_of_account(c, &a, &all) ? json_array() : NULL;
	const size_t count = list != NULL ? all.jobs.count + all.records.count : 0;
	struct submission_entry *entries = arena_array(&a, count, sizeof(*entries));

	for (size_t i = 0; i < count; i++)
		entries[i] = i < all.jobs.count ? all.jobs.at[i] : all.records.at[i - all.jobs.count];
	qsort(entries, count, sizeof(*entries), compare_submission_ids);
	for (size_t i = 0; i < count; i++) {
		if (entries[i].is_recovered) /* a salvage does not wake the outbox */
			outbox_examine_submissions(c->backend->outbox, all.mailbox);
		if (i == 0 || !bytes_equal(entries[i].id, entries[i - 1].id))
			list_submission(list, stored_submission(&all, entries[i].id));
	}
	arena_fini(&a);
	return list;
}

/* ---- queries ---- */

static bool check_submission_condition(struct call *c, json_t *condition)
{
	for (void *it = json_object_iter(condition); it != NULL; it = json_object_iter_next(condition, it)) {
		const struct bytes name = jmap_iter_key(it);
		const json_t *value = json_object_iter_value(it);
		int64_t time;
		bool is_valid;

		if (bytes_has_word(BYTES_LIT("identityIds emailIds threadIds"), name))
			is_valid = jmap_is_string_list(value) && json_array_size(value) <= JMAP_MAX_GET;
		else if (bytes_has_word(BYTES_LIT("before after"), name))
			is_valid = jmap_read_date(value, &time, NULL);
		else if (bytes_equal_str(name, "undoStatus"))
			is_valid = json_is_string(value);
		else
			return call_fail(c, "unsupportedFilter", "submissions cannot be filtered by %.*s",
			                 BYTES_FMT(name));
		if (!is_valid)
			return call_fail(c, "invalidArguments", "the filter has an invalid value for %.*s",
			                 BYTES_FMT(name));
	}
	return true;
}

static bool is_among_filter_ids(const json_t *ids, const json_t *id)
{
	return ids == NULL || jmap_list_has(ids, json_string_value(id));
}

static bool submission_matches(struct call *c, json_t *condition, json_t *object)
{
	const json_t *status = json_object_get(condition, "undoStatus");
	int64_t sent = 0, limit;

	(void)c;
	(void)jmap_read_date(json_object_get(object, "sendAt"), &sent, NULL);
	return is_among_filter_ids(json_object_get(condition, "identityIds"), json_object_get(object, "identityId")) &&
	       is_among_filter_ids(json_object_get(condition, "emailIds"), json_object_get(object, "emailId")) &&
	       is_among_filter_ids(json_object_get(condition, "threadIds"), json_object_get(object, "threadId")) &&
	       (status == NULL || json_equal(status, json_object_get(object, "undoStatus"))) &&
	       (!jmap_read_date(json_object_get(condition, "before"), &limit, NULL) || sent < limit) &&
	       (!jmap_read_date(json_object_get(condition, "after"), &limit, NULL) || sent >= limit);
}

/* Section 7.3 calls the property sendAt "sentAt". */
static void rename_sent_at(struct call *c)
{
	json_t *sort = json_object_get(c->head.arguments, "sort");

	for (size_t i = 0; i < json_array_size(sort); i++) {
		json_t *property = json_object_get(json_array_get(sort, i), "property");

		if (bytes_equal_str(jmap_bytes(property), "sentAt"))
			(void)json_string_set(property, "sendAt");
	}
}

bool submission_query(struct call *c)
{
	rename_sent_at(c);
	return jmap_query(c);
}

bool submission_query_changes(struct call *c)
{
	rename_sent_at(c);
	return jmap_query_changes(c);
}

/* ---- cancelling and destroying ---- */

static bool has_undo_status(const json_t *object, const char *status)
{
	return bytes_equal_str(json_get_bytes(object, "undoStatus"), status);
}

/* *IS_CANCELED_R is false after a success if the job has changed meanwhile. */
static bool try_cancelling(struct call *c, unsigned object, struct bytes id, struct arena *a, bool *is_canceled_r)
{
	const struct submission_entry *entry;
	const struct mail_step *step;
	struct submissions all;
	json_t *job, *submission;

	if (!submissions_of_account(c, a, &all))
		return false;
	entry = submission_find(&all.records, id) == NULL ? submission_find(&all.jobs, id) : NULL;
	job = call_keep(c, entry != NULL ? submission_parse(entry) : json_object());
	submission = json_object_get(job, SUBMISSION_OBJECT);
	if (!has_undo_status(submission, "pending") || json_get_flag(job, SUBMISSION_CLAIMED) || entry->is_recovered)
		return jmap_refuse(c, "cannotUnsend", "the message may have been passed to the mail server");
	(void)json_object_update_new(submission, json_pack("{sssn}", "undoStatus", "canceled", "deliveryStatus"));
	(void)json_object_del(job, SUBMISSION_UNREPORTED);
	step = jmap_change(c, (struct call_place){ object, 0 }, mail_step_submit,
	                   submission_job_intent(all.mailbox, entry, 0, job, a));
	outbox_examine_submissions(c->backend->outbox, all.mailbox);
	*is_canceled_r = step != NULL && step->answer.uid_count > 0;
	return step != NULL;
}

static void trace_cancellation(struct call *c, const json_t *submission)
{
	struct trace_line l = submission_trace_line(TRACE_UNSENT, submission, bytes_of(c->head.user), BYTES_NONE);

	l.text[TRACE_CLIENT] = bytes_of(c->head.peer);
	l.text[TRACE_VIA] = bytes_of(c->task.via);
	l.text[TRACE_WHY] = BYTES_LIT("the user has canceled it");
	trace_tell(&l);
}

static bool update_submission(struct call *c, unsigned object, json_t *before, json_t *after)
{
	bool ok = true, is_canceled = false;

	if (json_equal(json_object_get(before, "undoStatus"), json_object_get(after, "undoStatus")))
		return true;
	if (!has_undo_status(after, "canceled"))
		return jmap_refuse_property(c, "undoStatus", "undoStatus can only be changed to canceled");
	for (unsigned i = 0; ok && !is_canceled && i < MAX_CANCEL_ATTEMPTS; i++) {
		struct arena a = { 0 };

		ok = try_cancelling(c, object, json_get_bytes(before, "id"), &a, &is_canceled);
		arena_fini(&a);
	}
	if (is_canceled)
		trace_cancellation(c, before);
	return is_canceled || (ok && jmap_refuse(c, "cannotUnsend", "the message is being sent"));
}

/* The job continues. Its record keeps the Email's id, which a repeated call needs for the implicit Email/set. */
static bool destroy_submission(struct call *c, unsigned object, json_t *before)
{
	const json_t *rest = call_keep(c, json_pack("{sO}", "emailId", json_object_get(before, "emailId")));
	const struct submission_entry e = { .id = json_get_bytes(before, "id"), .time = clock_wall_s() };
	struct arena a = { 0 };
	struct submissions all;
	const bool ok = submissions_of_account(c, &a, &all) &&
	                (all.mailbox != 0 || jmap_refuse(c, "notFound", "there is no such EmailSubmission")) &&
	                jmap_change(c, (struct call_place){ object, 0 }, mail_step_submit,
	                            submission_record_intent(all.mailbox, submission_attribute(e, rest, &a), 1, &a)) !=
	                        NULL;

	arena_fini(&a);
	return ok;
}

/* ---- the implicit Email/set ---- */

/* The id of the Email of the submission NAME, if RESPONSE reports a change of that. It lasts as long as the call. */
static json_t *email_of_success(struct call *c, const struct submissions *all, const json_t *response,
                                struct bytes name)
{
	const json_t *created = bytes_starts(name, BYTES_LIT("#"))
	                                ? jmap_get_member(json_object_get(response, "created"), bytes_from(name, 1))
	                                : NULL;
	const struct bytes id = created != NULL ? json_get_bytes(created, "id") : jmap_resolve_id(c, name);
	json_t *submission;

	if (created == NULL && jmap_get_member(json_object_get(response, "updated"), id) == NULL &&
	    !jmap_list_has(json_object_get(response, "destroyed"), arena_str(&c->task.arena, id)))
		return NULL;
	submission = stored_submission(all, id);
	return submission != NULL ? json_object_get(call_keep(c, submission), "emailId") : NULL;
}

/* Several submissions of one Email add to one patch. */
static void add_email_patch(json_t *update, const json_t *email, json_t *patch)
{
	json_t *earlier = jmap_get_member(update, jmap_bytes(email));

	if (earlier != NULL)
		(void)json_object_update(earlier, patch);
	else if (email != NULL)
		jmap_set_member(update, jmap_bytes(email), json_copy(patch));
}

static bool change_submitted_emails(struct call *c, unsigned next_object, json_t *response)
{
	json_t *patches = json_object_get(c->head.arguments, "onSuccessUpdateEmail");
	const json_t *doomed = json_object_get(c->head.arguments, "onSuccessDestroyEmail");
	json_t *update = call_keep(c, json_object()), *destroy = call_keep(c, json_array());
	struct submissions all;

	if (json_object_size(patches) + json_array_size(doomed) == 0)
		return true;
	if (!submissions_of_account(c, &c->task.arena, &all))
		return false;
	for (void *it = json_object_iter(patches); it != NULL; it = json_object_iter_next(patches, it))
		add_email_patch(update, email_of_success(c, &all, response, jmap_iter_key(it)),
		                json_object_iter_value(it));
	for (size_t i = 0; i < json_array_size(doomed); i++) {
		json_t *email = email_of_success(c, &all, response, jmap_bytes(json_array_get(doomed, i)));

		if (email != NULL && !jmap_list_has(destroy, json_string_value(email)))
			(void)json_array_append(destroy, email);
	}
	return json_object_size(update) + json_array_size(destroy) == 0 ||
	       jmap_email_set_implicit(c, next_object, update, destroy);
}

bool submission_patches_argument(struct call *c, json_t **patches)
{
	if (!call_argument(c, "onSuccessUpdateEmail", JSON_OBJECT, patches))
		return false;
	for (void *it = json_object_iter(*patches); it != NULL; it = json_object_iter_next(*patches, it)) {
		if (!json_is_object(json_object_iter_value(it)))
			return call_fail(c, "invalidArguments",
			                 "each value of onSuccessUpdateEmail must be a PatchObject");
	}
	return json_object_size(*patches) <= JMAP_MAX_SET ||
	       call_fail(c, "requestTooLarge", "onSuccessUpdateEmail can have at most %d members", JMAP_MAX_SET);
}

/* Nothing is sent if the arguments for the implicit call are malformed. */
bool submission_set(struct call *c)
{
	json_t *patches = NULL, *ids = NULL;

	c->context = arena_zalloc(&c->task.arena, sizeof(uint64_t)); /* for submission_read_email() */
	return submission_patches_argument(c, &patches) &&
	       jmap_ids_argument(c, "onSuccessDestroyEmail", JMAP_MAX_SET, &ids) && jmap_set(c);
}

static const struct jmap_property submission_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "identityId", JMAP_IMMUTABLE | JMAP_REFERENCE, NULL },
	{ "emailId", JMAP_IMMUTABLE | JMAP_REFERENCE | JMAP_SORTABLE, NULL },
	{ "threadId", JMAP_SERVER_SET | JMAP_SORTABLE, NULL },
	{ "envelope", JMAP_IMMUTABLE, NULL },
	{ "sendAt", JMAP_SERVER_SET | JMAP_SORTABLE, NULL },
	{ "undoStatus", 0, NULL },
	{ "deliveryStatus", JMAP_SERVER_SET, NULL },
	{ "dsnBlobIds", JMAP_SERVER_SET, NULL },
	{ "mdnBlobIds", JMAP_SERVER_SET, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_submission_type = {
	.name = "EmailSubmission",
	.properties = submission_properties,
	.list = list_submissions,
	.set_arguments = "onSuccessUpdateEmail onSuccessDestroyEmail",
	.check_condition = check_submission_condition,
	.matches = submission_matches,
	.create = submission_create,
	.update = update_submission,
	.destroy = destroy_submission,
	.after_response = change_submitted_emails,
};
