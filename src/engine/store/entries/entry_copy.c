/* entry_copy.c - COPY and PLACE: messages come to a mailbox together, whose bytes are in the journal already.
 *
 * COPY: from another mailbox, which loses them if it is a move. PLACE: the APPENDs just before brought them, to no
 * mailbox yet; one message may go for them, and be kept. */
#include "apply_private.h"
#include "entry_event.h"
#include "entry_row.h"
#include "index_seen.h"
#include "suffix.h"

static void write_copied(struct buffer *to, const struct entry_copy *k)
{
	buffer_add_u32le(to, k->uid);
	buffer_add_u64le(to, k->body);
	buffer_add_u32le(to, k->size);
	buffer_add_u64le(to, (uint64_t)k->internaldate);
	buffer_add_u8(to, k->flags);
	buffer_add_u64le(to, k->keywords);
}
#define COPIED_BYTES (4 + 8 + 4 + 8 + 1 + 8)

static bool read_copied(struct cursor *c, struct entry_copy *k)
{
	return cursor_u32le(c, &k->uid) && cursor_u64le(c, &k->body) && cursor_u32le(c, &k->size) &&
	       entry_read_time(c, &k->internaldate) && cursor_u8(c, &k->flags) && cursor_u64le(c, &k->keywords);
}

static void write_copy(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	buffer_add_u64le(to, e->copy.source);
	buffer_add_u64le(to, e->copy.source_modseq);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u32le(to, e->copy.copies[i].source);
		write_copied(to, &e->copy.copies[i]);
	}
}

static bool read_copy(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !cursor_u64le(c, &e->modseq) || !cursor_u64le(c, &e->copy.source) ||
	    !cursor_u64le(c, &e->copy.source_modseq) || !entry_read_count(c, 4 + COPIED_BYTES, e))
		return false;
	e->copy.copies = arena_array(a, e->count, sizeof(*e->copy.copies));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u32le(c, &e->copy.copies[i].source) || !read_copied(c, &e->copy.copies[i]))
			return false;
	}
	return true;
}

static void write_place(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	buffer_add_u64le(to, e->copy.source);
	buffer_add_u32le(to, e->copy.replaced);
	buffer_add_u64le(to, e->copy.source_modseq);
	buffer_add_u64le(to, e->copy.kept_at);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++)
		write_copied(to, &e->copy.copies[i]);
}

static bool read_place(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !cursor_u64le(c, &e->modseq) || !cursor_u64le(c, &e->copy.source) ||
	    !cursor_u32le(c, &e->copy.replaced) || !cursor_u64le(c, &e->copy.source_modseq) ||
	    !cursor_u64le(c, &e->copy.kept_at) || !entry_read_count(c, COPIED_BYTES, e))
		return false;
	e->copy.copies = arena_array(a, e->count, sizeof(*e->copy.copies));
	for (size_t i = 0; i < e->count; i++) {
		if (!read_copied(c, &e->copy.copies[i]))
			return false;
	}
	return true;
}

static bool check_copy(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->copy.copies[i].uid == 0 || e->copy.copies[i].body == 0)
			return false;
	}
	return e->mailbox > 0;
}

static bool check_place(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->copy.copies[i].body >= e->lsn)
			return false;
	}
	return check_copy(e) && (e->copy.source > 0) == (e->copy.replaced > 0);
}

static bool made_by_copy(const struct entry *e, size_t at, mailbox_id_t *mailbox_r, uint32_t *uid_r)
{
	if (at >= e->count)
		return false;
	*mailbox_r = e->mailbox;
	*uid_r = e->copy.copies[at].uid;
	return true;
}

/* How many messages go from the source, and which. */
static size_t leaving_count(const struct entry *e)
{
	return e->type == ENTRY_PLACE ? 1 : e->count;
}

static uint32_t leaving_uid(const struct entry *e, size_t i)
{
	return e->type == ENTRY_PLACE ? e->copy.replaced : e->copy.copies[i].source;
}

/* seen_next_fn */
static uint32_t next_leaving(const void *arg, size_t at)
{
	return at < leaving_count(arg) ? leaving_uid(arg, at) : 0;
}

static enum kv_result apply_leaving(struct kv_txn *t, const struct entry *e, struct arena *a,
                                    struct store_changes *changes)
{
	int64_t kept = (int64_t)e->copy.kept_at; /* of a COPY always 0: its messages are still there */
	uint32_t *uids = arena_array(a, leaving_count(e), sizeof(*uids));
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->copy.source, a, &m);

	for (size_t i = 0; i < leaving_count(e); i++)
		uids[i] = leaving_uid(e, i);
	if (kept == 0 && imap_events_wait(t, e->copy.source))
		kept = KEPT_FOR_EVENTS;
	if (r == KV_OK)
		r = apply_remove_messages(t, &m, uids, leaving_count(e), &e->copy.source_modseq,
		                          kept != 0 ? &kept : NULL, changes);
	if (r == KV_OK)
		r = index_expunge_seen(t, m.id, next_leaving, e);
	if (r == KV_OK)
		r = index_put_mailbox(t, &m);
	changes_note(changes, e->copy.source, STORE_CHANGE_MESSAGES);
	return r;
}

static enum kv_result apply_copy(struct kv_txn *t, const struct entry *e, struct arena *a,
                                 struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct entry_copy *k = &e->copy.copies[i];
		const struct message msg = { k->uid,  k->flags, k->keywords, e->modseq, k->internaldate,
			                     k->size, k->body,  e->time,     e->mailbox };

		r = index_ref_body(t, k->body, 1, &changes->freed);
		if (r == KV_OK)
			r = apply_add_message(t, &m, &msg);
	}
	if (r == KV_OK)
		r = index_put_mailbox(t, &m);
	if (r == KV_OK)
		r = apply_given(t, e, changes);
	changes_note(changes, e->mailbox, STORE_CHANGE_MESSAGES);
	return r == KV_OK && e->copy.source != 0 ? apply_leaving(t, e, a, changes) : r;
}

/* What a PLACE replaces is as if it had been expunged. */
static bool salvage_copy(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *source = e->copy.source == 0 ? NULL : salvage_find_living_box(s, e->copy.source);

	if (e->copy.source != 0 && source == NULL)
		return salvage_unfit(why, e,
		                     e->type == ENTRY_PLACE ? "it replaces a message in a mailbox that is not there"
		                                            : "it moves messages from a mailbox that is not there");
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_copy *k = &e->copy.copies[i];
		const struct mail m = { .uid = k->uid,
			                .body = k->body,
			                .internaldate = k->internaldate,
			                .flags = k->flags,
			                .keywords = k->keywords };

		if (!salvage_add_mail(s, e, e->mailbox, &m, why))
			return false;
	}
	salvage_given(s, e);
	for (size_t i = 0; source != NULL && i < leaving_count(e); i++) {
		if (!salvage_remove_mail(s, e, source, leaving_uid(e, i), why))
			return false;
	}
	return true;
}

const struct entry_row entry_copy = {
	.write = write_copy,
	.read = read_copy,
	.check = check_copy,
	.apply = apply_copy,
	.made = made_by_copy,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_copy,
};

const struct entry_row entry_place = {
	.write = write_place,
	.read = read_place,
	.check = check_place,
	.apply = apply_copy,
	.made = made_by_copy,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_copy,
};
