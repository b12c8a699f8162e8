/* event_run.h - runs a mailbox's script for its IMAP events (RFC 6785), and journals the actions. */
#ifndef ROOST_BACKEND_SIEVE_EVENT_RUN_H
#define ROOST_BACKEND_SIEVE_EVENT_RUN_H

#include "backend_private.h"

enum event_slice {
	EVENTS_DONE, /* none is left, or this member does not serve the mailbox */
	EVENTS_MORE,
	EVENTS_LATER, /* something is unavailable: try again after a pause */
};

/* Handle the next few messages of MAILBOX's events, in their order. It blocks, and so is not for a loop's thread. One
 * thread at a time for each mailbox. */
enum event_slice event_run_slice(struct backend *b, mailbox_id_t mailbox);

#endif
