/* body_backend.h - the places where bodies are stored. body_find() chooses one for each handle. */
#ifndef ROOST_STORE_BODY_BODY_BACKEND_H
#define ROOST_STORE_BODY_BODY_BACKEND_H

#include "body.h"

/* Both functions append RANGE, which is within the message and not empty, to TO, and verify it against the handle's
 * hash. After a failure TO may have additional bytes, which the caller drops. Any thread. */
struct body_backend {
	/* It never waits for a disk or a network. */
	bool (*read_cached)(const struct body_handle *h, struct body_range range, struct buffer *to);
	/* OK; DAMAGED: the bytes are wrong or missing, and the caller finds out whether they should exist; FAILED. */
	enum body_result (*read)(const struct body_handle *h, struct body_range range, struct buffer *to,
	                         struct fault *why);
};

/* The journal and the packs. */
extern const struct body_backend body_stored;
/* Its part for the journal, which is pinned. TO is unchanged after a failure. */
bool body_read_journal(const struct body_handle *h, struct body_range range, bool may_wait, struct buffer *to,
                       struct fault *why);
/* For tests: the same, with slow reads. NULL unless the environment asks for it (body_slow.c). */
const struct body_backend *body_slow_backend(void);

struct body_location;
/* Append RANGE of H from the archive, where it is at L. OK; ARCHIVED, only without MAY_WAIT; or UNAVAILABLE. */
enum body_result body_read_archived(const struct body_handle *h, const struct body_location *l, struct body_range range,
                                    bool may_wait, struct buffer *to, struct fault *why);

#endif
