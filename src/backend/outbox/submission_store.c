/* submission_store.c - each value is a time, a UIDVALIDITY and then JSON, so that finding the next job parses nothing.
 */
#include "submission_store.h"

#include "arena_grow.h"
#include "cursor.h"
#include "imap_flags.h"
#include "json_values.h"
#include "trace_header.h"

/* Add the attributes of the message M, or those of the mailbox itself if M is zeroed. */
static bool add_submission_entries(struct store_view *v, const struct mailbox *mailbox, const struct message *m,
                                   struct arena *a, struct submission_list *list, size_t *capacity)
{
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(v, mailbox->id, m->uid, BYTES_LIT(SUBMISSION_USER), &it);
	while (view_attributes_next(&it, &of)) {
		struct cursor c = cursor_of(of.value);
		struct submission_entry e = { .id = arena_copy(a, of.name), .message = *m };
		uint64_t time;

		if (!cursor_u64le(&c, &time) || !cursor_u32le(&c, &e.uidvalidity))
			continue;
		e.json = arena_copy(a, cursor_rest(&c));
		/* A salvage and an undeletion flag the messages. */
		e.is_recovered = m->uid != 0 &&
		                 (e.uidvalidity != mailbox->uidvalidity || (m->flags & IMAP_FLAG_FLAGGED) != 0);
		e.time = e.is_recovered ? 0 : (int64_t)time;
		list->at = arena_grow(a, list->at, list->count, capacity, sizeof(*list->at));
		list->at[list->count++] = e;
	}
	view_attributes_end(&it);
	return it.result == STORE_OK;
}

bool submissions_read(struct store_view *v, const struct mailbox *mailbox, struct arena *a, struct submissions *all_r,
                      struct fault *why)
{
	size_t record_capacity = 0, job_capacity = 0;
	struct message m = { .uid = 0 };
	struct view_messages it;
	bool ok;

	*all_r = (struct submissions){ .mailbox = mailbox->id };
	ok = add_submission_entries(v, mailbox, &m, a, &all_r->records, &record_capacity);
	store_view_messages(v, mailbox->id, 1, &it);
	while (ok && view_messages_next(&it, &m))
		ok = add_submission_entries(v, mailbox, &m, a, &all_r->jobs, &job_capacity);
	view_messages_end(&it);
	return (ok && it.result == STORE_OK) || fault_set(why, FAULT_OPERATOR, "the submissions cannot be read");
}

bool submission_is_job(struct store_view *v, mailbox_id_t mailbox, uint32_t uid)
{
	struct view_attributes it;
	struct attribute of;
	bool is_job;

	store_view_attributes(v, mailbox, uid, BYTES_LIT(SUBMISSION_USER), &it);
	is_job = view_attributes_next(&it, &of);
	view_attributes_end(&it);
	return is_job;
}

const struct submission_entry *submission_find(const struct submission_list *list, struct bytes id)
{
	for (size_t i = 0; i < list->count; i++) {
		if (bytes_equal(list->at[i].id, id))
			return &list->at[i];
	}
	return NULL;
}

json_t *submission_parse(const struct submission_entry *e)
{
	return e != NULL ? json_loadb((const char *)e->json.p, e->json.n, 0, NULL) : NULL;
}

struct bytes submission_sender(const json_t *object)
{
	return json_get_bytes(json_object_get(json_object_get(object, "envelope"), "mailFrom"), "email");
}

struct trace_line submission_trace_line(enum trace_kind kind, const json_t *object, struct bytes user,
                                        struct bytes message)
{
	struct trace_line l = { .kind = kind,
		                .text = { [TRACE_FROM] = submission_sender(object),
		                          [TRACE_USER] = user,
		                          [TRACE_JOB] = json_get_bytes(object, "id") },
		                .number[TRACE_SIZE] = message.n };

	if (message.n > 0)
		l.text[TRACE_MSGID] = trace_header_msgid(message);
	return l;
}

json_t *submission_status(const char *delivered, const char *smtp_reply)
{
	return json_pack("{ssssss}", "smtpReply", smtp_reply, "delivered", delivered, "displayed", "unknown");
}

struct attribute_change *submission_attribute(struct submission_entry e, const json_t *value, struct arena *a)
{
	struct attribute_change *change = arena_alloc(a, sizeof(*change));
	struct buffer text = { 0 };

	if (value != NULL) {
		buffer_add_u64le(&text, (uint64_t)e.time);
		buffer_add_u32le(&text, e.uidvalidity);
		jmap_json_write(&text, value);
	}
	*change = (struct attribute_change){ .user = BYTES_LIT(SUBMISSION_USER),
		                             .name = e.id,
		                             .value = arena_copy(a, buffer_bytes(&text)),
		                             .is_set = value != NULL };
	buffer_fini(&text);
	return change;
}

/* An asynchronous failover must lose neither a claim nor a cancellation. */
struct intent *submission_job_intent(mailbox_id_t mailbox, const struct submission_entry *job, int64_t due,
                                     const json_t *value, struct arena *a)
{
	const struct submission_entry changed = { .id = job->id, .time = due, .uidvalidity = job->uidvalidity };
	struct uid_range *uid = arena_alloc(a, sizeof(*uid));
	struct intent *in = arena_alloc(a, sizeof(*in));

	*uid = (struct uid_range){ job->message.uid, job->message.uid };
	*in = (struct intent){ .op = INTENT_ATTRIBUTE,
		               .needs_in_sync = true,
		               .attribute = { .mailbox = mailbox,
		                              .uids = uid,
		                              .uid_count = 1,
		                              .is_conditional = true,
		                              .unchanged_since = job->message.modseq,
		                              .changes = { submission_attribute(changed, value, a), 1, 0 } } };
	return in;
}

struct intent *submission_record_intent(mailbox_id_t mailbox, const struct attribute_change *changes, size_t count,
                                        struct arena *a)
{
	struct intent *in = arena_alloc(a, sizeof(*in));

	*in = (struct intent){ .op = INTENT_ATTRIBUTE,
		               .attribute = {
				       .mailbox = mailbox, .is_of_mailbox = true, .changes = { changes, count, 0 } } };
	return in;
}
