/* entry_quota.c - QUOTA: all limits of a quota root, which is made where it is not there. */
#include "apply_private.h"
#include "entry_row.h"
#include "index_quota.h"
#include "quota.h"
#include "suffix.h"

static void write_quota(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->quota.root);
	quota_limits_write(to, &e->quota.limits);
}

static bool read_quota(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)a;
	(void)h;
	return cursor_bytes32(c, MAILBOX_NAME_MAX, &e->quota.root) && quota_limits_read(c, &e->quota.limits);
}

static bool has_root_name(const struct entry *e)
{
	return entry_is_name(e->quota.root);
}

static enum kv_result apply_quota(struct kv_txn *t, const struct entry *e, struct arena *a,
                                  struct store_changes *changes)
{
	(void)a;
	(void)changes;
	return index_set_quota(t, e->quota.root, &e->quota.limits);
}

static struct bytes limits_text(struct salvage *s, const struct quota_limits *l)
{
	struct buffer b = { 0 };

	quota_limits_write(&b, l);
	return arena_adopt(&s->arena, &b);
}

static bool salvage_quota(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct root *root = map_get(&s->roots, e->quota.root);
	struct quota_limits before;

	(void)why;
	if (root == NULL) {
		root = arena_zalloc(&s->arena, sizeof(*root));
		root->name = arena_copy(&s->arena, e->quota.root);
		if (s->before.limits(s->before.arg, e->quota.root, &before))
			root->first_limits = limits_text(s, &before);
		(void)map_put(&s->roots, root->name, root);
	}
	root->limits = limits_text(s, &e->quota.limits);
	root->epoch = e->epoch;
	root->lsn = e->lsn;
	return true;
}

const struct entry_row entry_quota = {
	.write = write_quota,
	.read = read_quota,
	.check = has_root_name,
	.apply = apply_quota,
	.salvage = salvage_quota,
};
