/* view_names.c - the names of mailboxes in byte order: those of all partitions of a view, merged. */
#include <stdlib.h>

#include "alloc.h"
#include "cursor.h"
#include "grants.h"
#include "index_grants.h"
#include "names.h"
#include "store_view_private.h"

/* A partition's next name. */
struct names_head {
	struct kv_cursor *cursor; /* over all its names, or */
	struct grants_walk *walk; /* over those in a scope; both NULL: it has no more */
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

const struct grants_scope *store_view_scope(struct store_view *v, const struct names *names, struct arena *a)
{
	struct grants_scope *scope = names->is_admin ? NULL : grants_scope_new(names, a);

	for (; scope != NULL && v != NULL; v = v->next)
		grants_scope_add_groups(scope, v->txn, T_META);
	return scope;
}

static bool has_name(const struct names_head *h)
{
	return h->cursor != NULL || h->walk != NULL;
}

static void end_head(struct names_head *h)
{
	kv_cursor_end(&h->cursor);
	grants_walk_close(&h->walk);
}

static void advance_head(const struct view_names *it, struct names_head *h)
{
	bool has = h->walk != NULL ? grants_walk_next(h->walk, &h->name, &h->value)
	                           : kv_next(h->cursor, &h->name, &h->value);

	if (!has || !bytes_starts(h->name, it->prefix))
		end_head(h);
}

static void start_head(const struct view_names *it, struct names_head *h, struct kv_txn *t)
{
	if (it->scope != NULL && index_grants_are_complete(t)) {
		h->walk = grants_walk_open(t, T_NAME, T_META, it->scope, it->from);
		advance_head(it, h);
		return;
	}
	h->cursor = kv_seek(t, T_NAME, it->from, &h->name, &h->value);
	if (h->cursor != NULL && !bytes_starts(h->name, it->prefix))
		end_head(h);
}

static void start_names(struct view_names *it)
{
	it->count = it->view->next == NULL ? 1 : it->view->set->count;
	it->heads = must_calloc(it->count, sizeof(*it->heads));
	for (struct store_view *v = it->view; v != NULL; v = v->next)
		start_head(it, &it->heads[v->number], v->txn);
}

/* A mailbox that is moving between partitions is on two for a moment, and is told once. */
static bool take_least_name(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	const struct names_head *least = NULL;
	struct cursor c;

	for (const struct names_head *h = it->heads; h < it->heads + it->count; h++) {
		if (has_name(h) && (least == NULL || bytes_compare(h->name, least->name) < 0))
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
		if (h == least || (has_name(h) && bytes_equal(h->name, *name_r)))
			advance_head(it, h);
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
		end_head(&it->heads[it->count - 1]);
	free(it->heads);
	it->heads = NULL;
}
