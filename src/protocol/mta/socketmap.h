/* socketmap.h - Postfix's socketmap protocol (socketmap_table(5)): each request and each reply is a netstring. Pure. */
#ifndef ROOST_MTA_SOCKETMAP_H
#define ROOST_MTA_SOCKETMAP_H

#include "buffer.h"

#define SOCKETMAP_MAX_REQUEST 8192 /* bytes within the netstring */
#define SOCKETMAP_MAX_REPLY 100000 /* Postfix's limit, likewise */

enum socketmap_parse { SOCKETMAP_COMPLETE, SOCKETMAP_PARTIAL, SOCKETMAP_MALFORMED };

struct socketmap_request {
	struct bytes map, key; /* borrowed from the input; KEY may be empty */
	size_t size;           /* of the complete netstring */
};
/* Read the request with which INPUT begins. One that is too long is malformed as soon as its length shows that. */
enum socketmap_parse socketmap_parse(struct bytes input, struct socketmap_request *request_r);

enum socketmap_status { SOCKETMAP_OK, SOCKETMAP_NOTFOUND, SOCKETMAP_TEMP, SOCKETMAP_PERM };
/* Append a reply. TEXT is the value or the reason. A reply that would be too long becomes a temporary failure. */
void socketmap_write_reply(struct buffer *to, enum socketmap_status status, struct bytes text);

#endif
