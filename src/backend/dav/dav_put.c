/* dav_put.c - PUT, COPY and MOVE of a resource. */
#include <string.h>

#include "dav_handlers.h"
#include "schedule_adopt.h"
#include "dav_recovery.h"
#include "guest_alarms.h"
#include "scheduling.h"

/* For this long, a request that has stored the current version of its resource gets the same answer again. */
#define PUT_REPEAT_SECONDS 3600

/* The action of a place tells a repetition which status the first attempt had. */
enum put_action { PUT_CREATES, PUT_REPLACES, PUT_CLEARS_DESTINATION };

static struct operation_id put_operation(const struct dav_request *r, enum put_action action)
{
	return call_operation(r->call, (struct call_place){ 0, action });
}

/* RFC 4791 section 5.3.4: the client gets an ETag only if its copy is what is stored. STORED may be NULL. */
static bool answer_repeated_put(struct dav_request *r, unsigned status, const struct resource *stored)
{
	struct buffer data = { 0 };
	struct mail_error e;

	if (stored != NULL) {
		dav_set_tag(r, "Schedule-Tag", stored->schedule_tag);
		if (stored->size == r->body.n && guest_alarms_load(r, &e) && !guest_alarms_exist(r, stored) &&
		    collection_read(r->task, stored, &data, &e) && bytes_equal(buffer_bytes(&data), r->body))
			dav_set_tag(r, "ETag", bytes_of(stored->etag));
	}
	buffer_fini(&data);
	return dav_respond(r, status, NULL);
}

/* False: an earlier attempt of this call has made the change, and the response is set. */
static bool is_still_to_do(struct dav_request *r)
{
	for (enum put_action action = PUT_CREATES; r->call->head.attempt > 0 && action <= PUT_REPLACES; action++) {
		const struct operation_id operation = put_operation(r, action);
		struct resource *stored;
		struct mail_error e;
		bool was_done;

		if (!collection_was_done(r->task, &operation, &was_done, &stored, &e))
			return dav_fail_with(r, &e);
		if (was_done)
			return !answer_repeated_put(r, action == PUT_CREATES ? 201 : 204, stored);
	}
	return true;
}

/* A client that has lost the response sends the same request again, perhaps through another frontend. */
static uint64_t hash_put_request(const struct dav_request *r)
{
	static const char *const conditions[] = { "if", "if-match", "if-none-match", "if-schedule-tag-match" };
	struct buffer text = { 0 };
	uint64_t hash;

	buffer_add_u64le(&text, entry_hash(r->body));
	buffer_add_bytes32(&text, bytes_of(r->call->head.user_id));
	for (size_t i = 0; i < sizeof(conditions) / sizeof(conditions[0]); i++)
		buffer_add_bytes32(&text, dav_field(r, conditions[i]));
	hash = entry_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash | 1;
}

static bool check_writable(struct dav_request *r, const struct collection *c, const struct resource *old)
{
	if (c->role != COLLECTION_PLAIN)
		return dav_fail(r, 403, NULL, "resources can only be stored in a calendar or an address book");
	return dav_require(r, c, ACL_READ | ACL_INSERT, old == NULL ? "D:bind" : "D:write-content") &&
	       (old == NULL || dav_check_unmasked(r, c, old));
}

bool dav_check_unmasked(struct dav_request *r, const struct collection *c, const struct resource *resource)
{
	return !dav_is_masked(c, resource) ||
	       dav_fail(r, 403, NULL, "the event is private, so only its owner can change it");
}

/* HREF is that of the collection of OTHER. */
static bool refuse_uid(struct dav_request *r, struct bytes href, const struct resource *other, const char *reason)
{
	const char *tag = r->collection.type == MAILBOX_CALENDAR ? "C:no-uid-conflict" : "A:no-uid-conflict";
	struct buffer condition = { 0 };

	buffer_addf(&condition, "<%s>", tag);
	dav_add_href(&condition, href, other->name);
	dav_end_tag(&condition, tag);
	return dav_fail(r, 409, arena_adopt_str(r->arena, &condition), "%s", reason);
}

/* RFC 4791 section 5.3.2.1. No resource of PUT's collection but OLD and MOVED, which may be NULL, may have its UID.
 * Scheduling relies on an event keeping its UID; a card may get another, as some clients expect. */
