/* entry_reclaim.c - RECLAIM: of the messages that RETAIN has kept, these cannot be had back any more. */
#include "apply_private.h"
#include "entry_row.h"

static void write_reclaim(struct buffer *to, const struct entry *e)
{
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->reclaim.mailboxes[i]);
		buffer_add_u32le(to, e->reclaim.uids[i]);
	}
}

static bool read_reclaim(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!entry_read_count(c, 8 + 4, e))
		return false;
	e->reclaim.uids = arena_array(a, e->count, sizeof(*e->reclaim.uids));
	e->reclaim.mailboxes = arena_array(a, e->count, sizeof(*e->reclaim.mailboxes));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->reclaim.mailboxes[i]) || !cursor_u32le(c, &e->reclaim.uids[i]))
			return false;
	}
	return true;
}

static enum kv_result apply_reclaim(struct kv_txn *t, const struct entry *e, struct arena *a,
                                    struct store_changes *changes)
{
	struct kept_edit *edit = kept_edit_begin(t);
	enum kv_result r = KV_OK;

	(void)a;
	for (size_t i = 0; r == KV_OK && i < e->count; i++)
		r = kept_edit_drop(edit, e->reclaim.mailboxes[i], e->reclaim.uids[i], &changes->freed);
	return kept_edit_end(&edit, r);
}

const struct entry_row entry_reclaim = {
	.write = write_reclaim,
	.read = read_reclaim,
	.apply = apply_reclaim,
	.index_bytes = ENTRY_TOMBSTONE_BYTES,
};
