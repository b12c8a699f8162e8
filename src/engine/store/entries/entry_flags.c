/* entry_flags.c - FLAGS: the flags and keywords that messages of one mailbox have now. */
#include "entry_flags.h"

#include "apply_private.h"
#include "entry_row.h"
#include "suffix.h"

/* In the count of a list: it has the short form. */
#define FLAG_LIST_SHORT 0x80000000u

/* Neighbours mostly get the same flags, so a message takes about one byte instead of 13. */
static void write_short_list(struct buffer *to, const struct entry *e)
{
	struct entry_flag last = { 0 };

	buffer_add_u32le(to, (uint32_t)e->count | FLAG_LIST_SHORT);
	for (size_t i = 0; i < e->count; i++) {
		const struct entry_flag *f = &e->flags.changes[i];
		const bool has_flags = f->flags != last.flags, has_keywords = f->keywords != last.keywords;
		const uint64_t step = (uint64_t)(f->uid - last.uid) << 2 | (uint64_t)has_keywords << 1 | has_flags;

		if (step < 0x80 && to->n < to->cap)
			to->p[to->n++] = (uint8_t)step;
		else
			buffer_add_varint(to, step);
		if (has_flags)
			buffer_add_u8(to, f->flags);
		if (has_keywords)
			buffer_add_varint(to, f->keywords);
		last = *f;
	}
}

void flag_list_write(struct buffer *to, const struct entry *e)
{
	if (e->flags.is_short) {
		write_short_list(to, e);
		return;
	}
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

/* An entry has only one encoding, so a number must not be padded. */
static bool read_shortest_varint(struct cursor *c, uint64_t *v_r)
{
	const uint8_t *start = c->p;

	return cursor_varint(c, v_r) && (c->p == start + 1 || c->p[-1] != 0);
}

/* *F is the previous change, and becomes the next one. */
static bool read_short_change(struct cursor *c, struct entry_flag *f)
{
	const struct entry_flag last = *f;
	uint64_t step;

	if (!read_shortest_varint(c, &step) || step >> 2 > UINT32_MAX)
		return false;
	f->uid += (uint32_t)(step >> 2);
	return ((step & 1) == 0 || (cursor_u8(c, &f->flags) && f->flags != last.flags)) &&
	       ((step & 2) == 0 || (read_shortest_varint(c, &f->keywords) && f->keywords != last.keywords));
}

/* C is behind the COUNT. */
static bool read_short_list(struct cursor *c, uint32_t count, struct arena *a, struct entry *e)
{
	struct entry_flag f = { 0 };

	if (count > FLAG_LIST_SHORT_MAX || count > cursor_left(c))
		return false;
	e->count = count;
	e->flags.changes = arena_array(a, count, sizeof(*e->flags.changes));
	for (size_t i = 0; i < count; i++) {
		if (!read_short_change(c, &f))
			return false;
		e->flags.changes[i] = f;
	}
	return true;
}

bool flag_list_read(struct cursor *c, struct arena *a, struct entry *e)
{
	uint32_t count;
	struct cursor ahead = *c;

	e->flags.is_short = cursor_u32le(&ahead, &count) && (count & FLAG_LIST_SHORT) != 0;
	if (e->flags.is_short) {
		*c = ahead;
		return read_short_list(c, count & ~FLAG_LIST_SHORT, a, e);
	}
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

enum kv_result flag_list_apply(struct kv_txn *t, const struct entry *e, struct mailbox *m)
{
	struct message_edit *edit = message_edit_begin(t, m->id);
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		const struct entry_flag *f = &e->flags.changes[i];
		struct message old, msg;

		r = message_edit_take(edit, f->uid, &old);
		if (r != KV_OK)
			break;
		msg = old;
		msg.flags = f->flags;
		msg.keywords = f->keywords;
		msg.modseq = e->modseq;
		apply_count_change(m, &old, &msg);
		r = message_edit_put(edit, &msg);
	}
	r = message_edit_end(&edit, r);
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
