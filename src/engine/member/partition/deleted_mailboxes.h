/* deleted_mailboxes.h - mailboxes that were deleted and are kept (names_is_deleted()): the master lets go of them for
 * good `expunge_delay` after their deletion, and before that, the oldest first, where the disk is full. On the writer
 * loop. */
#ifndef ROOST_MEMBER_DELETED_MAILBOXES_H
#define ROOST_MEMBER_DELETED_MAILBOXES_H

#include "member_partition.h"

struct deleted_mailboxes;

struct deleted_mailboxes *deleted_mailboxes_new(struct member_partition *p);
/* While this member serves. */
void deleted_mailboxes_tick(struct deleted_mailboxes *d);
void deleted_mailboxes_free(struct deleted_mailboxes **d);

#endif
