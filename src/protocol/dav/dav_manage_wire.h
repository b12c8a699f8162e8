/* dav_manage_wire.h - the call with which commands manage a user's calendars and address books. It is sent like any
 * other (call_wire.h), but administrators may send it too. It runs as the owner of its root.
 *
 * Its arguments are { action, kind: "calendar" or "addressbook" }. All actions but "list" also have the `id` of a
 * collection, which is the last segment of its URL.
 *
 *   list     The response is { collections: [{ id, name, color, items, bytes, path, feed, shares }] }.
 *            A share is { with, access }.
 *   create   { name, color }, which may be missing.
 *   set      The same; an empty one is removed.
 *   delete   It has no further arguments.
 *   share    { with, access: "none", "read" or "write" }.
 *   feed     { change: "create", "renew" or "revoke" }. The response is { feed }, a path or null.
 *   import   { keepsNewer }. The data are resources, each after its size in 32 bits. Each replaces the one with its
 *            UID. The response is { results, maxBytes }. A result is "added", "replaced", "unchanged", "outdated" (only
 *            with keepsNewer) or { refused: REASON }. maxBytes limits the data of a call; earlier releases omit it.
 *   export   The response has the file as its data.
 *
 * Errors are "notFound", "alreadyExists", "invalidArguments", "overQuota", and those of JMAP. */
#ifndef ROOST_PROTOCOL_DAV_MANAGE_WIRE_H
#define ROOST_PROTOCOL_DAV_MANAGE_WIRE_H

#define DAV_MANAGE_CALL "Roost/manage"

#define DAV_MAX_IMPORT_BYTES (64u << 20) /* of a file */
#define DAV_MAX_IMPORT_ITEMS 200000
#define DAV_MAX_IMPORT_BATCH 250 /* resources in one call */

#endif
