/* entry_acl.c - ACL: the access rights of a mailbox, all of them. */
#include "apply_private.h"
#include "entry_row.h"
#include "suffix.h"

static void write_acl(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_bytes32(to, e->acl);
}

static bool read_acl(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_u64le(c, &e->mailbox) && cursor_bytes32(c, MAILBOX_ACL_MAX, &e->acl);
}

static enum kv_result apply_acl(struct kv_txn *t, const struct entry *e, struct arena *a, struct store_changes *changes)
{
	struct mailbox m;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &m);

	if (r != KV_OK)
		return r;
	m.acl = e->acl;
	changes_note(changes, m.id, STORE_CHANGE_ACL);
	return index_put_mailbox(t, &m);
}

static bool salvage_acl(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b = salvage_find_box_of(s, e, why);

	if (b == NULL)
		return false;
	b->acl = arena_copy(&s->arena, e->acl);
	b->acl_epoch = e->epoch;
	b->acl_lsn = e->lsn;
	return true;
}

const struct entry_row entry_acl = {
	.write = write_acl,
	.read = read_acl,
	.check = entry_has_mailbox,
	.apply = apply_acl,
	.salvage = salvage_acl,
};
