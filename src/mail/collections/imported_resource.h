/* imported_resource.h - messages of calendars and address books that come from Cyrus or from a backup. */
#ifndef ROOST_MAIL_COLLECTIONS_IMPORTED_RESOURCE_H
#define ROOST_MAIL_COLLECTIONS_IMPORTED_RESOURCE_H

#include "mail_task.h"

/* The attribute, in A, which spares the index of the collection from parsing MESSAGE. False: there is none for it, or
 * for a mailbox of TYPE. Any thread that may compute for a while. */
bool imported_resource_facts(struct bytes message, enum mailbox_type type, struct attribute_change *change_r,
                             struct arena *a);
/* Add MESSAGE unchanged to the collection NAME, unless that has a resource with its name or UID. It checks neither
 * rights nor quotas. On the task's thread, with no view open. */
bool imported_resource_add(struct mail_task *t, struct bytes name, struct bytes message, int64_t internaldate,
                           bool *is_added_r, struct mail_error *e);

#endif
