/* verify_archive.h - the part of `roost verify` that reads the archive. Blocks. */
#ifndef ROOST_STORE_TOOL_VERIFY_ARCHIVE_H
#define ROOST_STORE_TOOL_VERIFY_ARCHIVE_H

#include "archive_listing.h"
#include "pace.h"

struct store;

/* The partitions of a member share one, so that the archive is listed once. Set the first members. */
struct archive_check {
	bool reads_objects; /* otherwise only their names and sizes are checked */
	const char *server, *partition;

	uint64_t problems; /* of the latest partition */

	/* Private. */
	struct archive *archive;
	struct fault failure; /* why nothing can be checked */
	bool is_incomplete;   /* so orphans cannot be identified */
	struct archive_label label;
	struct archive_listing listing;
};

/* Open and list the archive of CONFIG, if it has one. A failure becomes a finding of each partition. */
void archive_check_begin(struct archive_check *c, const struct config *config);
/* Check the objects and claims that S uses, and add the bodies that are lost to DAMAGED. Returns the number of
 * findings, which are described on OUT. If C is NULL, it only notes that archived mail was not checked. */
uint64_t verify_archive(struct store *s, struct archive_check *c, struct pace *pace, struct number_set *damaged,
                        FILE *out);
/* Print the oldest hold, the orphans, the holders and the foreign files, and free C's parts. False with WHY: the
 * archive could not be listed. */
bool archive_check_end(struct archive_check *c, FILE *out, struct fault *why);

#endif
