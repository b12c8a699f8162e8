/* grants_walk.c - the ranges of a scope, merged in the order of the names. */
#include "grants_private.h"

#include <stdlib.h>

#include "alloc.h"

/* Where a walk stands in one range. */
struct walk_head {
	const struct scope_range *range;
	struct kv_cursor *cursor; /* NULL: at the end */
	struct bytes name;
};

struct grants_walk {
	struct kv_txn *txn;
	size_t names_table;
	size_t count;
	struct walk_head heads[];
};

/* H stands at KEY, if it HAS one. */
static void head_stand(struct walk_head *h, bool has, struct bytes key)
{
	if (has && bytes_compare(key, h->range->high) < 0)
		h->name = bytes_from(key, h->range->skip);
	else
		kv_cursor_end(&h->cursor);
}

static void head_advance(struct walk_head *h)
{
	struct bytes key = BYTES_NONE, value;
	bool has = kv_next(h->cursor, &key, &value);

	head_stand(h, has, key);
}

static void head_open(struct walk_head *h, struct kv_txn *t, size_t table, struct bytes from)
{
	const struct scope_range *range = h->range;
	struct buffer wanted = { 0 };
	struct bytes start, key = BYTES_NONE, value;

	buffer_add(&wanted, bytes_sub(range->low, 0, range->skip));
	buffer_add(&wanted, from);
	start = bytes_compare(buffer_bytes(&wanted), range->low) > 0 ? buffer_bytes(&wanted) : range->low;
	h->cursor = kv_seek(t, table, start, &key, &value);
	head_stand(h, h->cursor != NULL, key);
	buffer_fini(&wanted);
}

/* The least name of all heads, which then stand behind it. Empty: all are at their end. */
static struct bytes take_least(struct grants_walk *w)
{
	struct bytes least = BYTES_NONE;

	for (const struct walk_head *h = w->heads; h < w->heads + w->count; h++) {
		if (h->cursor != NULL && (least.n == 0 || bytes_compare(h->name, least) < 0))
			least = h->name;
	}
	for (struct walk_head *h = w->heads; h < w->heads + w->count; h++) {
		if (h->cursor != NULL && bytes_equal(h->name, least))
			head_advance(h);
	}
	return least;
}

struct grants_walk *grants_walk_open(struct kv_txn *t, size_t names_table, size_t grants_table,
                                     const struct grants_scope *scope, struct bytes from)
{
	struct grants_walk *w = must_calloc(1, sizeof(*w) + scope->count * sizeof(*w->heads));

	w->txn = t;
	w->names_table = names_table;
	for (const struct scope_range *range = scope->ranges; range != NULL; range = range->next) {
		struct walk_head *h = &w->heads[w->count++];

		h->range = range;
		head_open(h, t, range->skip == 0 ? names_table : grants_table, from);
	}
	return w;
}

bool grants_walk_next(struct grants_walk *w, struct bytes *name_r, struct bytes *value_r)
{
	while ((*name_r = take_least(w)).n > 0) {
		if (kv_get(w->txn, w->names_table, *name_r, value_r) == KV_OK)
			return true;
	}
	return false;
}

void grants_walk_close(struct grants_walk **w)
{
	if (*w == NULL)
		return;
	for (size_t i = 0; i < (*w)->count; i++)
		kv_cursor_end(&(*w)->heads[i].cursor);
	free(*w);
	*w = NULL;
}
