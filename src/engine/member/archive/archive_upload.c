/* archive_upload.c - moves messages into new objects, and back into the journal.
 *
 * An object is journaled before it is uploaded, so the next master finds and deletes what an interrupted upload has
 * left. Messages refer to it only after it was read back. */
#include <stdlib.h>

#include "archive_round.h"
#include "archive_verify.h"
#include "body.h"
#include "disk_space.h"
#include "log.h"
#include "store_view.h"

#define MEMBERS_TIMEOUT_MS 30000
#define MEMBERS_BYTES_PER_MS 1000 /* at least, which extends that time */
#define RECALL_BYTES (1u << 20)   /* in one turn, as the next */
#define RECALL_MESSAGES 200

/* Fill TO, and STRUCTURE unless it is NULL. TO stays empty if the message is gone, or is damaged and skipped. */
static bool read_round_message(struct archive_round *r, lsn_t body, struct buffer *to, struct buffer *structure)
{
	struct archiver *a = r->archiver;
	struct store_view *v = store_view_open(a->store, r->why);
	struct body_handle h;
	enum body_result result = v != NULL ? body_find(v, body, &h, r->why) : BODY_FAILED;
	struct bytes lent;

	if (result == BODY_OK && structure != NULL &&
	    (result = body_result_of(store_view_structure(v, body, &lent, r->why))) == BODY_OK)
		buffer_add(structure, lent);
	store_view_close(&v);
	buffer_clear(to);
	if (result == BODY_OK)
		result = body_read_blocking(&h, BODY_ALL, to, r->why);
	if (result == BODY_DAMAGED || result == BODY_UNAVAILABLE)
		(void)fault_set(&r->skipped, FAULT_OPERATOR, "a message cannot be read: %s", r->why->what);
	return result != BODY_FAILED &&
	       (result != BODY_UNAVAILABLE || !object_store_is_failing(a->archive->objects, r->why));
}

/* ---- uploading ---- */

struct awaited_record {
	struct archive_record record;
	char behind[REPLICA_MEMBERS_MAX * (REPLICA_NAME_MAX + 1)];
};

/* archiver_fn. A member that is no longer the master stops waiting. */
static bool have_members_followed(struct archiver *a, void *arg)
{
	struct awaited_record *w = arg;
	const struct replica *core = a->writer->core;

	member_names(a->writer, archive_members_behind(a, replica_in_sync(core), &w->record), w->behind,
	             sizeof(w->behind));
	return w->behind[0] == '\0' || replica_role(core) != REPLICA_MASTER;
}

/* Members may have only stubs of these messages, so each needs the new object before the old ones are given up. */
static bool await_verification(struct archive_round *r, struct archive_record *record)
{
	struct archiver *a = r->archiver;
	struct awaited_record w = { .behind = "" };

	if (!round_submit(r, &(struct intent_archive){ .action = ARCHIVE_FILL, .records = record, .count = 1 }))
		return false;
	if (store_archived(a->store, record->number, &w.record, NULL) == STORE_OK &&
	    archiver_await(a, have_members_followed, &w,
	                   MEMBERS_TIMEOUT_MS + record->object.size / MEMBERS_BYTES_PER_MS) &&
	    w.behind[0] == '\0')
		return true;
	return fault_set(r->why, FAULT_TRANSIENT,
	                 "a new object was not verified by %s: compare the archive settings and the keys", w.behind);
}

static bool put_object(struct archive_round *r, const struct archive_record *record, struct archive_builder *b)
{
	const struct archive_name name = archive_object_name(b->object.id),
				  claim = archive_claim_name(b->object.id, record->claim);
	struct archive *archive = r->archiver->archive;
	struct object_request puts[] = { archive_object_put(archive, &name, buffer_bytes(&b->stored)),
		                         { .method = OBJECT_PUT, .name = claim.text } };

	if (!object_store_send_all(archive->objects, puts, 2)) {
		*r->why = puts[puts[0].result == OBJECT_OK].why;
		return false;
	}
	buffer_fini(&b->stored);
	if (archive_verify(archive, &b->object, b->bodies, b->count, r->why) != ARCHIVE_INTACT)
		return false;
	log_event(LOG_INFO, "archive.object.uploaded", LOG_STR("name", name.text), LOG_U64("size", b->object.size),
	          LOG_U64("messages", b->count));
	return true;
}

