/* view_kept.c - lists a mailbox's expunged messages, except for those that are only kept for IMAP events. */
#include "view_kept.h"

#include "arena_grow.h"
#include "entry_event.h"
#include "index.h"
#include "store_view_private.h"

enum store_result store_view_kept(struct store_view *v, mailbox_id_t mailbox, struct arena *a, struct kept_list *list_r)
{
	struct index_scan scan;
	struct kept_entry k;
	size_t cap = 0;

	*list_r = (struct kept_list){ 0 };
	v = view_part(v, &mailbox);
	index_scan_kept(v->txn, mailbox, 0, &scan);
	while (index_next_kept(&scan, &k.message, &k.expunged) && !scan.is_damaged) {
		if (k.expunged == KEPT_FOR_EVENTS)
			continue;
		k.message.body = tagged(v->number, k.message.body);
		k.message.mailbox = tagged(v->number, mailbox);
		list_r->at = arena_grow(a, list_r->at, list_r->count, &cap, sizeof(*list_r->at));
		list_r->at[list_r->count++] = k;
	}
	return index_scan_end(&scan) ? STORE_OK : STORE_FAILED;
}
