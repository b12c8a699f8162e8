/* entry_user.c - USER: what the index keeps under a user's name gets another name, or goes. The entry names the places,
 * a mailbox or one of its messages each, so that applying it costs what is there and no search. What he has seen as a
 * reader is found in the few mailboxes that have readers.
 *
 * Lists of rights and subscriptions are not its business: they have entries of their own. */

#include "apply_private.h"
#include "entry_row.h"
#include "index_attribute.h"
#include "index_seen.h"

static void write_user(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->user.from);
	buffer_add_bytes32(to, e->user.to);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->user.mailboxes[i]);
		buffer_add_u32le(to, e->user.uids[i]);
	}
}

static bool read_user(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_bytes32(c, MAILBOX_NAME_MAX, &e->user.from) || !cursor_bytes32(c, MAILBOX_NAME_MAX, &e->user.to) ||
	    !entry_read_count(c, 8 + 4, e))
		return false;
	e->user.mailboxes = arena_array(a, e->count, sizeof(*e->user.mailboxes));
	e->user.uids = arena_array(a, e->count, sizeof(*e->user.uids));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->user.mailboxes[i]) || !cursor_u32le(c, &e->user.uids[i]))
			return false;
	}
	return true;
}

/* The shared attributes have the empty name: they are nobody's to give away. */
static bool check_user(const struct entry *e)
{
	return entry_is_name(e->user.from) && (e->user.to.n == 0 || entry_is_name(e->user.to)) &&
	       !bytes_equal(e->user.from, e->user.to);
}

/* Give the user's first attribute at place number AT of E to the new name, or remove it. NOT_FOUND: there is none. */
static enum kv_result move_attribute(struct kv_txn *t, const struct entry *e, size_t at)
{
	struct attribute of = { .uid = e->user.uids[at], .user = e->user.from };
	struct arena a = { 0 };
	struct index_scan scan;
	enum kv_result r = KV_NOT_FOUND;

	index_scan_user_attributes(t, e->user.mailboxes[at], &of, &scan);
	if (index_next_attribute(&scan, &of)) {
		/* A write invalidates pointers into the index. */
		of = (struct attribute){ of.uid, e->user.from, arena_copy(&a, of.name), arena_copy(&a, of.value) };
		r = KV_OK;
	}
	if (!index_scan_end(&scan))
		r = KV_FAILED;
	if (r == KV_OK)
		r = index_put_attribute(t, e->user.mailboxes[at], &of, false);
	of.user = e->user.to;
	/* A name so long that the attribute has no key under it: it goes, on every member. */
	if (r == KV_OK && e->user.to.n > 0 && entry_is_attribute(of.user, of.name))
		r = index_put_attribute(t, e->user.mailboxes[at], &of, true);
	arena_fini(&a);
	return r;
}

static enum kv_result apply_user(struct kv_txn *t, const struct entry *e, struct arena *a,
                                 struct store_changes *changes)
{
	enum kv_result r = KV_OK;

	(void)a;
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		while ((r = move_attribute(t, e, i)) == KV_OK)
			continue;
		if (r == KV_NOT_FOUND)
			r = KV_OK;
		changes_note(changes, e->user.mailboxes[i] == 0 ? STORE_CHANGE_OF_SERVER : e->user.mailboxes[i],
		             STORE_CHANGE_ATTRIBUTES);
	}
	changes_note_remains(changes, e->user.from);
	changes_note_remains(changes, e->user.to);
	return r == KV_OK ? index_rename_reader(t, e->user.from, e->user.to) : r;
}

const struct entry_row entry_user = {
	.write = write_user,
	.read = read_user,
	.check = check_user,
	.apply = apply_user,
	.index_bytes = ENTRY_RECORD_BYTES,
	/* A lost one is not done again from here: the next master looks for what is left under the name. */
	.salvage = NULL,
};
