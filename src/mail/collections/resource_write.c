/* resource_write.c - stores and removes resources. A tombstone precedes each removal in the journal. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena_grow.h"
#include "clock.h"
#include "collection_bin.h"
#include "collection_private.h"
#include "dav_limits.h"
#include "new_message.h"
#include "order.h"

#define HIDDEN_VERSIONS_PER_STEP 500 /* so that their tombstones fit */

/* Check the results of S, which has run. */
static bool removal_is_recorded(struct mail_task *t, const struct collection_step *s, struct mail_error *e)
{
	if (s->step.error.code == MAIL_OK)
		return !s->has_first || s->first_error.code == MAIL_OK || collection_submit(t, &s->first, NULL, e);
	*e = s->step.error;
	if (e->code == MAIL_NO_TARGET)
		e->code = MAIL_NO_MAILBOX;
	if (s->step.answer.result == STORE_CONFLICT)
		(void)mail_fail(e, MAIL_EXPUNGED, "the resource has been changed or removed meanwhile");
	return false;
}

static bool run_removal(struct mail_task *t, struct collection_step *s, struct mail_error *e)
{
	(void)collection_run(t, &s->step, e);
	return removal_is_recorded(t, s, e);
}

static bool list_hidden_versions(struct mail_task *t, const struct collection *c, struct resource_list *list_r,
                                 struct mail_error *e)
{
	struct open_index o;
	size_t cap = 0;

	*list_r = (struct resource_list){ 0 };
	if (!resource_index_open(t, c, &o, e))
		return false;
	LIST_EACH(at, &o.index->hidden)
	{
		list_r->at = arena_grow(&t->arena, list_r->at, list_r->count, &cap, sizeof(*list_r->at));
		list_r->at[list_r->count++] = resource_copy(&LIST_OBJECT(at, struct indexed_resource, in_index)->r,
		                                            &t->arena);
	}
	return resource_index_close(t, &o, e);
}

static int compare_message_uids(const void *a, const void *b)
{
	const uint32_t x = ((const struct resource *)a)->message.uid, y = ((const struct resource *)b)->message.uid;

	return (x > y) - (x < y);
}

/* The COUNT VERSIONS are in the order of their UIDs. */
static bool expunge_versions(struct mail_task *t, const struct collection *c, const struct resource *versions,
                             size_t count, struct mail_error *e)
{
	struct uid_range *uids = arena_array(&t->arena, count, sizeof(*uids));
	struct collection_step s;

	for (size_t i = 0; i < count; i++)
		uids[i] = (struct uid_range){ versions[i].message.uid, versions[i].message.uid };
	collection_step_init(&s, NULL);
	s.second = (struct intent){ .op = INTENT_EXPUNGE,
		                    .expunge = { .mailbox = c->mailbox.id, .uids = uids, .uid_count = count } };
	s.has_first = true;
	if (!tombstones_prepare(t, c, versions, count, &s.first, e) || !run_removal(t, &s, e))
		return false;
	return s.step.answer.message_count == count || mail_store_succeeded(STORE_NO_SPACE, e);
}

/* Hidden versions would appear when the ones that hide them are removed. */
static bool remove_hidden_versions(struct mail_task *t, const struct collection *c, struct mail_error *e)
{
	struct resource_list hidden;
	bool ok = list_hidden_versions(t, c, &hidden, e);

	order_sort(hidden.at, hidden.count, sizeof(*hidden.at), compare_message_uids);
	for (size_t done = 0; ok && done < hidden.count; done += HIDDEN_VERSIONS_PER_STEP) {
		const size_t left = hidden.count - done;

		ok = expunge_versions(t, c, hidden.at + done,
		                      left < HIDDEN_VERSIONS_PER_STEP ? left : HIDDEN_VERSIONS_PER_STEP, e);
	}
	return ok;
}

bool collection_remove(struct mail_task *t, const struct collection *c, const struct resource *r, struct bytes job,
                       const struct operation_id *operation, struct mail_error *e)
{
	const struct uid_range uid = { r->message.uid, r->message.uid };
	struct collection_step s;

	collection_step_init(&s, operation);
	s.has_first = true;
	s.second = (struct intent){ .op = INTENT_EXPUNGE,
		                    .expunge = { .mailbox = c->mailbox.id, .uids = &uid, .uid_count = 1 } };
	if (job.n > 0 && !collection_job_replaces(t, c, uid.first, job, &s.second, e))
		return false;
	if (!remove_hidden_versions(t, c, e) || !tombstones_prepare(t, c, r, 1, &s.first, e) || !run_removal(t, &s, e))
		return false;
	bin_note_removal(t, &r->message);
	return s.step.answer.message_count > 0 ||
	       mail_fail(e, MAIL_EXPUNGED, "the resource has been removed meanwhile");
}

/* ---- storing ---- */

