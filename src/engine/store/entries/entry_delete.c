/* entry_delete.c - DELETE: a mailbox goes, with its messages, those kept of it, its attributes, what readers have
 * seen of it, and quota roots that have no mailbox left. */
#include <string.h>

#include "apply_private.h"
#include "entry_row.h"
#include "index_attribute.h"
#include "index_modseq.h"
#include "index_quota.h"
#include "index_seen.h"
#include "suffix.h"

static void write_delete(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
}

static bool read_delete(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_u64le(c, &e->mailbox);
}

static uint64_t count_messages(struct kv_txn *t, const struct entry *e)
{
	struct mailbox m;

	return index_mailbox(t, e->mailbox, &m) == KV_OK ? m.exists : 0;
}

struct collect {
	struct arena *a;
	uint32_t *uids;
	size_t count, cap;
};

static bool collect_uid(void *arg, const struct message *m)
{
	struct collect *c = arg;

	if (c->count == c->cap) {
		size_t cap = c->cap == 0 ? 64 : c->cap * 2;
		uint32_t *more = arena_array(c->a, cap, sizeof(*more));

		if (c->count > 0)
			memcpy(more, c->uids, c->count * sizeof(*more));
		c->uids = more;
		c->cap = cap;
	}
	c->uids[c->count++] = m->uid;
	return true;
}

static enum kv_result apply_delete(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct collect c = { .a = a };
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	changes_note(changes, e->mailbox, STORE_CHANGE_DELETED);
	if (r != KV_OK)
		return r;
	index_each(t, e->mailbox, NULL, 0, true, collect_uid, &c);
	r = apply_remove_messages(t, &m, c.uids, c.count, NULL, NULL, changes);
	if (r == KV_OK)
		r = index_drop_all(t, e->mailbox, &changes->freed);
	if (r == KV_OK)
		r = index_drop_modseqs(t, e->mailbox);
	if (r == KV_OK)
		r = index_drop_seen(t, e->mailbox);
	if (r == KV_OK)
		r = index_drop_attributes(t, e->mailbox);
	if (r == KV_OK)
		r = index_del_name(t, m.name);
	if (r == KV_OK)
		r = index_del_mailbox(t, e->mailbox);
	return r == KV_OK ? index_tidy_quotas(t, m.name) : r;
}

static bool salvage_delete(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	if (b == NULL)
		return false;
	b->gone_epoch = e->epoch;
	b->gone_lsn = e->lsn;
	return true;
}

const struct entry_row entry_delete = {
	.write = write_delete,
	.read = read_delete,
	.check = entry_has_mailbox,
	.apply = apply_delete,
	.index_bytes = ENTRY_TOMBSTONE_BYTES,
	.count = count_messages,
	.salvage = salvage_delete,
};
