/* dav_limits.h - the fixed limits of CalDAV and CardDAV (docs/reference/dav.md). */
#ifndef ROOST_PROTOCOL_DAV_LIMITS_H
#define ROOST_PROTOCOL_DAV_LIMITS_H

#define DAV_MAX_RESOURCE_BYTES (10u << 20)
#define DAV_MAX_XML_BYTES (4u << 20)
#define DAV_MAX_RESPONSE_BYTES (64u << 20)
#define DAV_MAX_NAME_BYTES 255 /* of a resource, after decoding */
#define DAV_MAX_UID_BYTES 1000
#define DAV_MAX_ATTENDEES 500   /* different ones in a resource */
#define DAV_MAX_INSTANCES 20000 /* of one resource in an answer */

#endif
