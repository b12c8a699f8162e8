/* entry_rename.c - RENAME: mailboxes get other names, together. Their quota roots go with them. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_quota.h"
#include "names.h"
#include "suffix.h"

static void write_rename(struct buffer *to, const struct entry *e)
{
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->rename.mailboxes[i]);
		buffer_add_bytes32(to, e->rename.names[i]);
	}
}

static bool read_rename(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!entry_read_count(c, 8 + 4, e))
		return false;
	e->rename.mailboxes = arena_array(a, e->count, sizeof(*e->rename.mailboxes));
	e->rename.names = arena_array(a, e->count, sizeof(*e->rename.names));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->rename.mailboxes[i]) ||
		    !cursor_bytes32(c, MAILBOX_NAME_MAX, &e->rename.names[i]))
			return false;
	}
	return true;
}

static bool check_rename(const struct entry *e)
{
	for (size_t i = 0; i < e->count; i++) {
		if (e->rename.mailboxes[i] == 0 || !entry_is_name(e->rename.names[i]))
			return false;
	}
	return true;
}

/* Once all have their new names: the quota roots of the old ones go with their mailboxes, or go. That of a deleted one
 * stays while it has others below it. */
static enum kv_result rename_quotas(struct kv_txn *t, const struct entry *e, const struct bytes *from)
{
	enum kv_result r = KV_OK;

	if (!index_has_quotas(t))
		return KV_OK;
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		if (!names_is_deleted(e->rename.names[i], NULL, NULL) || !index_has_below(t, from[i]))
			r = index_move_quota(t, from[i], e->rename.names[i]);
	}
	for (size_t i = 0; r == KV_OK && i < e->count; i++)
		r = index_tidy_quotas(t, from[i]);
	return r;
}

/* For users a mailbox that gets the name of a deleted one is gone, and one that loses it, or has arrived from another
 * server, is new. */
static uint32_t change_of(struct bytes from, struct bytes to)
{
	if (names_is_deleted(to, NULL, NULL))
		return STORE_CHANGE_DELETED;
	return names_is_deleted(from, NULL, NULL) || names_is_moving(from) ? STORE_CHANGE_CREATED : STORE_CHANGE_NAME;
}

static enum kv_result apply_rename(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct bytes *from = arena_array(a, e->count, sizeof(*from));
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		struct mailbox m;

		r = apply_read_mailbox(t, e->rename.mailboxes[i], a, &m);
		if (r == KV_OK)
			r = index_del_name(t, m.name);
		from[i] = m.name;
		m.name = e->rename.names[i];
		if (r == KV_OK)
			r = index_put_mailbox(t, &m);
		if (r == KV_OK)
			r = index_put_name(t, m.name, m.id);
		if (r == KV_OK)
			changes_note(changes, e->rename.mailboxes[i], change_of(from[i], e->rename.names[i]));
	}
	return r == KV_OK ? rename_quotas(t, e, from) : r;
}

/* A root of a mailbox's name goes with it. */
static void move_root(struct salvage *s, struct bytes from, struct bytes to)
{
	struct root *root = map_take(&s->roots, from);

	if (root == NULL)
		return;
	root->name = to;
	(void)map_put(&s->roots, to, root);
}

static bool salvage_rename(struct salvage *s, const struct entry *e, struct fault *why)
{
	for (size_t i = 0; i < e->count; i++) {
		struct box *b = salvage_find_living_box(s, e->rename.mailboxes[i]);

		if (b == NULL)
			return salvage_unfit(why, e, "it renames a mailbox that is not there");
		move_root(s, b->name, arena_copy(&s->arena, e->rename.names[i]));
		b->name = arena_copy(&s->arena, e->rename.names[i]);
		b->name_epoch = e->epoch;
		b->name_lsn = e->lsn;
	}
	return true;
}

const struct entry_row entry_rename = {
	.write = write_rename,
	.read = read_rename,
	.check = check_rename,
	.apply = apply_rename,
	.index_bytes = ENTRY_RECORD_BYTES,
	.salvage = salvage_rename,
};
