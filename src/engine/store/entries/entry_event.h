/* entry_event.h - the IMAP event (imap_event.h) that an entry carries, and the attribute in which it then waits. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_EVENT_H
#define ROOST_STORE_ENTRIES_ENTRY_EVENT_H

#include "entry.h"
#include "kv.h"
#include "sieve_records.h"

/* The bytes of an event's name, with its NUL. */
#define EVENT_NAME_SIZE (sizeof(SCRIPT_EVENT) + 16)
struct bytes imap_event_format_name(char to[EVENT_NAME_SIZE], modseq_t modseq);
/* The first event of MAILBOX from modseq FROM on. False: there is none. */
bool imap_event_seek(struct kv_txn *t, mailbox_id_t mailbox, modseq_t from, modseq_t *modseq_r, struct bytes *value_r);

/* A message that leaves a mailbox with waiting events is kept like an expunged one, with this as its time. It cannot be
 * restored, and is reclaimed once no event of the mailbox waits. */
#define KEPT_FOR_EVENTS 1
bool imap_events_wait(struct kv_txn *t, mailbox_id_t mailbox);

/* Whether OF is an event, or the progress in one. */
bool imap_event_is_attribute(const struct attribute *of);
/* Whether OF is any other record of Sieve: a script, its id, or the name of the active one. */
bool attribute_is_script(const struct attribute *of);
/* The mailbox and modseq of the event that E may carry. False: it cannot carry one. */
bool imap_event_place(const struct entry *e, mailbox_id_t *mailbox_r, modseq_t *modseq_r);
/* Append the event that E causes, before E is applied to T. Nothing is appended if no message changes, or if too many
 * events of the mailbox wait. */
void imap_event_write(struct kv_txn *t, const struct entry *e, enum event_cause cause, struct bytes user,
                      struct buffer *to);
/* Store the event of E. False: the index has failed. */
bool imap_event_apply(struct kv_txn *t, const struct entry *e, struct store_changes *changes);

#endif
