/* submission_store.c - each value is a time as u64le, and then JSON, so that finding the next job parses nothing. */
#include "submission_store.h"

#include "arena_grow.h"
#include "cursor.h"
#include "jmap_json.h"

/* Add the attributes of the message M, or those of the mailbox itself if M is zeroed. */
static bool add_submission_entries(struct store_view *v, mailbox_id_t mailbox, const struct message *m, struct arena *a,
                                   struct submission_list *list, size_t *capacity)
{
	struct view_attributes it;
	struct attribute of;

	store_view_attributes(v, mailbox, m->uid, BYTES_LIT(SUBMISSION_USER), &it);
	while (view_attributes_next(&it, &of)) {
		struct cursor c = cursor_of(of.value);
		uint64_t time;

		if (!cursor_u64le(&c, &time))
			continue;
		list->at = arena_grow(a, list->at, list->count, capacity, sizeof(*list->at));
		list->at[list->count++] = (struct submission_entry){ arena_copy(a, of.name), (int64_t)time,
			                                             arena_copy(a, cursor_rest(&c)), *m };
	}
	view_attributes_end(&it);
	return it.result == STORE_OK;
}

bool submissions_read(struct store_view *v, mailbox_id_t mailbox, struct arena *a, struct submissions *all_r,
                      struct fault *why)
{
	size_t record_capacity = 0, job_capacity = 0;
	struct message m = { .uid = 0 };
	struct view_messages it;
	bool ok;

	*all_r = (struct submissions){ .mailbox = mailbox };
	ok = add_submission_entries(v, mailbox, &m, a, &all_r->records, &record_capacity);
	store_view_messages(v, mailbox, 1, &it);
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

json_t *submission_status(const char *delivered, const char *smtp_reply)
{
	return json_pack("{ssssss}", "smtpReply", smtp_reply, "delivered", delivered, "displayed", "unknown");
}

struct attribute_change *submission_attribute(struct bytes id, int64_t time, const json_t *value, struct arena *a)
{
	struct attribute_change *change = arena_alloc(a, sizeof(*change));
	struct buffer text = { 0 };

	if (value != NULL) {
		buffer_add_u64le(&text, (uint64_t)time);
		jmap_json_write(&text, value);
	}
	*change = (struct attribute_change){ .user = BYTES_LIT(SUBMISSION_USER),
		                             .name = id,
		                             .value = arena_copy(a, buffer_bytes(&text)),
		                             .is_set = value != NULL };
	buffer_fini(&text);
	return change;
}

/* An asynchronous failover must lose neither a claim nor a cancellation. */
struct intent *submission_job_intent(mailbox_id_t mailbox, const struct submission_entry *job, int64_t due,
                                     const json_t *value, struct arena *a)
{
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
		                              .changes = { submission_attribute(job->id, due, value, a), 1, 0 } } };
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
