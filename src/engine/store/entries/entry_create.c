/* entry_create.c - CREATE: a mailbox comes into being, with the attributes that it has from the beginning. */
#include "apply_private.h"
#include "entry_row.h"
#include "suffix.h"

static void write_create(struct buffer *to, const struct entry *e)
{
	buffer_add_u64le(to, e->mailbox);
	buffer_add_u32le(to, e->create.uidvalidity);
	buffer_add_bytes32(to, e->create.name);
	buffer_add_bytes32(to, e->create.acl);
	buffer_add_bytes32(to, e->create.partition);
}

static bool read_create(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_u64le(c, &e->mailbox) && cursor_u32le(c, &e->create.uidvalidity) &&
	       cursor_bytes32(c, MAILBOX_NAME_MAX, &e->create.name) &&
	       cursor_bytes32(c, MAILBOX_ACL_MAX, &e->create.acl) && cursor_bytes32(c, 255, &e->create.partition);
}

static bool check_create(const struct entry *e)
{
	return e->mailbox > 0 && entry_is_name(e->create.name);
}

static bool made_by_create(const struct entry *e, size_t at, mailbox_id_t *mailbox_r, uint32_t *uid_r)
{
	*mailbox_r = e->mailbox;
	*uid_r = 0;
	return at == 0;
}

static enum kv_result apply_create(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct mailbox m = { .id = e->mailbox,
		             .name = e->create.name,
		             .acl = e->create.acl,
		             .partition = e->create.partition,
		             .uidvalidity = e->create.uidvalidity,
		             .uidnext = 1,
		             .highestmodseq = 1 };
	uint64_t last;
	enum kv_result r = index_put_mailbox(t, &m);

	(void)a;
	changes_note(changes, e->mailbox, STORE_CHANGE_CREATED | (e->given_count > 0 ? STORE_CHANGE_ATTRIBUTES : 0));
	if (r == KV_OK)
		r = index_put_name(t, e->create.name, e->mailbox);
	if (r == KV_OK)
		r = index_put_meta(t, "mailbox", e->mailbox);
	if (r == KV_OK)
		r = index_meta(t, "uidvalidity", &last);
	if (r == KV_OK && e->create.uidvalidity > last)
		r = index_put_meta(t, "uidvalidity", e->create.uidvalidity);
	return r == KV_OK ? apply_given(t, e, changes) : r;
}

static bool salvage_create(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct box *b;

	if (salvage_find_box(s, e->mailbox) != NULL)
		return salvage_unfit(why, e, "it makes a mailbox that is there");
	b = arena_zalloc(&s->arena, sizeof(*b));
	b->id = e->mailbox;
	b->made_epoch = b->name_epoch = e->epoch;
	b->made_lsn = b->name_lsn = e->lsn;
	b->name = arena_copy(&s->arena, e->create.name);
	b->acl = arena_copy(&s->arena, e->create.acl);
	b->partition = arena_copy(&s->arena, e->create.partition);
	(void)map_put_u64(&s->mailboxes, b->id, b);
	salvage_given(s, e);
	return true;
}

const struct entry_row entry_create = {
	.write = write_create,
	.read = read_create,
	.check = check_create,
	.apply = apply_create,
	.made = made_by_create,
	.salvage = salvage_create,
};
