/* entry_seen.c - SEEN: messages of one mailbox that a reader has seen, or has not (docs/internals/storage.md, "Seen
 * state"). Other flags that the same command has changed are in it, too: it is one change, with one modseq.
 *
 * Without a modseq it says what a reader begins with: nobody is told, as nothing is seen otherwise than before. */
#include "apply_private.h"
#include "entry_flags.h"
#include "entry_row.h"
#include "index_seen.h"
#include "suffix.h"

static void write_seen(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u64le(to, e->modseq);
	buffer_add_bytes32(to, e->flags.reader);
	buffer_add_u8(to, e->flags.is_seen);
	buffer_add_u32le(to, (uint32_t)e->flags.seen.count);
	for (size_t i = 0; i < e->flags.seen.count; i++) {
		buffer_add_u32le(to, e->flags.seen.ranges[i].first);
		buffer_add_u32le(to, e->flags.seen.ranges[i].last);
	}
	flag_list_write(to, e);
}

static bool read_seen(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	uint8_t on;

	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !cursor_u64le(c, &e->modseq) ||
	    !cursor_bytes32(c, MAILBOX_NAME_MAX, &e->flags.reader) || !cursor_u8(c, &on) || on > 1 ||
	    !entry_read_count(c, 8, e))
		return false;
	e->flags.is_seen = on != 0;
	e->flags.seen.count = e->count;
	e->flags.seen.ranges = arena_array(a, e->count, sizeof(*e->flags.seen.ranges));
	for (size_t i = 0; i < e->flags.seen.count; i++) {
		struct uid_range *r = &e->flags.seen.ranges[i];

		if (!cursor_u32le(c, &r->first) || !cursor_u32le(c, &r->last))
			return false;
	}
	return flag_list_read(c, a, e);
}

/* Ranges are ascending and apart. */
static bool check_seen(const struct entry *e)
{
	uint32_t last = 0;

	for (size_t i = 0; i < e->flags.seen.count; i++) {
		const struct uid_range *r = &e->flags.seen.ranges[i];

		if (r->first <= last || r->last < r->first)
			return false;
		last = r->last;
	}
	return e->mailbox > 0 && bytes_find(e->flags.reader, '\0') == e->flags.reader.n &&
	       (e->modseq > 0 ? e->flags.reader.n > 0 : e->flags.is_seen && e->count == 0);
}

/* Records of the index, not messages: one has many. */
static uint64_t count_records(struct kv_txn *t, const struct entry *e)
{
	uint64_t count = e->count;

	(void)t;
	for (size_t i = 0; i < e->flags.seen.count; i++) {
		const struct uid_range *r = &e->flags.seen.ranges[i];

		count += r->last / SEEN_BLOCK - r->first / SEEN_BLOCK;
		count += i == 0 || r->first / SEEN_BLOCK != e->flags.seen.ranges[i - 1].last / SEEN_BLOCK;
	}
	return count;
}

static enum kv_result apply_seen(struct kv_txn *t, const struct entry *e, struct arena *a,
                                 struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	if (r == KV_OK)
		r = index_set_seen(t, m.id, e->flags.reader, e->flags.seen.ranges, e->flags.seen.count,
		                   e->flags.is_seen, e->modseq);
	changes_note_remains(changes, e->flags.reader);
	if (r != KV_OK || e->modseq == 0)
		return r;
	r = flag_list_apply(t, e, &m);
	changes_note(changes, m.id, STORE_CHANGE_MESSAGES);
	return r == KV_OK ? index_put_mailbox(t, &m) : r;
}

/* It comes to what an attribute of each message would. What readers begin with is written again when it is needed. */
static bool salvage_seen(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	if (b == NULL || e->modseq == 0)
		return b != NULL;
	for (size_t i = 0; i < e->flags.seen.count; i++) {
		for (uint64_t uid = e->flags.seen.ranges[i].first; uid <= e->flags.seen.ranges[i].last; uid++) {
			const struct attribute of = { (uint32_t)uid, e->flags.reader, BYTES_LIT(SALVAGE_SEEN),
				                      BYTES_NONE };
			struct mail *m = salvage_find_mail(s, b, of.uid);

			if (m == NULL || m->gone_lsn != 0)
				return salvage_unfit(why, e, "a message was seen that is not there");
			salvage_set_value(s, e, b, m, &of, e->flags.is_seen);
		}
	}
	return flag_list_salvage(s, e, b, why);
}

const struct entry_row entry_seen = {
	.write = write_seen,
	.read = read_seen,
	.check = check_seen,
	.apply = apply_seen,
	.index_bytes = ENTRY_RECORD_BYTES,
	.count = count_records,
	.salvage = salvage_seen,
};
