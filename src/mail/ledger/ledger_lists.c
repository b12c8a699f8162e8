/* ledger_lists.c - the lists of emails that a ledger keeps for its readers. The most recently used is first. */
#include <stdlib.h>

#include "ledger_private.h"

#define MAX_KEPT_LISTS 4

void ledger_free_lists(struct ledger_list **first)
{
	while (*first != NULL) {
		struct ledger_list *list = *first;

		*first = list->next;
		buffer_fini(&list->name);
		free(list->at);
		free(list);
	}
}

struct ledger_list *ledger_kept_list(struct ledger *l, struct bytes name)
{
	struct ledger_content *c = ledger_content(l);
	struct ledger_list **link = &c->lists, *list;

	for (unsigned count = 1; *link != NULL && !bytes_equal(buffer_bytes(&(*link)->name), name); count++) {
		if (count == MAX_KEPT_LISTS)
			ledger_free_lists(link);
		else
			link = &(*link)->next;
	}
	list = *link;
	if (list == NULL) {
		list = must_calloc(1, sizeof(*list));
		buffer_add(&list->name, name);
	}
	*link = list->next;
	list->next = c->lists;
	c->lists = list;
	return list;
}
