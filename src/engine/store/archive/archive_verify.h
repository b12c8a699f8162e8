/* archive_verify.h - checking an object in the archive itself, without the cache. Any thread that may wait. */
#ifndef ROOST_STORE_ARCHIVE_ARCHIVE_VERIFY_H
#define ROOST_STORE_ARCHIVE_ARCHIVE_VERIFY_H

#include "archive.h"
#include "archive_format.h"
#include "object_store.h"

/* All but the first come with WHY. */
enum archive_verdict {
	ARCHIVE_INTACT,
	ARCHIVE_BROKEN, /* it is missing or was changed */
	ARCHIVE_NO_KEY,
	ARCHIVE_UNREACHABLE,
};

/* GET is an answered request for at least the first ARCHIVE_HEADER_SIZE bytes of O. */
enum archive_verdict archive_judge_header(struct archive *a, const struct archive_object *o,
                                          const struct object_request *get, struct fault *why);
/* Read all of O, and compare it and the COUNT BODIES in it with their hashes. */
enum archive_verdict archive_verify(struct archive *a, const struct archive_object *o,
                                    const struct archived_body *bodies, size_t count, struct fault *why);
/* Read only the range of O that has the COUNT BODIES, which are in the order of their places. False: one differs from
 * its hash, or cannot be read. */
bool archive_has_bodies(struct archive *a, const struct archive_object *o, const struct archived_body *bodies,
                        size_t count);
/* The request that stores an object with messages, in archive_storage_class. It borrows NAME and CONTENT. */
struct object_request archive_object_put(const struct archive *a, const struct archive_name *name,
                                         struct bytes content);

#endif
