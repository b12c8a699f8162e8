/* imap_event.h - IMAP events (RFC 6785) that wait for their mailbox's script.
 *
 * The entry of a command carries its event, so the journal has both or neither. Applying the entry stores the event as
 * an attribute of the mailbox (sieve_records.h), which is therefore renamed, moved and backed up with its events. */
#ifndef ROOST_STORE_VIEW_IMAP_EVENT_H
#define ROOST_STORE_VIEW_IMAP_EVENT_H

#include "cursor.h"
#include "sieve_records.h"
#include "store_view.h"

struct imap_event {
	modseq_t modseq; /* of the change; events are handled in this order */
	enum event_cause cause;
	lsn_t lsn; /* with TIME it identifies the event, also after a move */
	uint64_t time;
	struct bytes user; /* who gave the command */

	/* The current message. The flags are those right after the command. */
	uint32_t uid;
	struct event_flags flags, changed;

	uint32_t last_uid; /* of the current run of messages with the same flags */
	struct cursor rest;
};

/* Read the first event of MAILBOX whose modseq is at least FROM. Its bytes are copied to A. A malformed event has no
 * messages. NO_MAILBOX: there is none. */
enum store_result store_view_event(struct store_view *v, mailbox_id_t mailbox, modseq_t from, struct arena *a,
                                   struct imap_event *e_r);
/* Whether any event of MAILBOX waits. */
bool store_view_has_events(struct store_view *v, mailbox_id_t mailbox);
/* Advance to the next message with a UID above AFTER. False: there is none. */
bool imap_event_next(struct imap_event *e, uint32_t after);
/* The name of the attribute, in A. */
struct bytes imap_event_name(modseq_t modseq, struct arena *a);
/* The message UID, even if it has left the mailbox since. NO_MAILBOX: it is gone. */
enum store_result store_view_event_message(struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                                           struct message *m_r, struct fault *why);

#endif
