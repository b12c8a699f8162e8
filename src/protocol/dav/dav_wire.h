/* dav_wire.h - a DAV request on its way from a frontend to the master of its collection. Pure.
 *
 * It travels as a call (call_wire.h) of the method DAV_CALL, so it is resent after a failover or a move, and takes
 * effect once. The call's root is the top of the target's tree, and its data is the body of the request. The response
 * is { status, fields: { NAME: VALUE } }, and its data is the body. A server without DAV answers "unknownMethod". */
#ifndef ROOST_PROTOCOL_DAV_WIRE_H
#define ROOST_PROTOCOL_DAV_WIRE_H

#include <jansson.h>

#include "dav_path.h"

#define DAV_CALL "Roost/dav"

/* The header fields that are passed on. */
#define DAV_REQUEST_FIELDS \
	"accept brief content-type depth if if-match if-modified-since if-none-match if-schedule-tag-match " \
	"if-unmodified-since overwrite prefer schedule-reply user-agent"
/* A further field, which a frontend adds if it answers sync-collection on the target, so that the master offers that.
 */
#define DAV_HOME_SYNC_FIELD "roost-home-sync"

/* The value of the DAV field of responses, without and with CalDAV. */
#define DAV_CLASSES "1, 3, access-control, extended-mkcol, addressbook"
#define DAV_CALENDAR_CLASSES \
	DAV_CLASSES \
	", calendar-access, calendar-auto-schedule, calendar-proxy, calendarserver-sharing, inbox-availability"

/* Nothing is owned. */
struct dav_head {
	const char *method; /* of HTTP */
	struct dav_target target;
	struct dav_target destination; /* of COPY and MOVE; otherwise its mailbox is empty */
	json_t *fields;                /* an object; the names are in lower case */
	const char *origin;            /* as in "https://mail.example.org" */
};

/* A new reference to the arguments of the call. */
json_t *dav_head_write(const struct dav_head *h);
/* *H_R borrows from ARGUMENTS. False: they are malformed. */
bool dav_head_read(json_t *arguments, struct dav_head *h_r);

/* Other methods between daemons.
 *
 *   feed       For a request without a login below DAV_FEEDS, whose path continues with ACCOUNT-ID/SECRET.ics. It runs
 *              as the owner of that account. Arguments { secret, fields }; the response is as for DAV_CALL.
 *   freeBusy   The times at which the owner of the root is busy, as far as the call's user may know them. Arguments
 *              { start, end } in seconds since 1970, and { maskedUid, organizer } as in the request's text: that event
 *              does not count if it has this organizer or is the user's own. The response is
 *              { periods: [[start, end, FBTYPE]] }, or the error "forbidden". */
#define DAV_FEED_CALL "Roost/feed"
#define DAV_FREE_BUSY_CALL "Roost/freeBusy"

#endif