static bool check_uid(struct dav_request *r, const struct resource_put *put, struct bytes href,
                      const struct resource *old, const struct resource *moved)
{
	struct resource *other = NULL;
	struct mail_error e;

	if (put->collection->type == MAILBOX_CALENDAR && old != NULL && old->facts.uid.n > 0 &&
	    !bytes_equal(old->facts.uid, put->facts.uid))
		return refuse_uid(r, href, old, "the resource has another UID");
	if (put->facts.uid.n > 0 && !collection_resource_with_uid(r->task, put->collection, put->facts.uid, &other, &e))
		return dav_fail_with(r, &e);
	return other == NULL || (old != NULL && bytes_equal(other->name, old->name)) ||
	       (moved != NULL && bytes_equal(other->name, moved->name)) ||
	       refuse_uid(r, href, other, "another resource has the same UID");
}

static bool commit_put(struct dav_request *r, struct resource_put *put, bool replaces)
{
	put->operation = put_operation(r, replaces ? PUT_REPLACES : PUT_CREATES);
	if (!collection_put(r->task, put, 1)) {
		put->ignores_quota = put->error.code == MAIL_OVER_QUOTA && dav_fits_quota_reserve(r, put);
		if (!put->ignores_quota || !collection_put(r->task, put, 1))
			return dav_fail_with(r, &put->error);
	}
	return dav_respond(r, replaces ? 204 : 201, NULL);
}

/* Scheduling may change the data. Data that differs from the request's is checked against the limits again. */
static bool schedule_put(struct dav_request *r, struct resource_put *put, struct vcomponent *object)
{
	struct schedule_change change = { .old = put->replaced, .object = object, .facts = put->facts };
	struct buffer text = { 0 };

	if (!dav_schedule(r, &change))
		return false;
	put->schedule_tag = change.schedule_tag;
	put->job = change.job;
	if (!change.has_changed_object && put->data.p == r->body.p)
		return true;
	vobject_write(&text, object);
	put->data = arena_adopt(r->arena, &text);
	return dav_examine(r->task, put->collection, put->data, &put->facts, &change.refusal) != NULL ||
	       dav_refuse(r, &change.refusal);
}

/* Check the data of PUT, whose conditions hold, and store it. */
static bool store_put(struct dav_request *r, struct resource_put *put)
{
	const bool replaces = put->replaced != NULL;
	struct dav_refusal refusal;
	struct vcomponent *object = dav_examine(r->task, put->collection, put->data, &put->facts, &refusal);
	struct bytes alarms;

	if (object == NULL && dav_repair_data(r, put))
		object = dav_examine(r->task, put->collection, put->data, &put->facts, &refusal);
	if (object == NULL)
		return dav_refuse(r, &refusal);
	if (!dav_adopt_invitation(r, put, &object) || !check_uid(r, put, r->head.target.href, put->replaced, NULL) ||
	    !guest_alarms_separate(r, put, object, &alarms) || !schedule_put(r, put, object) ||
	    !guest_alarms_save(r, put, alarms) || !commit_put(r, put, replaces))
		return false;
	dav_set_tag(r, "Schedule-Tag", put->schedule_tag);
	if (alarms.n == 0 && bytes_equal(put->data, r->body))
		dav_set_tag(r, "ETag", bytes_of(put->etag));
	return true;
}

static bool put_resource(struct dav_request *r)
{
	const struct collection *c = &r->collection;
	struct resource_put put = {
		.collection = c, .name = r->head.target.resource, .data = r->body, .request = hash_put_request(r)
	};
	struct dav_state state;
	struct resource *old;
	struct mail_error e;

	if (!is_still_to_do(r))
		return false;
	if (!collection_resource(r->task, c, put.name, &old, &e) || !guest_alarms_load(r, &e))
		return dav_fail_with(r, &e);
	/* This comes before the rights, because a guest who has stored a private event cannot change it again. */
	if (old != NULL && old->request == put.request &&
	    r->call->head.time - old->message.internaldate < PUT_REPEAT_SECONDS)
		return answer_repeated_put(r, dav_field(r, "if-none-match").n > 0 ? 201 : 204, old);
	if (old != NULL)
		guest_alarms_set_etag(r, old, put.request);
	state = dav_state_of(c, dav_answers_unseen(r, old) ? NULL : old);
	if (!check_writable(r, c, old) || !dav_check_state(r, &state))
		return false;
	put.replaced = old;
	return store_put(r, &put);
}

/* ---- COPY and MOVE ---- */

