/* dav_condition.h - conditional requests (RFC 9110 section 13, RFC 4918 section 10.4, RFC 6638 section 8.3). Pure. */
#ifndef ROOST_PROTOCOL_DAV_CONDITION_H
#define ROOST_PROTOCOL_DAV_CONDITION_H

#include <jansson.h>

#include "bytes.h"

/* Versions of an event that differ only in the server's SCHEDULE-STATUS share this many first digits of their ETags.
 * If-Match lets a client replace one with the ETag of another, because it cannot lose anything. */
#define DAV_ETAG_STEM_DIGITS 20

/* Tags have no quotes. What the target does not have is empty or 0. */
struct dav_state {
	bool exists;
	struct bytes etag, schedule_tag;
	struct bytes sync_token; /* of the collection; the only state token, as there are no locks */
	int64_t modified;
};

/* Evaluate the FIELDS of a request (dav_wire.h). Returns 0 if it may proceed, or else 304, 400 or 412. *FIELD_R is then
 * the name of the field that has decided. */
unsigned dav_check_conditions(const json_t *fields, bool is_read, const struct dav_state *state, const char **field_r);

#endif
