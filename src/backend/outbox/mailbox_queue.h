/* mailbox_queue.h - the mailboxes that have jobs of one kind, and the threads that work on them. Mailboxes take turns,
 * and each has at most one worker. The queue is in memory: script_watch.h fills it when a term begins or a user
 * arrives. */
#ifndef ROOST_BACKEND_OUTBOX_MAILBOX_QUEUE_H
#define ROOST_BACKEND_OUTBOX_MAILBOX_QUEUE_H

#include "store_types.h"

struct outbox;

/* The jobs that should have been done by now. */
struct outbox_backlog {
	uint64_t jobs;
	int64_t oldest; /* seconds since 1970; 0: there is none */
};

/* Work on MAILBOX for one turn. *BACKLOG_R is zeroed. Returns when to call again, or 0 if nothing is left. */
typedef int64_t mailbox_work_fn(struct outbox *o, mailbox_id_t mailbox, struct outbox_backlog *backlog_r);

/* The threads, which have the static NAME, start with the first mailbox. Joining follows outbox_stop(). */
struct mailbox_queue *mailbox_queue_new(struct outbox *o, const char *name, mailbox_work_fn *work);
void mailbox_queue_join(struct mailbox_queue *q);
void mailbox_queue_free(struct mailbox_queue **q);

/* The rest: any thread. MAILBOX, whose id is tagged, gets a turn as soon as possible. */
void mailbox_queue_add(struct mailbox_queue *q, mailbox_id_t mailbox);
/* Add the backlog of all mailboxes to SUM. A replica has none. */
void mailbox_queue_add_backlog(struct mailbox_queue *q, struct outbox_backlog *sum);
/* When to retry a job that has waited since CREATED. The pause is a quarter of its age. */
int64_t mailbox_queue_retry_time(int64_t created);

#endif
