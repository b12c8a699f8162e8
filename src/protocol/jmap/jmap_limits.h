/* jmap_limits.h - the fixed limits of JMAP. The Session resource reports those that RFC 8620 and RFC 8621 name. */
#ifndef ROOST_PROTOCOL_JMAP_LIMITS_H
#define ROOST_PROTOCOL_JMAP_LIMITS_H

#define JMAP_MAX_REQUEST_BYTES 10000000
#define JMAP_MAX_CALLS 64
#define JMAP_MAX_GET 4096
#define JMAP_MAX_SET 500
#define JMAP_MAX_CONCURRENT_REQUESTS 8 /* of one user at one frontend, as is the next */
#define JMAP_MAX_CONCURRENT_UPLOADS 4
#define JMAP_MAX_MAILBOXES_PER_EMAIL 100
#define JMAP_MAX_DELAYED_SEND_S (30 * 24 * 3600)
#define JMAP_MAX_MAILBOX_NAME 255 /* bytes; the depth has no limit of its own */

#define JMAP_MAX_RESPONSE_BYTES (64u << 20) /* of one call, and of one request */
#define JMAP_MAX_QUERY_IDS 10000            /* in the response to one /query */
#define JMAP_MAX_CHANGES 4096               /* in the response to one /changes, so that a /get can follow */
#define JMAP_MAX_FILTER_NODES 256
#define JMAP_MAX_JSON_DEPTH 64

#endif
