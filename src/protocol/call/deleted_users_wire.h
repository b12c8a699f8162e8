/* deleted_users_wire.h - the calls for a page of the deleted users. They have an empty user and root. */
#ifndef ROOST_PROTOCOL_CALL_DELETED_USERS_WIRE_H
#define ROOST_PROTOCOL_CALL_DELETED_USERS_WIRE_H

/* { before, limit } -> { since, names }. NAMES includes all kept INBOXes that were deleted from the time SINCE until
 * just before BEFORE. It has at least LIMIT of them, unless SINCE is 0. */
#define DELETED_INBOXES_CALL "Roost/deletedInboxes"
/* { roots } -> { mailboxes: [{ name, messages, account, owner }] }: the deleted mailboxes of these trees, with the
 * values of XKEPT LIST. */
#define DELETED_TREES_CALL "Roost/deletedTrees"

#endif
