/* view_digests.h - digests that the index keeps, and that cost a few lookups for each partition. */
#ifndef ROOST_STORE_VIEW_VIEW_DIGESTS_H
#define ROOST_STORE_VIEW_VIEW_DIGESTS_H

#include "store_view.h"

struct list_digest;

/* The digest and the number of the mailboxes that the directory should list. V is a view of a set. False: they have to
 * be computed from the mailboxes. */
bool store_view_list_digest(struct store_view *v, struct list_digest *digest_r, size_t *count_r);
/* A digest of which calendars the partition of V has, but not of their content. False: it is not known. */
bool store_view_calendars_digest(struct store_view *v, uint64_t *digest_r);
/* Append bytes that differ after any change of a partition of V. */
void store_view_fingerprint(struct store_view *v, struct buffer *to);

#endif
