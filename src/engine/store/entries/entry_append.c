/* entry_append.c - APPEND: a message's bytes, and the mailboxes that it is delivered to. To none: they wait for the
 * PLACE behind (settle_waiting() in apply.c). */

#include "apply_private.h"
#include "compressed_body.h"
#include "entry_decisions.h"
#include "entry_row.h"
#include "index_archive.h"
#include "index_delivery.h"
#include "suffix.h"

static uint8_t parts_of_append(const struct entry *e)
{
	return (uint8_t)((e->append.sums.n > 0 ? ENTRY_PART_SUMS : 0) |
	                 (e->append.decision_count > 0 ? ENTRY_PART_DECISIONS : 0) |
	                 (e->append.compressed.size > 0 ? ENTRY_PART_COMPRESSED : 0));
}

static uint64_t value_bytes_of_append(const struct entry *e)
{
	return e->append.structure.n;
}

static void write_append(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->append.body_hash);
	buffer_add_bytes32(to, e->append.op_id);
	buffer_add_bytes32(to, e->append.structure);
	if (e->append.stub.size > 0) {
		buffer_add_u32le(to, e->append.stub.size);
		buffer_add_u64le(to, e->append.stub.object);
		buffer_add_bytes32(to, e->append.stub.place);
	}
	if (e->append.compressed.size > 0) {
		buffer_add_u32le(to, e->append.compressed.size);
		buffer_add_u64le(to, e->append.compressed.hash);
		buffer_add(to, e->append.compressed.ends);
	}
	if (e->append.sums.n > 0)
		buffer_add(to, e->append.sums);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_delivery *d = &e->append.deliveries[i];

		buffer_add_u64le(to, d->mailbox);
		buffer_add_u32le(to, d->uid);
		buffer_add_u64le(to, d->modseq);
		buffer_add_u64le(to, (uint64_t)d->internaldate);
		buffer_add_u8(to, d->flags);
		buffer_add_u64le(to, d->keywords);
	}
	if (e->append.decision_count > 0)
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

static bool read_stub(struct cursor *c, struct entry_stub *stub)
{
	return cursor_u32le(c, &stub->size) && stub->size > 0 && stub->size <= ENTRY_BODY_MAX &&
	       cursor_u64le(c, &stub->object) && cursor_bytes32(c, ARCHIVE_PLACE_MAX, &stub->place);
}

static bool read_append(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	if (!cursor_u64le(c, &e->append.body_hash) || !cursor_bytes32(c, OP_ID_MAX, &e->append.op_id) ||
	    !cursor_bytes32(c, STRUCTURE_MAX, &e->append.structure) || (h->is_stub && !read_stub(c, &e->append.stub)) ||
	    (h->is_compressed && !read_compressed(c, h, &e->append.compressed)))
		return false;
	if ((h->has_sums && !cursor_bytes(c, 8 * blocks_of(h->is_compressed ? e->append.compressed.size : h->body_size),
	                                  &e->append.sums)) ||
	    !entry_read_count(c, 8 + 4 + 8 + 8 + 1 + 8, e))
		return false;
	e->append.deliveries = arena_array(a, e->count, sizeof(*e->append.deliveries));
	for (size_t i = 0; i < e->count; i++) {
		struct entry_delivery *d = &e->append.deliveries[i];

		if (!cursor_u64le(c, &d->mailbox) || !cursor_u32le(c, &d->uid) || !cursor_u64le(c, &d->modseq) ||
		    !entry_read_time(c, &d->internaldate) || !cursor_u8(c, &d->flags) || !cursor_u64le(c, &d->keywords))
			return false;
	}
	return !h->has_decisions || decisions_read(c, a, e);
}

static bool check_append(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->append.deliveries[i].mailbox == 0 || e->append.deliveries[i].uid == 0)
			return false;
	}
	return true;
}

static bool made_by_append(const struct entry *e, size_t at, mailbox_id_t *mailbox_r, uint32_t *uid_r)
{
	if (at >= e->count)
		return false;
	*mailbox_r = e->append.deliveries[at].mailbox;
	*uid_r = e->append.deliveries[at].uid;
	return true;
}

static enum kv_result expire_deliveries(struct kv_txn *t, const struct entry *e)
{
	/* Older members forget four at a time too. No digest covers these records. */
	return index_expire_deliveries(t, e->lsn, e->time,
	                               4 + (e->append.decision_count > 0 ? e->append.decision_count + e->count : 0));
}

static enum kv_result apply_append(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct index_body body = { .size = entry_message_size(e),
		                   .stored = (uint32_t)e->body.n,
		                   .hash = e->append.body_hash,
		                   .refs = (uint32_t)e->count,
		                   .structure = e->append.structure,
		                   .object = e->append.stub.object,
		                   .place = e->append.stub.place };
	uint64_t level;
	enum kv_result r = index_meta(t, "level", &level);

	if (level >= STORE_LEVEL_PACKS)
		body.structure = BYTES_NONE;
	if (r == KV_OK)
		r = index_attach_body(t, e->lsn, &body);
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct entry_delivery *d = &e->append.deliveries[i];
		const struct message msg = { d->uid,    d->flags, d->keywords, d->modseq, d->internaldate,
			                     body.size, e->lsn,   e->time,     d->mailbox };
		struct mailbox m;

		r = apply_read_mailbox(t, d->mailbox, a, &m);
		if (r == KV_OK)
			r = apply_add_message(t, &m, &msg);
		if (r == KV_OK)
			r = index_put_mailbox(t, &m);
		if (r == KV_OK && e->append.op_id.n > 0)
			r = index_put_delivery(t, d->mailbox,
			                       &(struct index_delivery){ e->append.op_id, d->uid, e->lsn, e->time });
		changes_note(changes, d->mailbox, STORE_CHANGE_MESSAGES);
	}
	if (r == KV_OK)
		r = decisions_apply(t, e);
	if (r == KV_OK)
		r = apply_given(t, e, changes);
	return r == KV_OK ? expire_deliveries(t, e) : r;
}

static bool salvage_append(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct body *body = arena_zalloc(&s->arena, sizeof(*body));

	*body = (struct body){ e->body, e->append.structure, e->append.compressed.size };
	if (e->append.stub.size == 0)
		(void)map_put_u64(&s->bodies, e->lsn, body);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_delivery *d = &e->append.deliveries[i];
		const struct mail m = { .uid = d->uid,
			                .body = e->lsn,
			                .internaldate = d->internaldate,
			                .op_id = e->append.op_id,
			                .flags = d->flags,
			                .keywords = d->keywords };

		if (!salvage_add_mail(s, e, d->mailbox, &m, why))
			return false;
	}
	salvage_given(s, e);
	return true;
}

const struct entry_row entry_append = {
	.own_parts = parts_of_append,
	.write = write_append,
	.read = read_append,
	.check = check_append,
	.apply = apply_append,
	.made = made_by_append,
	.index_bytes = ENTRY_RECORD_BYTES,
	.value_bytes = value_bytes_of_append,
	.salvage = salvage_append,
};
