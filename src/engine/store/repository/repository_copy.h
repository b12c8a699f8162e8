/* repository_copy.h - completes a repository in a directory from another copy of it, which is only read.
 *
 * All functions block, and return false with WHY. What has been copied until then stays. */
#ifndef ROOST_STORE_REPOSITORY_REPOSITORY_COPY_H
#define ROOST_STORE_REPOSITORY_REPOSITORY_COPY_H

#include "repository.h"

struct repository_copy {
	struct repository *to, *from;
	uint64_t reserve; /* bytes that have to stay free on the disk of TO */

	/* Results. */
	uint64_t replaced;      /* damaged objects of TO that are intact again */
	bool has_source_failed; /* the failure was that of FROM */
};

/* List the objects of FROM. */
bool repository_copy_list(struct repository_copy *c, const char *prefix, struct repository_listing *l_r,
                          struct fault *why);
/* Copy the object O of FROM, unless OWN, a listing of TO, has it. One of another size is replaced if it is damaged. */
bool repository_copy_object(struct repository_copy *c, const struct object_info *o,
                            const struct repository_listing *own, struct fault *why);
bool repository_copy_label(struct repository_copy *c, struct fault *why);
/* Copy the points of SERVER from the serial KEPT_FROM on, and all that they need. */
bool repository_copy_server(struct repository_copy *c, const char *server, uint64_t kept_from, struct fault *why);
/* Read about BYTES of TO back, beginning after the object *POSITION, and replace what is damaged. *POSITION becomes the
 * last one that was read, and lives as long as TO. */
bool repository_copy_read_back(struct repository_copy *c, uint64_t bytes, const char **position, struct fault *why);

#endif
