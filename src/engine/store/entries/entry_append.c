/* entry_append.c - APPEND: a message's bytes, and the mailboxes that it is delivered to. To none: they wait for the
 * PLACE behind (settle_waiting() in apply.c). */

#include "apply_private.h"
#include "compressed_body.h"
#include "entry_decisions.h"
#include "entry_row.h"
#include "index_delivery.h"
#include "salvage_private.h"

static void write_append(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->body_hash);
	buffer_add_bytes32(to, e->op_id);
	buffer_add_bytes32(to, e->structure);
	if (e->compressed.size > 0) {
		buffer_add_u32le(to, e->compressed.size);
		buffer_add_u64le(to, e->compressed.hash);
		buffer_add(to, e->compressed.ends);
	}
	if (e->sums.n > 0)
		buffer_add(to, e->sums);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_delivery *d = &e->deliveries[i];

		buffer_add_u64le(to, d->mailbox);
		buffer_add_u32le(to, d->uid);
		buffer_add_u64le(to, d->modseq);
		buffer_add_u64le(to, (uint64_t)d->internaldate);
		buffer_add_u8(to, d->flags);
		buffer_add_u64le(to, d->keywords);
	}
	if (e->decision_count > 0)
		decisions_write(to, e);
}

static size_t blocks_of(uint32_t size)
{
	return ((size_t)size + ENTRY_BLOCK - 1) / ENTRY_BLOCK;
}

/* Frames are smaller than their message: the index tells by that whether a body is compressed. */
static bool read_compressed(struct cursor *c, const struct entry_header *h, struct entry_compressed *z)
{
	return cursor_u32le(c, &z->size) && z->size > h->body_size && z->size <= ENTRY_BODY_MAX &&
	       h->has_sums == (z->size > ENTRY_BLOCK) && cursor_u64le(c, &z->hash) &&
	       cursor_bytes(c, 4 * blocks_of(z->size), &z->ends) && body_frames_fit(z->ends, h->body_size);
}

static bool read_append(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	if (!cursor_u64le(c, &e->body_hash) || !cursor_bytes32(c, OP_ID_MAX, &e->op_id) ||
	    !cursor_bytes32(c, STRUCTURE_MAX, &e->structure) ||
	    (h->is_compressed && !read_compressed(c, h, &e->compressed)))
		return false;
	if ((h->has_sums &&
	     !cursor_bytes(c, 8 * blocks_of(h->is_compressed ? e->compressed.size : h->body_size), &e->sums)) ||
	    !entry_read_count(c, 8 + 4 + 8 + 8 + 1 + 8, e))
		return false;
	e->deliveries = arena_array(a, e->count, sizeof(*e->deliveries));
	for (size_t i = 0; i < e->count; i++) {
		struct entry_delivery *d = &e->deliveries[i];

		if (!cursor_u64le(c, &d->mailbox) || !cursor_u32le(c, &d->uid) || !cursor_u64le(c, &d->modseq) ||
		    !entry_read_time(c, &d->internaldate) || !cursor_u8(c, &d->flags) || !cursor_u64le(c, &d->keywords))
			return false;
	}
	return !h->has_decisions || decisions_read(c, a, e);
}

static bool check_append(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->deliveries[i].mailbox == 0 || e->deliveries[i].uid == 0)
			return false;
	}
	return true;
}

static bool made_by_append(const struct entry *e, size_t at, mailbox_id_t *mailbox_r, uint32_t *uid_r)
{
	if (at >= e->count)
		return false;
	*mailbox_r = e->deliveries[at].mailbox;
	*uid_r = e->deliveries[at].uid;
	return true;
}

static enum kv_result expire_deliveries(struct kv_txn *t, const struct entry *e)
{
	/* Older members forget four, and all have to forget the same. */
	return index_expire_deliveries(t, e->lsn, e->time,
	                               4 + (e->decision_count > 0 ? e->decision_count + e->count : 0));
}

static enum kv_result apply_append(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	const struct index_body body = { .size = entry_message_size(e),
		                         .stored = (uint32_t)e->body.n,
		                         .hash = e->body_hash,
		                         .refs = (uint32_t)e->count,
		                         .structure = e->structure };
	enum kv_result r = index_put_body(t, e->lsn, &body);

	if (r == KV_OK)
		r = decisions_apply(t, e);
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct entry_delivery *d = &e->deliveries[i];
		const struct message msg = { d->uid,          d->flags,  d->keywords, d->modseq,
			                     d->internaldate, body.size, e->lsn,      e->time };
		struct mailbox m;

		r = apply_read_mailbox(t, d->mailbox, a, &m);
		if (r == KV_OK)
			r = apply_add_message(t, &m, &msg);
		if (r == KV_OK)
			r = index_put_mailbox(t, &m);
		if (r == KV_OK && e->op_id.n > 0)
			r = index_put_delivery(t, d->mailbox,
			                       &(struct index_delivery){ e->op_id, d->uid, e->lsn, e->time });
		changes_note(changes, d->mailbox, STORE_CHANGE_MESSAGES);
	}
	if (r == KV_OK)
		r = apply_given(t, e);
	return r == KV_OK ? expire_deliveries(t, e) : r;
}

static bool salvage_append(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct body *body = arena_zalloc(&s->arena, sizeof(*body));

	*body = (struct body){ e->body, e->structure, e->compressed.size };
	(void)map_put_u64(&s->bodies, e->lsn, body);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_delivery *d = &e->deliveries[i];
		const struct mail m = { .uid = d->uid,
			                .body = e->lsn,
			                .internaldate = d->internaldate,
			                .op_id = e->op_id,
			                .flags = d->flags,
			                .keywords = d->keywords };

		if (!salvage_add_mail(s, e, d->mailbox, &m, why))
			return false;
	}
	salvage_given(s, e);
	return true;
}

const struct entry_row entry_append = {
	.parts = ENTRY_PART_BODY | ENTRY_PART_SUMS | ENTRY_PART_TIME | ENTRY_PART_GIVEN | ENTRY_PART_OPERATION |
	         ENTRY_PART_DECISIONS | ENTRY_PART_COMPRESSED,
	.write = write_append,
	.read = read_append,
	.check = check_append,
	.apply = apply_append,
	.made = made_by_append,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_append,
};
