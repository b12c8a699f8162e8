/* entry_epoch.c - EPOCH: a new term, the first entry of a master. It may give all mailboxes another UIDVALIDITY, after
 * a restore, and leave numbers out that an earlier master may have given. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_term.h"

static uint8_t parts_of_epoch(const struct entry *e)
{
	return e->term.skipped != 0 ? ENTRY_PART_SKIPS : 0;
}

static void write_epoch(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->term.master);
	buffer_add_bytes32(to, e->term.in_sync);
	if (e->term.uidvalidity != 0)
		buffer_add_u32le(to, e->term.uidvalidity);
	if (e->term.skipped != 0) {
		buffer_add_u32le(to, e->term.skipped);
		buffer_add_u32le(to, e->term.validities);
	}
	if (e->term.id != 0)
		buffer_add_u64le(to, e->term.id);
}

/* The UIDVALIDITY has four bytes and the other optional fields eight, so the length shows whether it is present. */
static bool read_epoch(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	return cursor_bytes32(c, 4096, &e->term.master) && cursor_bytes32(c, 65536, &e->term.in_sync) &&
	       (cursor_left(c) % 8 == 0 || (cursor_u32le(c, &e->term.uidvalidity) && e->term.uidvalidity != 0)) &&
	       (!h->has_skips ||
	        (cursor_u32le(c, &e->term.skipped) && e->term.skipped != 0 && cursor_u32le(c, &e->term.validities))) &&
	       (cursor_at_end(c) || (cursor_u64le(c, &e->term.id) && e->term.id != 0));
}

/* All mailboxes get a UIDVALIDITY again, in the order of their ids. */
static enum kv_result renew_uidvalidity(struct kv_txn *t, const struct entry *e)
{
	uint32_t next = e->term.uidvalidity;
	enum kv_result r = KV_OK;

	if (index_count_mailboxes(t) > UINT32_MAX - next)
		return KV_FAILED;
	for (mailbox_id_t id = index_next_mailbox(t, 0); r == KV_OK && id != 0; id = index_next_mailbox(t, id)) {
		struct mailbox m;
		struct arena one = { 0 };

		r = apply_read_mailbox(t, id, &one, &m);
		m.uidvalidity = next++;
		if (r == KV_OK)
			r = index_put_mailbox(t, &m);
		arena_fini(&one);
	}
	if (r == KV_OK && kv_has_failed(t))
		return KV_FAILED;
	return r == KV_OK ? index_put_meta(t, "uidvalidity", next) : r;
}

/* The mailboxes follow when they are next looked at: index_mailbox(). */
static enum kv_result skip_numbers(struct kv_txn *t, const struct entry *e)
{
	uint64_t skipped, mailbox, uidvalidity;
	enum kv_result r = index_meta(t, "skipped", &skipped);

	if (r == KV_OK)
		r = index_meta(t, "mailbox", &mailbox);
	if (r == KV_OK)
		r = index_meta(t, "uidvalidity", &uidvalidity);
	if (r == KV_OK)
		r = index_put_meta(t, "skipped", skipped + e->term.skipped);
	if (r == KV_OK)
		r = index_put_meta(t, "mailbox", mailbox + e->term.skipped);
	return r == KV_OK && e->term.validities > uidvalidity ? index_put_meta(t, "uidvalidity", e->term.validities)
	                                                      : r;
}

static enum kv_result apply_epoch(struct kv_txn *t, const struct entry *e, struct arena *a,
                                  struct store_changes *changes)
{
	const struct store_term term = { e->lsn, e->epoch, e->term.master, e->term.in_sync };
	enum kv_result r = index_put_term(t, &term);

	(void)changes;
	if (r == KV_OK && e->term.id != 0 && !index_add_term_id(t, e->epoch, e->term.id))
		r = KV_FAILED;
	if (r == KV_OK && e->term.uidvalidity != 0)
		r = renew_uidvalidity(t, e);
	return r == KV_OK && e->term.skipped != 0 ? skip_numbers(t, e) : r;
}

const struct entry_row entry_epoch = {
	.own_parts = parts_of_epoch,
	.write = write_epoch,
	.read = read_epoch,
	.apply = apply_epoch,
};
