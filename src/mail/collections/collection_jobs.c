/* collection_jobs.c - a job is a message with \Deleted and the mark of calendar_job.h. Cyrus also sets that flag. */
#include <string.h>

#include "arena_grow.h"
#include "calendar_job.h"
#include "clock.h"
#include "collection_bin.h"
#include "collection_private.h"
#include "imap_flags.h"
#include "new_message.h"

static struct bytes mark_for_jobs(const struct collection *c, struct arena *a)
{
	return bytes_of(arena_printf(a, "%u", c->mailbox.uidvalidity));
}

struct place_message collection_job_message(struct mail_task *t, const struct collection *in, struct bytes text,
                                            int64_t now)
{
	struct attribute_change *mark = arena_alloc(&t->arena, sizeof(*mark));
	uint8_t *body = memcpy(arena_alloc(&t->arena, JOB_PREFIX_SIZE + text.n), JOB_PREFIX, JOB_PREFIX_SIZE);
	struct new_message m;

	memcpy(body + JOB_PREFIX_SIZE, text.p, text.n);
	m = new_message_prepare(t->user.server, bytes_make(body, JOB_PREFIX_SIZE + text.n), &message_as_stored,
	                        &t->arena);
	*mark = collection_own_attribute(CALENDAR_JOB_MARK, mark_for_jobs(in, &t->arena));
	return (struct place_message){ .body = m.body,
		                       .structure = m.structure,
		                       .flags = IMAP_FLAG_DELETED,
		                       .internaldate = now,
		                       .attributes = { .at = mark, .count = 1 } };
}

static struct resource job_as_resource(const struct message *m, struct bytes mark, struct arena *a)
{
	const uint32_t offset = bytes_ends(mark, BYTES_LIT(CALENDAR_JOB_IS_MAIL)) ? 0 : JOB_PREFIX_SIZE;

	return (struct resource){
		.name = arena_copy(a, mark), .message = *m, .data_offset = offset, .size = m->size - offset
	};
}

/* A UID from which on M has all its messages with \Deleted. Jobs are usually among the newest messages. */
static uint32_t start_of_jobs(struct store_view *v, const struct mailbox *m)
{
	for (uint64_t span = 16; span < m->uidnext; span *= 16) {
		struct view_deleted found = { .uid = m->uidnext - (uint32_t)span };

		if (store_view_deleted(v, m, span, &found, NULL) == STORE_OK && found.count >= m->deleted)
			return m->uidnext - (uint32_t)span;
	}
	return 1;
}

bool collection_jobs(struct mail_task *t, const struct collection *c, size_t max, struct resource_list *list_r,
                     struct mail_error *e)
{
	struct mailbox mailbox;
	struct store_view *v = collection_view(t, c, &mailbox, e);
	struct view_messages it;
	struct message m;
	struct bytes mark;
	size_t cap = 0;

	*list_r = (struct resource_list){ 0 };
	if (v == NULL)
		return false;
	store_view_messages(v, mailbox.id, start_of_jobs(v, &mailbox), &it);
	for (uint32_t left = mailbox.deleted; left > 0 && list_r->count < max && view_messages_next(&it, &m);) {
		if ((m.flags & IMAP_FLAG_DELETED) == 0)
			continue;
		left--;
		mark = collection_value(v, mailbox.id, m.uid, COLLECTION_USER, BYTES_LIT(CALENDAR_JOB_MARK));
		if (mark.n == 0)
			continue;
		list_r->at = arena_grow(&t->arena, list_r->at, list_r->count, &cap, sizeof(*list_r->at));
		list_r->at[list_r->count++] = job_as_resource(&m, mark, &t->arena);
	}
	view_messages_end(&it);
	return collection_close_view(&v, e) && mail_store_succeeded(it.result, e);
}

bool collection_end_job(struct mail_task *t, const struct resource *job, struct mail_error *e)
{
	const struct uid_range uid = { job->message.uid, job->message.uid };
	const struct intent in = {
		.op = INTENT_EXPUNGE,
		.expunge = { .mailbox = job->message.mailbox, .uids = &uid, .uid_count = 1, .only_deleted = true },
	};

	if (!collection_submit(t, &in, NULL, e))
		return e->code == MAIL_NO_MAILBOX;
	bin_note_removal(t, &job->message);
	return true;
}

