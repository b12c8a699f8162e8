/* http_selection.h - the fields with which a request selects a coding or a range of a resource (RFC 9110). Pure. */
#ifndef ROOST_HTTP_SELECTION_H
#define ROOST_HTTP_SELECTION_H

#include "bytes.h"

/* Whether the VALUE of Accept-Encoding admits gzip. */
bool http_accepts_gzip(struct bytes value);

struct http_range {
	uint64_t start, end; /* END is excluded */
};

/* Apply the VALUE of Range to a resource of SIZE bytes, and return the status: 206, 416 with an empty range, or 200
 * with the complete resource if VALUE is not a single, valid range of bytes. */
unsigned http_select_range(struct bytes value, uint64_t size, struct http_range *range_r);

#endif
