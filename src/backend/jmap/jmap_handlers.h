/* jmap_handlers.h - the methods of each folder below this one. */
#ifndef ROOST_BACKEND_JMAP_HANDLERS_H
#define ROOST_BACKEND_JMAP_HANDLERS_H

#include "jmap_call.h"

/* JMAP_STATES reports the state of each type that has a /get row with a jmap_type. */
extern const struct call_handler jmap_history_handlers[], jmap_objects_handlers[], jmap_mailboxes_handlers[],
	jmap_reading_handlers[], jmap_writing_handlers[], jmap_search_handlers[], jmap_submission_handlers[],
	jmap_push_handlers[], jmap_contacts_handlers[];

#endif
