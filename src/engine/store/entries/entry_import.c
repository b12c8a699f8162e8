/* entry_import.c - IMPORT: what other entries cannot say of an imported mailbox: its MAILBOXID and UIDVALIDITY, numbers
 * that are used up, and UIDs that were expunged before it came. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_modseq.h"

static void write_import(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_bytes32(to, e->import.object_id);
	buffer_add_u32le(to, e->import.uidvalidity);
	buffer_add_u64le(to, e->import.uidnext);
	buffer_add_u64le(to, e->modseq);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u32le(to, e->import.gone[i].uid);
		buffer_add_u64le(to, e->import.gone[i].modseq);
	}
}

static bool read_import(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_u64le(c, &e->mailbox) || !cursor_bytes32(c, OBJECT_ID_MAX, &e->import.object_id) ||
	    !cursor_u32le(c, &e->import.uidvalidity) || !cursor_u64le(c, &e->import.uidnext) ||
	    !cursor_u64le(c, &e->modseq) || !entry_read_count(c, 4 + 8, e))
		return false;
	e->import.gone = arena_array(a, e->count, sizeof(*e->import.gone));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u32le(c, &e->import.gone[i].uid) || !cursor_u64le(c, &e->import.gone[i].modseq))
			return false;
	}
	return true;
}

static bool check_import(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->import.gone[i].uid == 0 || e->import.gone[i].uid >= e->import.uidnext ||
		    e->import.gone[i].modseq > e->modseq)
			return false;
	}
	return e->mailbox > 0 && e->import.uidvalidity > 0 && e->import.uidnext <= UINT32_MAX;
}

static enum kv_result apply_import(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	for (size_t i = 0; r == KV_OK && i < e->count; i++)
		r = index_put_gone(t, m.id, e->import.gone[i].modseq, &e->import.gone[i].uid, 1);
	if (r != KV_OK)
		return r;
	m.object_id = e->import.object_id;
	m.uidvalidity = e->import.uidvalidity;
	if (e->import.uidnext > m.uidnext)
		m.uidnext = (uint32_t)e->import.uidnext;
	if (e->modseq > m.highestmodseq)
		m.highestmodseq = e->modseq;
	changes_note(changes, m.id, STORE_CHANGE_MESSAGES);
	return index_put_mailbox(t, &m);
}

const struct entry_row entry_import = {
	.write = write_import,
	.read = read_import,
	.check = check_import,
	.apply = apply_import,
	.index_bytes = ENTRY_TOMBSTONE_BYTES,
};
