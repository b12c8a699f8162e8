/* view_kept.h - reads the expunged messages that a mailbox still keeps. */
#ifndef ROOST_STORE_VIEW_KEPT_H
#define ROOST_STORE_VIEW_KEPT_H

#include "arena.h"
#include "store_view.h"

struct kept_list {
	struct kept_entry {
		struct message message; /* its body and summary can be read as usual */
		int64_t expunged;       /* seconds since 1970 */
	} * at;
	size_t count;
};

/* Fill *LIST_R in the order of the UIDs, allocating in A. The result is OK or FAILED. */
enum store_result store_view_kept(struct store_view *v, mailbox_id_t mailbox, struct arena *a,
                                  struct kept_list *list_r);

#endif
