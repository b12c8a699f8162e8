/* user_data_wire.h - the call with which undelete, restore, export and import reach the parts of a user's data that
 * IMAP does not show. It is sent like any other (call_wire.h), but administrators may send it too. Every action can be
 * repeated. Its arguments have an `action`, and mailbox names are internal.
 *
 * These are for any server, and the call has an empty root:
 *
 *   deletions       { tree }. The response is { mailboxes, kept_since }. The first maps each deleted mailbox of that
 *                   tree that was deleted together with its owner to the number of that change. The remains of
 *                   changes with a lower number than the second have expired.
 *   return_remains  Begin to give the user back what their deletion has set aside. The response is { pending,
 *                   subscriptions, full_acls }. The second lists the { user, mailbox } that belong on another server,
 *                   and the third the mailboxes that have no room for the user's rights.
 *
 * These are for the user's home:
 *
 *   subscribe       { mailbox }.
 *   identities      The response is { created, defaults }: the stored records of identities, each with its `id`.
 *   add_identities  The same as arguments. Existing records stay. The response is { added, refused: [REASON] }.
 *   add_feed        { mailbox, secret }. An existing feed stays, and without a secret nothing is changed. The response
 *                   is { had_feed }. */
#ifndef ROOST_PROTOCOL_CALL_USER_DATA_WIRE_H
#define ROOST_PROTOCOL_CALL_USER_DATA_WIRE_H

#define USER_DATA_CALL "Roost/userData"

#endif