static struct place_message resource_as_message(struct mail_task *t, struct resource_put *put, int64_t now)
{
	struct attribute_change *record = arena_alloc(&t->arena, sizeof(*record));
	struct resource r;
	const struct bytes text = resource_message_write(put, t->user.server->name, now, &r, &t->arena);
	const struct new_message m = new_message_prepare(t->user.server, text, &message_as_stored, &t->arena);

	*record = resource_record_write(&r, &t->arena);
	memcpy(put->etag, r.etag, sizeof(put->etag));
	return (struct place_message){ .body = m.body,
		                       .structure = m.structure,
		                       .internaldate = now,
		                       .attributes = { .at = record, .count = 1 } };
}

static bool prepare_put(struct mail_task *t, struct resource_put *put, struct collection_step *s)
{
	const struct collection *c = put->collection, *from = put->replaced_in != NULL ? put->replaced_in : c;
	struct place_message *messages = arena_array(&t->arena, 2, sizeof(*messages));
	const int64_t now = clock_wall_s();
	const bool is_elsewhere = from->mailbox.id != c->mailbox.id;

	if (put->name.n == 0 || put->name.n > DAV_MAX_NAME_BYTES)
		return mail_fail(&put->error, MAIL_CANNOT, "a resource needs a name of at most %u bytes",
		                 DAV_MAX_NAME_BYTES);
	if (!remove_hidden_versions(t, c, &put->error) ||
	    (is_elsewhere && !remove_hidden_versions(t, from, &put->error)))
		return false;
	collection_step_init(s, &put->operation);
	messages[0] = resource_as_message(t, put, now);
	if (put->job.n > 0)
		messages[1] = collection_job_message(t, c, put->job, now);
	s->second = (struct intent){
		.op = INTENT_PLACE,
		.ignores_quota = put->ignores_quota,
		.place = { .target = c->mailbox.name, .messages = messages, .count = put->job.n > 0 ? 2 : 1 },
	};
	if (put->replaced == NULL)
		return true;
	s->second.place.source = from->mailbox.id;
	s->second.place.replaced = put->replaced->message.uid;
	s->has_first = is_elsewhere || !bytes_equal(put->replaced->name, put->name);
	return !s->has_first || tombstones_prepare(t, from, put->replaced, 1, &s->first, &put->error);
}

/* The resource that the step S has added; NULL if it is no longer there. */
static bool find_added_resource(struct mail_task *t, const struct collection_step *s, struct resource **r_r,
                                struct mail_error *e)
{
	const mailbox_id_t mailbox = s->step.answer.mailbox;
	struct resource r = { 0 };
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);

	*r_r = NULL;
	if (v == NULL)
		return mail_fail_with(e, &why);
	if (s->first_uid != 0 && store_view_message(v, mailbox, s->first_uid, &r.message, &why) == STORE_OK &&
	    resource_record_read(collection_value(v, mailbox, s->first_uid, COLLECTION_USER, BYTES_LIT(DAV_FACTS)),
	                         &r)) {
		*r_r = arena_alloc(&t->arena, sizeof(**r_r));
		**r_r = resource_copy(&r, &t->arena);
	}
	return collection_close_view(&v, e);
}

/* The message of an earlier attempt has another date, and so another ETag. */
static void finish_put(struct mail_task *t, struct resource_put *put, const struct collection_step *s)
{
	struct resource *first;

	if (removal_is_recorded(t, s, &put->error) && s->step.answer.lsn == 0 &&
	    find_added_resource(t, s, &first, &put->error) && first != NULL)
		memcpy(put->etag, first->etag, sizeof(put->etag));
}

bool collection_put(struct mail_task *t, struct resource_put *puts, size_t count)
{
	struct collection_step *all = must_calloc(count + 1, sizeof(*all));
	struct mail_step **steps = arena_array(&t->arena, count, sizeof(*steps));
	size_t ready = 0;
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		if (prepare_put(t, &puts[i], &all[i])) {
			puts[i].error.code = MAIL_OK;
			steps[ready++] = &all[i].step;
		}
	}
	(void)mail_task_run(t, steps, ready);
	for (size_t i = 0; i < count; i++) {
		if (puts[i].error.code == MAIL_OK)
			finish_put(t, &puts[i], &all[i]);
		if (puts[i].error.code == MAIL_OK && puts[i].replaced != NULL)
			bin_note_removal(t, &puts[i].replaced->message);
		ok = ok && puts[i].error.code == MAIL_OK;
	}
	free(all);
	return ok;
}

bool collection_was_done(struct mail_task *t, const struct operation_id *operation, bool *was_done_r,
                         struct resource **r_r, struct mail_error *e)
{
	struct collection_step s;

	if (r_r != NULL)
		*r_r = NULL;
	if (!collection_operation_is_done(t, operation, was_done_r, e))
		return false;
	if (!*was_done_r || r_r == NULL)
		return true;
	collection_step_init(&s, operation);
	s.second = (struct intent){ .op = INTENT_PLACE, .only_repeats = true };
	return collection_run(t, &s.step, e) && find_added_resource(t, &s, r_r, e);
}
