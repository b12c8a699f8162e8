/* registry_batch.h - the text form of registry records, for the wire, exports and the journal. Pure.
 *
 * Each line is KEY TAB VERSION TAB VALUE LF. VALUE is compact JSON, and empty for a removed record. In a request to
 * commit, VERSION is the one that the record must have, and the VALUE "=" leaves it unchanged. */
#ifndef ROOST_REGISTRY_REGISTRY_BATCH_H
#define ROOST_REGISTRY_REGISTRY_BATCH_H

#include "buffer.h"
#include "fault.h"

struct registry_line {
	struct bytes key;
	uint64_t version;
	struct bytes value;
};

#define REGISTRY_UNCHANGED "="

void registry_batch_add(struct buffer *batch, const struct registry_line *line);
/* Take the first line off *BATCH. False at the end, and at a malformed line, which stays in *BATCH. */
bool registry_batch_next(struct bytes *batch, struct registry_line *line_r);
/* Whether BATCH, which comes from outside, is well formed and within the limits. False with WHY. */
bool registry_batch_check(struct bytes batch, bool is_request, struct fault *why);
bool registry_key_is_valid(struct bytes key);

/* The result of a request is one line: "OK", or a word for the kind of fault and its text. WHY is NULL for OK. */
void registry_result_add(struct buffer *results, const struct fault *why);
/* Take the first result off *RESULTS. False with WHY, which may be NULL, unless it is OK. */
bool registry_result_next(struct bytes *results, struct fault *why);

#endif
