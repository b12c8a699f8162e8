/* view_names.c - the names of mailboxes in byte order: those of all partitions of a view, merged. */
#include <stdlib.h>

#include "alloc.h"
#include "cursor.h"
#include "names.h"
#include "store_view_private.h"

/* A partition's next name. */
struct names_head {
	struct kv_cursor *cursor; /* NULL: it has no more */
	struct bytes name, value;
};

void store_view_names(struct store_view *v, struct bytes prefix, struct view_names *it_r)
{
	store_view_names_from(v, prefix, prefix, it_r);
}

void store_view_names_from(struct store_view *v, struct bytes prefix, struct bytes from, struct view_names *it_r)
{
	*it_r = (struct view_names){ .view = v,
		                     .prefix = prefix,
		                     .from = bytes_compare(from, prefix) > 0 ? from : prefix };
}

static void end_behind_prefix(const struct view_names *it, struct names_head *h)
{
	if (h->cursor != NULL && !bytes_starts(h->name, it->prefix))
		kv_cursor_end(&h->cursor);
}

static void start_names(struct view_names *it)
{
	it->count = it->view->next == NULL ? 1 : it->view->set->count;
	it->heads = must_calloc(it->count, sizeof(*it->heads));
	for (struct store_view *v = it->view; v != NULL; v = v->next) {
		struct names_head *h = &it->heads[v->number];

		h->cursor = kv_seek(v->txn, T_NAME, it->from, &h->name, &h->value);
		end_behind_prefix(it, h);
	}
}

/* A mailbox that is moving between partitions is on two for a moment, and is told once. */
static bool take_least_name(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	const struct names_head *least = NULL;
	struct cursor c;

	for (const struct names_head *h = it->heads; h < it->heads + it->count; h++) {
		if (h->cursor != NULL && (least == NULL || bytes_compare(h->name, least->name) < 0))
			least = h;
	}
	if (least == NULL)
		return false;
	c = cursor_of(least->value);
	if (!cursor_u64le(&c, id_r)) {
		it->result = STORE_FAILED;
		return false;
	}
	*name_r = least->name;
	*id_r = tagged((size_t)(least - it->heads), *id_r);
	for (struct names_head *h = it->heads; h < it->heads + it->count; h++) {
		if (h != least && (h->cursor == NULL || !bytes_equal(h->name, *name_r)))
			continue;
		if (!kv_next(h->cursor, &h->name, &h->value))
			kv_cursor_end(&h->cursor);
		end_behind_prefix(it, h);
	}
	return true;
}

bool view_names_next(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	if (it->heads == NULL)
		start_names(it);
	while (take_least_name(it, name_r, id_r)) {
		if (it->with_moving || (!names_is_moving(*name_r) && !bytes_equal_str(*name_r, OUTBOX_NAME)))
			return true;
	}
	return false;
}

void view_names_end(struct view_names *it)
{
	for (; it->count > 0; it->count--)
		kv_cursor_end(&it->heads[it->count - 1].cursor);
	free(it->heads);
	it->heads = NULL;
}