bool collection_job_replaces(struct mail_task *t, const struct collection *c, uint32_t uid, struct bytes job,
                             struct intent *intent_r, struct mail_error *e)
{
	const struct bytes root = names_top(c->mailbox.name);
	struct place_message *message = arena_alloc(&t->arena, sizeof(*message));
	struct collection outbox;

	if (!collection_provide(t, root, MAILBOX_CALENDAR, e) ||
	    !collection_find(t, dav_collection_name(root, MAILBOX_CALENDAR, DAV_OUTBOX, &t->arena), &outbox, e))
		return false;
	*message = collection_job_message(t, &outbox, job, clock_wall_s());
	*intent_r = (struct intent){ .op = INTENT_PLACE,
		                     .ignores_quota = true,
		                     .place = { .target = outbox.mailbox.name,
		                                .messages = message,
		                                .count = 1,
		                                .source = uid != 0 ? c->mailbox.id : 0,
		                                .replaced = uid } };
	return true;
}

bool collection_add_job(struct mail_task *t, const struct collection *c, struct bytes text,
                        const struct operation_id *operation, struct mail_error *e)
{
	struct intent in;

	return collection_job_replaces(t, c, 0, text, &in, e) && collection_submit(t, &in, operation, e);
}

/* The copy keeps the age and the progress of JOB, so that nothing is sent twice or out of order. */
static bool carry_job_over(struct mail_task *t, const struct collection *c, const struct resource *job,
                           struct intent_place *place, struct mail_error *e)
{
	static const char *const names[] = { CALENDAR_JOB_LOCAL, CALENDAR_JOB_MAIL };
	struct attribute_change *changes = arena_array(&t->arena, 3, sizeof(*changes));
	struct place_message *copy = arena_alloc(&t->arena, sizeof(*copy));
	struct mailbox mailbox;
	struct store_view *v = collection_view(t, c, &mailbox, e);

	if (v == NULL)
		return false;
	*copy = place->messages[0];
	changes[0] = copy->attributes.at[0];
	for (size_t i = 0; i < 2; i++) {
		const struct bytes value = collection_value(v, mailbox.id, job->message.uid, COLLECTION_USER,
		                                            bytes_of(names[i]));

		if (value.n > 0)
			changes[copy->attributes.count++] = collection_own_attribute(names[i],
			                                                             arena_copy(&t->arena, value));
	}
	copy->attributes.at = changes;
	copy->internaldate = job->message.internaldate;
	place->messages = copy;
	return collection_close_view(&v, e);
}

static bool move_job_to_outbox(struct mail_task *t, const struct collection *c, const struct resource *job,
                               struct mail_error *e)
{
	struct buffer text = { 0 };
	struct intent in;
	const bool ok = collection_read(t, job, &text, e) &&
	                collection_job_replaces(t, c, job->message.uid, buffer_bytes(&text), &in, e) &&
	                carry_job_over(t, c, job, &in.place, e) && collection_submit(t, &in, NULL, e);

	buffer_fini(&text);
	return ok || e->code == MAIL_EXPUNGED || e->code == MAIL_IN_USE; /* it has ended meanwhile */
}

bool collection_move_jobs(struct mail_task *t, const struct collection *c, struct mail_error *e)
{
	const struct bytes mark = mark_for_jobs(c, &t->arena);
	struct resource_list jobs;

	if (!collection_jobs(t, c, SIZE_MAX, &jobs, e))
		return false;
	if (jobs.count > 0 && c->role == COLLECTION_OUTBOX)
		return mail_fail(e, MAIL_IN_USE, "invitations are still being sent");
	for (size_t i = 0; i < jobs.count; i++) {
		const struct resource *job = &jobs.at[i];
		const bool is_to_be_sent = bytes_equal(job->name, mark) &&
		                           (job->message.flags & IMAP_FLAG_FLAGGED) == 0;

		if (is_to_be_sent && !move_job_to_outbox(t, c, job, e))
			return false;
	}
	return true;
}
