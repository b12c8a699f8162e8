/* frontend_records.h - the part of the registry that one of `frontend_accounts` may read and write. Any thread.
 *
 * Such a frontend receives the key and the version of every record, so its digests are those of any other copy. */
#ifndef ROOST_ACCESS_TOKENS_FRONTEND_RECORDS_H
#define ROOST_ACCESS_TOKENS_FRONTEND_RECORDS_H

#include "buffer.h"
#include "config.h"

/* Append BATCH without its secrets. A record of a kind that frontends do not need becomes an empty object. */
void frontend_records_redact(const struct config *c, struct bytes batch, struct buffer *to);
/* Whether the frontend NAME may commit REQUEST. False with WHY. */
bool frontend_records_allow(struct bytes request, const char *name, struct fault *why);

#endif
