/* entry_digest.c - DIGEST: what the master's index is, in hashes. It changes nothing: members that apply it compare
 * their own (digest_check() in store_digest.c). */
#include "apply_private.h"
#include "entry_row.h"

static void write_digest(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->digest.all);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_digest *g = &e->digest.slice[i];

		buffer_add_u64le(to, g->mailbox);
		buffer_add_u64le(to, g->record);
		buffer_add_u32le(to, g->first);
		buffer_add_u32le(to, g->last);
		buffer_add_u64le(to, g->rows);
	}
}

static bool read_digest(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->digest.all) || !entry_read_count(c, 8 + 8 + 4 + 4 + 8, e))
		return false;
	e->digest.slice = arena_array(a, e->count, sizeof(*e->digest.slice));
	for (size_t i = 0; i < e->count; i++) {
		struct entry_digest *g = &e->digest.slice[i];

		if (!cursor_u64le(c, &g->mailbox) || !cursor_u64le(c, &g->record) || !cursor_u32le(c, &g->first) ||
		    !cursor_u32le(c, &g->last) || !cursor_u64le(c, &g->rows))
			return false;
	}
	return true;
}

static enum kv_result apply_digest(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	(void)t;
	(void)e;
	(void)a;
	(void)changes;
	return KV_OK;
}

const struct entry_row entry_digest = {
	.write = write_digest,
	.read = read_digest,
	.apply = apply_digest,
};
