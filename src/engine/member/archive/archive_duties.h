/* archive_duties.h - what a member does in its own archive for a batch of records. For the keeper's job. */
#ifndef ROOST_MEMBER_ARCHIVE_DUTIES_H
#define ROOST_MEMBER_ARCHIVE_DUTIES_H

#include "archiver_private.h"

struct archive_duty {
	struct archive_record record;
	struct archived_body *copies; /* the bodies of which this member has a copy */
	size_t copy_count;
	enum duty_reading { READ_NOTHING, READ_COPIES, READ_OBJECT } reading; /* beside the header */

	enum duty_outcome {
		DUTY_DONE,
		DUTY_DEFERRED, /* there is no fault, but it must be repeated */
		DUTY_DAMAGED,  /* the object is missing or changed, or its key is missing; with WHY */
		DUTY_FAILED,   /* with WHY */
	} outcome;
	bool was_downloaded; /* the complete object */
	struct fault why;
};

/* Check and claim the STORED objects, and delete the EXPIRED ones. Duties that are not DONE at first are skipped. */
void archive_do_duties(struct archiver *a, struct archive_duty *duties, size_t count);

#endif
