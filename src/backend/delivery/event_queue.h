/* event_queue.h - passes the mailboxes whose IMAP events wait to the job queue, which runs their scripts. */
#ifndef ROOST_BACKEND_SIEVE_EVENT_QUEUE_H
#define ROOST_BACKEND_SIEVE_EVENT_QUEUE_H

#include "job_queue.h"

/* MAILBOX, whose internal name is NAME, has events. Any thread. */
void event_queue_add(struct job_queue *q, mailbox_id_t mailbox, struct bytes name);

#endif
