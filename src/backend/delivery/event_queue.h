/* event_queue.h - the mailboxes whose IMAP events wait, and the threads that run their scripts. The threads start with
 * the first event. Owners take turns, and each has at most one thread. */
#ifndef ROOST_BACKEND_SIEVE_EVENT_QUEUE_H
#define ROOST_BACKEND_SIEVE_EVENT_QUEUE_H

#include "backend_private.h"

struct event_queue *event_queue_new(struct backend *b);
/* Like outbox_join(), and after the last event_queue_add(). These two allow NULL. */
void event_queue_join(struct event_queue *q);
void event_queue_free(struct event_queue **q);

/* MAILBOX, whose internal name is NAME, has events. For one thread only. */
void event_queue_add(struct event_queue *q, mailbox_id_t mailbox, struct bytes name);
/* How many mailboxes wait or are being worked on. Any thread. */
uint64_t event_queue_length(struct event_queue *q);

#endif
