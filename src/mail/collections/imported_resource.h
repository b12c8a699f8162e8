/* imported_resource.h - prepares a message that another server has stored in a calendar or an address book. */
#ifndef ROOST_MAIL_COLLECTIONS_IMPORTED_RESOURCE_H
#define ROOST_MAIL_COLLECTIONS_IMPORTED_RESOURCE_H

#include "intent.h"
#include "mailbox_type.h"

/* The attribute, in A, which spares the index of the collection from parsing MESSAGE. False: there is none for it, or
 * for a mailbox of TYPE. Any thread that may compute for a while. */
bool imported_resource_facts(struct bytes message, enum mailbox_type type, struct attribute_change *change_r,
                             struct arena *a);

#endif
