/* number_list.c - mostly the numbers come in order, and need no sorting. */
#include "number_list.h"

#include <stdlib.h>

#include "alloc.h"
#include "radix.h"

void number_list_add(struct number_list *l, uint32_t n)
{
	if (l->count == l->cap) {
		l->cap = l->cap == 0 ? 64 : l->cap + l->cap / 2;
		l->at = must_realloc(l->at, l->cap, sizeof(*l->at));
	}
	l->at[l->count++] = n;
}

void number_list_sort(struct number_list *l)
{
	struct radix_item *items;
	size_t i = 1;

	while (i < l->count && l->at[i - 1] <= l->at[i])
		i++;
	if (i >= l->count)
		return;
	items = must_realloc(NULL, 2 * l->count, sizeof(*items));
	for (i = 0; i < l->count; i++)
		items[i] = (struct radix_item){ l->at[i], 0 };
	radix_sort(items, items + l->count, l->count);
	for (i = 0; i < l->count; i++)
		l->at[i] = (uint32_t)items[i].key;
	free(items);
}

enum store_result number_list_add_expunged(struct number_list *l, struct store_view *v, mailbox_id_t mailbox,
                                           modseq_t modseq, uint32_t uid, uint64_t last_uid)
{
	struct view_changes it;
	struct view_change c;
	size_t n = 0;

	store_view_changes_from(v, mailbox, modseq, uid, &it);
	while (view_changes_next(&it, &c)) {
		if (c.is_gone && c.uid <= last_uid)
			number_list_add(l, c.uid);
	}
	view_changes_end(&it);
	number_list_sort(l);
	for (size_t i = 0; i < l->count; i++) {
		if (n == 0 || l->at[n - 1] != l->at[i])
			l->at[n++] = l->at[i];
	}
	l->count = n;
	return it.result;
}