/* archiver_fn. The keeper need not read it again. */
static bool note_uploaded(struct archiver *a, void *arg)
{
	if (replica_role(a->writer->core) == REPLICA_MASTER)
		number_set_add(&a->uploaded, *(const lsn_t *)arg);
	return true;
}

static bool store_object(struct archive_round *r, struct archive_builder *b, bool replaces)
{
	struct archiver *a = r->archiver;
	struct archive_record record = { .object = b->object,
		                         .claim.holder = archive_holder(a->writer->server, a->partition->name) };
	const struct intent_archive plan = { .action = ARCHIVE_PLAN, .records = &record, .count = 1 };
	const struct intent_archive fill = { ARCHIVE_FILL, &record, 1, b->bodies, NULL, b->count };

	if (!round_submit(r, &plan) || !put_object(r, &record, b))
		return false;
	(void)archiver_call(a, note_uploaded, &record.number);
	return (!replaces || await_verification(r, &record)) && round_submit(r, &fill);
}

bool round_upload(struct archive_round *r, const struct archived_body *bodies, size_t count, bool replaces)
{
	const struct archive *archive = r->archiver->archive;
	struct buffer message = { 0 };
	bool ok = true;

	for (size_t at = 0; ok && at < count;) {
		struct archive_builder b;

		ok = archive_builder_begin(&b, archive->keys, (int)config_number(archive->config, "compression_level"),
		                           r->why);
		for (; ok && at < count && b.count < OBJECT_MESSAGES && b.object.mail_bytes < OBJECT_MAIL_BYTES; at++) {
			if ((ok = read_round_message(r, bodies[at].body, &message, NULL)) && message.n > 0)
				archive_builder_add(&b, bodies[at].body, buffer_bytes(&message));
		}
		buffer_fini(&message);
		if (ok && b.count > 0) {
			archive_builder_finish(&b);
			ok = store_object(r, &b, replaces) && round_pause(r, b.object.mail_bytes);
		}
		archive_builder_fini(&b);
	}
	return ok;
}

/* ---- recalling ---- */

/* archiver_fn. */
static bool has_room_for_recall(struct archiver *a, void *arg)
{
	return !a->partition->is_replacing && !disk_space_is_low(a->partition);
}

/* One turn's worth from *AT on. */
static bool recall_some(struct archive_round *r, struct archive_record *from, const struct archived_body *bodies,
                        size_t count, size_t *at)
{
	struct archived_body chosen[RECALL_MESSAGES];
	struct recalled_message messages[RECALL_MESSAGES];
	struct intent_archive recall = { ARCHIVE_RECALL, from, 1, chosen, messages, 0 };
	struct arena arena = { 0 };
	uint64_t bytes = 0;
	bool ok = true;

	for (; ok && *at < count && recall.body_count < RECALL_MESSAGES && bytes < RECALL_BYTES; ++*at) {
		struct buffer message = { 0 }, structure = { 0 };

		ok = read_round_message(r, bodies[*at].body, &message, &structure);
		arena_on_free(&arena, free, message.p);
		arena_on_free(&arena, free, structure.p);
		chosen[recall.body_count] = bodies[*at];
		messages[recall.body_count] = (struct recalled_message){ buffer_bytes(&message),
			                                                 buffer_bytes(&structure) };
		recall.body_count += message.n > 0;
		bytes += message.n;
	}
	ok = ok && (recall.body_count == 0 || archiver_submit(r->archiver, &recall, r->why));
	arena_fini(&arena);
	return ok && round_pause(r, bytes);
}

bool round_recall(struct archive_round *r, struct archive_record *from, const struct archived_body *bodies,
                  size_t count)
{
	for (size_t at = 0; at < count;) {
		if (!archiver_call(r->archiver, has_room_for_recall, NULL))
			return fault_set(r->why, FAULT_OPERATOR, "%s has no room for the recalled mail",
			                 r->archiver->partition->dir);
		if (!recall_some(r, from, bodies, count, &at))
			return false;
	}
	return true;
}
