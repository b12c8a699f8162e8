/* store_view_private.h - a view's inside. */
#ifndef ROOST_STORE_STORE_VIEW_PRIVATE_H
#define ROOST_STORE_STORE_VIEW_PRIVATE_H

#include "index.h"
#include "index_seen.h"
#include "store_core.h"
#include "store_message.h"
#include "store_set.h"
#include "store_view.h"

struct store_view {
	struct store *store;
	struct kv_txn *txn;
	struct journal_pin pin;
	lsn_t lsn;
	struct message_lookup lookup;
	struct summary summary;    /* the one that was asked for last, if it has a body */
	const struct names *names; /* whose view it is; NULL: nobody's */
	struct seen_reader reader; /* as he sees the mailbox that was asked for last; mailbox 0: none was */

	/* A view of a set is that of its first partition, with those of the others behind it. */
	const struct store_set *set;
	unsigned moves; /* of SET, when it was opened */
	size_t number;
	struct store_view *next; /* owned */
};

/* The view of the partition that *ID is of; *ID loses its tag. An id of no partition stays, and is found nowhere. */
static inline struct store_view *view_part(struct store_view *v, uint64_t *id)
{
	if (partition_of(*id) == 0)
		return v;
	for (struct store_view *part = v; part != NULL; part = part->next) {
		if (part->number == partition_of(*id)) {
			*id = untagged(*id);
			return part;
		}
	}
	return v;
}

/* What R means for the user of a view. */
enum store_result view_result(struct store_view *v, enum kv_result r, struct fault *why);
/* MAILBOX as the user of V sees it. Lent until another mailbox is asked for. */
struct seen_reader *store_view_reader(struct store_view *v, mailbox_id_t mailbox);

#endif
