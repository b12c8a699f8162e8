/* entry_flags.c - FLAGS: the flags and keywords that messages of one mailbox have now. */
#include "entry_flags.h"

#include <stdlib.h>

#include "alloc.h"
#include "apply_private.h"
#include "entry_row.h"
#include "index_modseq.h"
#include "suffix.h"

void flag_list_write(struct buffer *to, const struct entry *e)
{
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u32le(to, e->flags.changes[i].uid);
		buffer_add_u8(to, e->flags.changes[i].flags);
		buffer_add_u64le(to, e->flags.changes[i].keywords);
	}
}

static void write_flags(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	flag_list_write(to, e);
}

bool flag_list_read(struct cursor *c, struct arena *a, struct entry *e)
{
	if (!entry_read_count(c, 4 + 1 + 8, e))
		return false;
	e->flags.changes = arena_array(a, e->count, sizeof(*e->flags.changes));
	for (size_t i = 0; i < e->count; i++) {
		struct entry_flag *f = &e->flags.changes[i];

		if (!cursor_u32le(c, &f->uid) || !cursor_u8(c, &f->flags) || !cursor_u64le(c, &f->keywords))
			return false;
	}
	return true;
}

static bool read_flags(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	return cursor_u64le(c, &e->mailbox) && cursor_u64le(c, &e->modseq) && flag_list_read(c, a, e);
}

/* The modseqs of before go first, then the new ones come: each of the two is one walk along its table. */
enum kv_result flag_list_apply(struct kv_txn *t, const struct entry *e, struct mailbox *m)
{
	struct modseq_batch before = { .t = t, .mailbox = m->id };
	uint32_t *uids = must_calloc(e->count + 1, sizeof(*uids));
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct entry_flag *f = &e->flags.changes[i];
		struct message old, msg;

		uids[i] = f->uid;
		r = index_message_next(t, m->id, f->uid, &old);
		if (r != KV_OK)
			break;
		if (old.modseq != e->modseq) /* else it is named twice */
			r = modseq_batch_remove(&before, old.modseq, old.uid);
		msg = old;
		msg.flags = f->flags;
		msg.keywords = f->keywords;
		msg.modseq = e->modseq;
		apply_count_change(m, &old, &msg);
		if (r == KV_OK)
			r = index_put_message_here(t, m->id, &msg);
	}
	if (r == KV_OK)
		r = modseq_batch_end(&before);
	if (r == KV_OK)
		r = index_put_modseqs(t, m, e->modseq, uids, e->count, false);
	free(uids);
	if (e->modseq > m->highestmodseq)
		m->highestmodseq = e->modseq;
	return r;
}

static enum kv_result apply_flags(struct kv_txn *t, const struct entry *e, struct arena *a,
                                  struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	if (r != KV_OK)
		return r;
	r = flag_list_apply(t, e, &m);
	changes_note(changes, m.id, STORE_CHANGE_MESSAGES);
	return r == KV_OK ? index_put_mailbox(t, &m) : r;
}

bool flag_list_salvage(struct salvage *s, const struct entry *e, struct box *b, struct fault *why)
{
	for (size_t i = 0; i < e->count; i++) {
		struct mail *m = salvage_find_mail(s, b, e->flags.changes[i].uid);

		if (m == NULL || m->gone_lsn != 0)
			return salvage_unfit(why, e, "it changes a message that is not there");
		m->flags = e->flags.changes[i].flags;
		m->keywords = e->flags.changes[i].keywords;
		m->changed_epoch = e->epoch;
		m->changed_lsn = e->lsn;
	}
	return true;
}

static bool salvage_flags(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	return b != NULL && flag_list_salvage(s, e, b, why);
}

const struct entry_row entry_flags = {
	.write = write_flags,
	.read = read_flags,
	.check = entry_has_mailbox,
	.apply = apply_flags,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_flags,
};
