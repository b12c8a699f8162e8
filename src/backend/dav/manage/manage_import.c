/* manage_import.c - stores one batch of an imported file, without any scheduling.
 *
 * A repeated call needs no operation ids. It finds its own resources by their UIDs, and their `request` tells whether
 * the earlier attempt added or replaced them. */
#include <xxhash.h>

#include "account.h"
#include "cursor.h"
#include "dav_manage.h"
#include "map.h"
#include "schedule_import.h"

#define IMPORT_HAS_REPLACED 1u /* a bit of `request` */

struct import_batch {
	struct manage_call *m;
	struct scheduler *scheduler;
	bool keeps_newer;
	uint64_t request;
	json_t *results;
	struct map uids;
	struct resource_put puts[DAV_MAX_IMPORT_BATCH];
	size_t positions[DAV_MAX_IMPORT_BATCH]; /* of PUTS in RESULTS */
	size_t count;
};

static json_t *import_refusal(const char *reason)
{
	return json_pack("{s:o}", "refused", jmap_string(bytes_of(reason)));
}

static json_t *import_outcome(uint64_t request)
{
	return json_string((request & IMPORT_HAS_REPLACED) != 0 ? "replaced" : "added");
}

static struct bytes new_import_name(struct manage_call *m)
{
	char id[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	return bytes_of(arena_printf(&m->task->arena, "%s.%s", id, m->type == MAILBOX_CALENDAR ? "ics" : "vcf"));
}

/* The result for DATA, whose tree is OBJECT, if OLD stays; otherwise NULL. An import repairs a damaged resource. */
static const char *reason_to_keep(struct import_batch *b, const struct resource *old, struct bytes data,
                                  const struct vcomponent *object, struct mail_error *e)
{
	struct buffer text = { 0 };
	struct arena a = { 0 };
	const struct vcomponent *stored;
	const char *reason = NULL;

	if (collection_read(b->m->task, old, &text, e)) {
		e->code = MAIL_OK;
		if (bytes_equal(buffer_bytes(&text), data))
			reason = "unchanged";
		else if (b->keeps_newer && (stored = vobject_parse(buffer_bytes(&text), &a, NULL)) != NULL &&
		         vversion_compare_objects(object, stored) < 0)
			reason = "outdated";
	}
	arena_fini(&a);
	buffer_fini(&text);
	return reason;
}

static json_t *queue_import_put(struct import_batch *b, struct bytes data, const struct vcomponent *object,
                                const struct resource_facts *facts, const struct resource *old)
{
	const uint64_t request = b->request | (old != NULL ? IMPORT_HAS_REPLACED : 0);
	const bool is_meeting = (facts->flags & RESOURCE_HAS_ORGANIZER) != 0;

	b->positions[b->count] = json_array_size(b->results);
	b->puts[b->count++] = (struct resource_put){
		.collection = &b->m->collection,
		.name = old != NULL ? old->name : new_import_name(b->m),
		.data = data,
		.facts = *facts,
		.schedule_tag = is_meeting ? schedule_import_tag(b->scheduler, object, old) : BYTES_NONE,
		.request = request,
		.replaced = old,
	};
	return import_outcome(request);
}

/* Returns the result for DATA, which a failure of its put will replace; or NULL if the call has failed. */
static json_t *plan_imported_resource(struct import_batch *b, struct bytes data)
{
	struct manage_call *m = b->m;
	struct resource_facts facts;
	struct dav_refusal refusal;
	struct resource *old;
	struct mail_error e;
	const struct vcomponent *object = dav_examine(m->task, &m->collection, data, &facts, &refusal);
	const char *reason;

	if (object == NULL)
		return import_refusal(refusal.why.what);
	if (facts.uid.n == 0 || map_put(&b->uids, facts.uid, b) != NULL)
		return import_refusal("it has no UID of its own");
	if (!collection_resource_with_uid(m->task, &m->collection, facts.uid, &old, &e)) {
		(void)manage_fail_with(m, &e);
		return NULL;
	}
	if (old != NULL && (old->request & ~(uint64_t)IMPORT_HAS_REPLACED) == b->request)
		return import_outcome(old->request);
	if (old != NULL && (reason = reason_to_keep(b, old, data, object, &e)) != NULL)
		return json_string(reason);
	if (old != NULL && b->keeps_newer && e.code != MAIL_OK && e.code != MAIL_DAMAGED) {
		(void)manage_fail_with(m, &e);
		return NULL;
	}
	return queue_import_put(b, data, object, &facts, old);
}

static bool plan_import_batch(struct import_batch *b)
{
	struct cursor c = cursor_of(b->m->call->data);
	struct bytes data;

	while (cursor_rest(&c).n > 0) {
		if (json_array_size(b->results) == DAV_MAX_IMPORT_BATCH || !cursor_bytes32(&c, UINT32_MAX, &data))
			return call_fail(b->m->call, "invalidArguments", "the batch is malformed or too long");
		if (json_array_append_new(b->results, plan_imported_resource(b, data)) != 0)
			return false;
	}
	return true;
}

static bool store_import_batch(struct import_batch *b)
{
	if (b->count == 0 || collection_put(b->m->task, b->puts, b->count))
		return true;
	for (size_t i = 0; i < b->count; i++) {
		const struct mail_error *e = &b->puts[i].error;

		if (e->code == MAIL_OVER_QUOTA || e->code == MAIL_LIMIT || e->code == MAIL_TOO_BIG ||
		    e->code == MAIL_HAS_NUL)
			(void)json_array_set_new(b->results, b->positions[i], import_refusal(e->why.what));
		else if (e->code != MAIL_OK)
			return manage_fail_with(b->m, e);
	}
	return true;
}

bool manage_import(struct manage_call *m)
{
	const struct call_head *head = &m->call->head;
	struct import_batch *b = arena_zalloc(&m->task->arena, sizeof(*b));
	struct collection_lock *lock = collection_lock(m->task, m->call->root);
	bool ok;

	b->m = m;
	b->scheduler = schedule_import_begin(m->call->backend, m->task, m->call->root);
	b->keeps_newer = json_get_flag(head->arguments, "keepsNewer");
	b->request = XXH3_64bits_withSeed(head->lane, sizeof(head->lane), head->number) &
	             ~(uint64_t)IMPORT_HAS_REPLACED;
	b->results = json_array();
	(void)json_object_set_new(m->response, "results", b->results);
	(void)json_object_set_new(m->response, "maxBytes",
	                          json_integer((json_int_t)m->call->backend->limits->max_message));
	ok = plan_import_batch(b) && store_import_batch(b);
	collection_unlock(&lock);
	map_fini(&b->uids);
	return ok;
}
