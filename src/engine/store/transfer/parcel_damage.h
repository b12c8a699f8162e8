/* parcel_damage.h - the damaged messages of a tree that moves. For parcel_mailbox.c. */
#ifndef ROOST_STORE_TRANSFER_PARCEL_DAMAGE_H
#define ROOST_STORE_TRANSFER_PARCEL_DAMAGE_H

#include "body.h"
#include "parcel_source_private.h"

/* BODY, which the message UID of MAILBOX has, is damaged. Returns whether it may be sent as it is. If not, the batch
 * fails with PARCEL_DAMAGED. */
bool parcel_damage_is_accepted(struct parcel_source *p, struct bytes mailbox, uint32_t uid, lsn_t body);
/* Append what is left of BODY to PARCEL, filled up to its size. It is the batch's body NUMBER, from 0, and its row for
 * the batch's end is added to ROWS. */
void parcel_damage_add_body(const struct body_handle *body, size_t number, struct buffer *parcel,
                            struct parcel_list *rows);
/* The archived BODY could not be read, for the reason WHY. NOT_ARCHIVED: its object or its key is missing or damaged.
 * FAILED: the archive may just be unreachable. */
enum parcel_next parcel_damage_check_archive(const struct body_handle *body, struct fault *why);

#endif
