/* selected_private.h - shared by the files of the selected mailbox: what only bringing the UID list up to date changes.
 */
#ifndef ROOST_BACKEND_IMAP_SELECTED_PRIVATE_H
#define ROOST_BACKEND_IMAP_SELECTED_PRIVATE_H

#include "selected.h"

/* Remove those that are gone from the UID list, and forget them. */
void selected_drop_gone(struct selected *selected);
/* Have the UID list be a copy of UIDS, COUNT of them; it is right up to LAST_UID. */
void selected_set_uids(struct selected *selected, const uint32_t *uids, size_t count, uint32_t last_uid);
/* Add the messages above last_uid that M has. Its result is that of reading V. */
enum store_result selected_take_new(struct session *s, struct selected *selected, struct store_view *v,
                                    const struct mailbox *m);
/* The COUNT ascending UIDS were expunged: add those to box->gone that have a number and are not there yet. UIDS is
 * overwritten. */
void selected_add_gone(struct selected *selected, uint32_t *uids, size_t count);

#endif
