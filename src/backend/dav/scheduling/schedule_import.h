/* schedule_import.h - decides which imported events take part in scheduling. On a task's thread. */
#ifndef ROOST_BACKEND_DAV_SCHEDULE_IMPORT_H
#define ROOST_BACKEND_DAV_SCHEDULE_IMPORT_H

#include "scheduling.h"

/* For imports into the tree ROOT. The result lives in the task's arena. */
struct scheduler *schedule_import_begin(struct backend *b, struct mail_task *t, struct bytes root);
/* The schedule tag of CALENDAR, which has an organizer, and replaces OLD unless that is NULL. As after a PUT, it is
 * empty unless the event names one of the owner's addresses. */
struct bytes schedule_import_tag(struct scheduler *s, const struct vcomponent *calendar, const struct resource *old);
/* Whether R has the tag that earlier releases gave to every imported meeting, even if the owner had no part in it. */
bool schedule_has_import_tag(const struct resource *r);

#endif
