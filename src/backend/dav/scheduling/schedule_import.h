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

/* Whether this site has neither sent nor received a message about R. That is also true of NULL and of plain events. */
bool schedule_is_dormant(const struct resource *r);
/* The tag for a change of OLD, which S has followed, that causes no message. */
struct bytes schedule_quiet_tag(const struct scheduler *s, const struct resource *old);
/* A deletion stores no tag, so the history records that the deletion of the dormant R has caused messages. */
void schedule_note_announced_deletion(struct scheduler *s, const struct resource *r);
bool schedule_was_deletion_announced(struct scheduler *s, const struct resource *r);

#endif