static bool find_destination(struct dav_request *r, struct collection *to)
{
	const struct dav_target *d = &r->head.destination;
	struct mail_error e;
	bool is_found;

	if (d->mailbox.n == 0 || d->level != DAV_RESOURCE || d->type != r->collection.type ||
	    !names_is_in_tree(d->mailbox, r->call->root))
		return dav_fail(r, 403, NULL, "the destination must be in a collection of the same kind and owner");
	is_found = collection_find(r->task, d->mailbox, to, &e);
	if (!is_found && e.code != MAIL_NO_MAILBOX)
		return dav_fail_with(r, &e);
	if (!is_found || (to->rights & ACL_READ) == 0)
		return dav_fail(r, 409, NULL, "the collection of the destination does not exist");
	return to->mailbox.id != r->collection.mailbox.id || !bytes_equal(d->resource, r->head.target.resource) ||
	       dav_fail(r, 403, NULL, "the source and the destination are the same");
}

/* Store the data of SOURCE as PUT describes it, in place of OLD unless that is NULL. */
static bool transfer_resource(struct dav_request *r, struct resource_put *put, const struct resource *source,
                              const struct resource *old, bool is_move)
{
	const bool is_renamed = is_move && put->collection->mailbox.id == r->collection.mailbox.id;
	const struct operation_id clearing = put_operation(r, PUT_CLEARS_DESTINATION);
	struct dav_refusal refusal;
	struct mail_error e;

	if (dav_examine(r->task, put->collection, put->data, &put->facts, &refusal) == NULL)
		return dav_refuse(r, &refusal);
	if (!is_move && source->schedule_tag.n > 0)
		return dav_fail(r, 403, "<C:unique-scheduling-object-resource/>",
		                "a meeting can be moved, but not copied");
	if (old != NULL && old->schedule_tag.n > 0 && source->schedule_tag.n == 0)
		return dav_fail(r, 403, NULL, "a meeting must be deleted before its name is used again");
	if (!check_uid(r, put, r->head.destination.href, old, is_renamed ? source : NULL))
		return false;
	put->schedule_tag = source->schedule_tag;
	put->replaced = is_move ? source : old;
	put->replaced_in = is_move ? &r->collection : NULL;
	/* One entry can only replace one message. */
	if (is_move && old != NULL && !collection_remove(r->task, put->collection, old, BYTES_NONE, &clearing, &e))
		return dav_fail_with(r, &e);
	return commit_put(r, put,
	                  old != NULL || call_was_done(r->call, (struct call_place){ 0, PUT_CLEARS_DESTINATION }));
}

static bool copy_or_move_resource(struct dav_request *r)
{
	const bool is_move = strcmp(r->head.method, "MOVE") == 0;
	struct collection to;
	struct resource_put put = { .collection = &to, .name = r->head.destination.resource };
	struct resource *source, *old;
	struct buffer data = { 0 };
	struct dav_state state;
	struct mail_error e;
	bool ok;

	if (!is_still_to_do(r) || !dav_require(r, &r->collection, ACL_READ, "D:read") ||
	    (is_move && !dav_require(r, &r->collection, ACL_DELETE, "D:unbind")) || !dav_find_resource(r, &source) ||
	    !dav_check_unmasked(r, &r->collection, source) || !find_destination(r, &to))
		return false;
	if (!collection_resource(r->task, &to, put.name, &old, &e))
		return dav_fail_with(r, &e);
	state = dav_state_of(&r->collection, source);
	if (!check_writable(r, &to, old) || !dav_check_state(r, &state))
		return false;
	if (old != NULL && bytes_equal_nocase_str(dav_field(r, "overwrite"), "F"))
		return dav_fail(r, 412, NULL, "the destination exists");
	ok = collection_read(r->task, source, &data, &e) || dav_fail_with(r, &e);
	put.data = buffer_bytes(&data);
	ok = ok && transfer_resource(r, &put, source, old, is_move);
	buffer_fini(&data);
	return ok;
}

static bool change_resource(struct dav_request *r, dav_handler *change)
{
	if (r->head.target.level != DAV_RESOURCE)
		return dav_fail(r, 405, NULL, "%s is not possible for a collection", r->head.method);
	return dav_run_locked(r, change);
}

bool dav_put(struct dav_request *r)
{
	return change_resource(r, put_resource);
}

bool dav_copy_or_move(struct dav_request *r)
{
	return change_resource(r, copy_or_move_resource);
}
