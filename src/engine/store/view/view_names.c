/* view_names.c - the names of mailboxes in byte order: those of all partitions of a view, merged. */
#include <stdlib.h>

#include "alloc.h"
#include "grants.h"
#include "index_grants.h"
#include "names.h"
#include "sieve_records.h"
#include "store_view_private.h"
#include "view_find.h"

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
		index_grants_add_groups(v->txn, scope);
	return scope;
}

static void start_names(struct view_names *it, bool is_tree)
{
	it->count = it->view->next == NULL ? 1 : it->view->set->count;
	it->heads = must_calloc(it->count, sizeof(*it->heads));
	for (struct store_view *v = it->view; v != NULL; v = v->next) {
		if (is_tree)
			index_names_begin_tree(v->txn, it->prefix, &it->heads[v->number]);
		else
			index_names_begin(v->txn, it->prefix, it->from, it->scope, &it->heads[v->number]);
	}
}

void store_view_tree(struct store_view *v, struct bytes root, struct view_names *it_r)
{
	store_view_names(v, root, it_r);
	start_names(it_r, true);
}

/* A mailbox that is moving between partitions is on two for a moment, and is told once. */
static bool take_least_name(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	const struct index_names *least = NULL;

	for (const struct index_names *h = it->heads; h < it->heads + it->count; h++) {
		if (h->has_name && (least == NULL || bytes_compare(h->name, least->name) < 0))
			least = h;
	}
	if (least == NULL)
		return false;
	if (least->id == 0) {
		it->result = STORE_FAILED;
		return false;
	}
	*name_r = least->name;
	*id_r = tagged((size_t)(least - it->heads), least->id);
	for (struct index_names *h = it->heads; h < it->heads + it->count; h++) {
		if (h == least || (h->has_name && bytes_equal(h->name, *name_r)))
			index_names_advance(h);
	}
	return true;
}

bool view_names_next(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r)
{
	if (it->heads == NULL)
		start_names(it, false);
	while (take_least_name(it, name_r, id_r)) {
		if (it->with_moving || (!names_is_moving(*name_r) && !bytes_equal_str(*name_r, OUTBOX_NAME)))
			return true;
	}
	return false;
}

void view_names_end(struct view_names *it)
{
	for (; it->count > 0; it->count--)
		index_names_end(&it->heads[it->count - 1]);
	free(it->heads);
	it->heads = NULL;
}
