/* sweep_marks.h - each partition journals for which leavers and which calendars the sweep of meetings is complete. A
 * new master that finds the same ones examines no calendar. Whoever deletes a user or adds a calendar voids the mark.
 */
#ifndef ROOST_BACKEND_DAV_SCHEDULING_SWEEP_MARKS_H
#define ROOST_BACKEND_DAV_SCHEDULING_SWEEP_MARKS_H

#include "task.h"

struct sweep_marks {
	bool are_current;
	struct intent_batch updates; /* to be submitted once the queued homes have been swept; the caller ends it */
};

/* LEAVERS is their digest. If there are updates, the walk has visited all calendars that they cover. */
void sweep_marks_read(struct task *t, uint64_t leavers, struct sweep_marks *marks_r);

#endif
