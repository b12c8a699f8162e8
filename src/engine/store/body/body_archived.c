/* body_archived.c - bodies that are in the archive. Its cache reads ahead within an object, and this file across them.
 */
#include "archive_read.h"
#include "body_backend.h"
#include "body_wait.h"
#include "cause.h"
#include "log.h"
#include "store_archived.h"
#include "store_set.h"
#include "store_view.h"

#define AHEAD_OBJECTS 8
#define AHEAD_MESSAGES 500
#define AHEAD_BYTES (8u << 20)

static thread_local atomic_bool *archive_wait_flag;

void body_show_archive_waits(atomic_bool *flag)
{
	archive_wait_flag = flag;
}

static bool wait_for_archive(struct store *s, const struct archive_read *r, struct buffer *to, struct fault *why)
{
	bool ok;

	if (archive_wait_flag != NULL)
		atomic_store(archive_wait_flag, true);
	ok = store_read_archived(s, r, true, to, why);
	if (archive_wait_flag != NULL)
		atomic_store(archive_wait_flag, false);
	return ok;
}

static bool locate_in_archive(struct store *s, lsn_t body, struct arena *a, struct body_location *l_r)
{
	return store_locate_body(s, body, true, a, l_r) && l_r->copy == 0;
}

/* Request the other objects that the next messages of H's mailbox are in. H is in the object NUMBER. */
static void request_next_objects(const struct body_handle *h, lsn_t number)
{
	struct store_view *v = store_view_open(h->store, NULL);
	struct arena a = { 0 };
	struct view_messages it;
	struct message m;
	uint64_t bytes = h->size;

	if (v == NULL)
		return;
	store_view_messages(v, h->mailbox, h->uid + 1, &it);
	for (size_t i = 0, objects = 0;
	     i < AHEAD_MESSAGES && objects < AHEAD_OBJECTS && bytes < AHEAD_BYTES && view_messages_next(&it, &m); i++) {
		struct archive_read r = { .size = 1, .is_download = true };
		struct body_location l;

		bytes += m.size;
		if (!locate_in_archive(h->store, m.body, &a, &l) || l.record.number == number)
			continue;
		number = l.record.number;
		objects++;
		r.object = l.record.object;
		r.body = l.body;
		archive_read_ahead(store_archive(h->store), &r);
	}
	view_messages_end(&it);
	store_view_close(&v);
	arena_fini(&a);
}

enum body_result body_read_archived(const struct body_handle *h, const struct body_location *l, struct body_range range,
                                    bool may_wait, struct buffer *to, struct fault *why)
{
	const struct archive_read r = { .object = l->record.object,
		                        .body = l->body,
		                        .offset = range.off,
		                        .size = (size_t)range.len,
		                        .until = h->until,
		                        .is_download = h->access == BODY_DOWNLOAD };
	struct fault cause;

	if (h->access == BODY_LOCAL_ONLY) {
		(void)fault_set(why, FAULT_TRANSIENT, "the message is archived");
		(void)fault_set_cause(why, CAUSE_ARCHIVE);
		return BODY_UNAVAILABLE;
	}
	if (store_read_archived(h->store, &r, false, to, why))
		return BODY_OK;
	if (!may_wait)
		return BODY_ARCHIVED;
	if (r.is_download && h->mailbox != 0 && store_archive(h->store) != NULL)
		request_next_objects(h, l->record.number);
	if (wait_for_archive(h->store, &r, to, &cause))
		return BODY_OK;
	log_event(LOG_WARNING, "archive.read.failed", LOG_U64("lsn", l->body.body), LOG_FAULT(&cause));
	/* Clients must keep the message even if an operator has to restore an object or a key first. */
	(void)fault_set(why, FAULT_TRANSIENT, "%s", cause.what);
	/* A member that has no archive is configured differently from the one that has archived the message. */
	(void)fault_set_cause(why, store_archive(h->store) != NULL ? CAUSE_ARCHIVE : CAUSE_UNNAMED);
	return BODY_UNAVAILABLE;
}

bool body_is_archived(const struct body_handle *h)
{
	struct body_location l;
	struct arena a = { 0 };
	const bool is_archived = locate_in_archive(h->store, untagged(h->id), &a, &l);

	arena_fini(&a);
	return is_archived;
}

bool body_may_be_archived(const struct body_handle *h)
{
	return store_may_be_archived(h->store, untagged(h->id));
}
