/* entry_expunge.c - EXPUNGE and RETAIN: messages go from a mailbox; those of a RETAIN can be had back, and it says as
 * of when they are kept. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_seen.h"
#include "suffix.h"

static void write_uids(struct buffer *to, const struct entry *e)
{
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++)
		buffer_add_u32le(to, e->expunge.uids[i]);
}

static bool read_uids(struct cursor *c, struct arena *a, struct entry *e)
{
	if (!entry_read_count(c, 4, e))
		return false;
	e->expunge.uids = arena_array(a, e->count, sizeof(*e->expunge.uids));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u32le(c, &e->expunge.uids[i]))
			return false;
	}
	return true;
}

static void write_expunge(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	write_uids(to, e);
}

static bool read_expunge(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	return cursor_u64le(c, &e->mailbox) && cursor_u64le(c, &e->modseq) && read_uids(c, a, e);
}

static void write_retain(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	buffer_add_u64le(to, e->expunge.kept_at);
	write_uids(to, e);
}

static bool read_retain(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	return cursor_u64le(c, &e->mailbox) && cursor_u64le(c, &e->modseq) && cursor_u64le(c, &e->expunge.kept_at) &&
	       read_uids(c, a, e);
}

/* seen_next_fn */
static uint32_t next_gone(const void *arg, size_t at)
{
	const struct entry *e = arg;

	return at < e->count ? e->expunge.uids[at] : 0;
}

static enum kv_result remove_messages(struct kv_txn *t, const struct entry *e, const int64_t *kept, struct arena *a,
                                      struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	if (r != KV_OK)
		return r;
	r = apply_remove_messages(t, &m, e->expunge.uids, e->count, &e->modseq, kept, changes);
	if (r == KV_OK)
		r = index_expunge_seen(t, m.id, next_gone, e);
	changes_note(changes, m.id, STORE_CHANGE_MESSAGES);
	return r == KV_OK ? index_put_mailbox(t, &m) : r;
}

static enum kv_result apply_expunge(struct kv_txn *t, const struct entry *e, struct arena *a,
                                    struct store_changes *changes)
{
	return remove_messages(t, e, NULL, a, changes);
}

static enum kv_result apply_retain(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	const int64_t time = (int64_t)e->expunge.kept_at;

	return remove_messages(t, e, &time, a, changes);
}

static bool salvage_expunge(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	for (size_t i = 0; b != NULL && i < e->count; i++) {
		if (!salvage_remove_mail(s, e, b, e->expunge.uids[i], why))
			return false;
	}
	return b != NULL;
}

const struct entry_row entry_expunge = {
	.write = write_expunge,
	.read = read_expunge,
	.check = entry_has_mailbox,
	.apply = apply_expunge,
	.index_bytes = ENTRY_TOMBSTONE_BYTES,
	.salvage = salvage_expunge,
};

const struct entry_row entry_retain = {
	.write = write_retain,
	.read = read_retain,
	.check = entry_has_mailbox,
	.apply = apply_retain,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_expunge,
};
