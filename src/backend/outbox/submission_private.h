/* submission_private.h - the part of the outbox that sends what users have submitted (submission_store.h). */
#ifndef ROOST_BACKEND_OUTBOX_SUBMISSION_PRIVATE_H
#define ROOST_BACKEND_OUTBOX_SUBMISSION_PRIVATE_H

#include "outbox_private.h"
#include "submission_store.h"

/* The jobs whose time of release has passed. */
struct submission_backlog {
	uint64_t jobs;
	int64_t oldest; /* seconds since 1970; 0: there is none */
};

/* submission_queue.c. Joining follows outbox_stop(). */
struct submission_queue *submission_queue_new(struct outbox *o);
void submission_queue_join(struct submission_queue *q);
void submission_queue_free(struct submission_queue **q);
/* Of all mailboxes; empty at a replica. Any thread. */
struct submission_backlog submission_queue_backlog(struct submission_queue *q);

/* submission_work.c: try the job of MAILBOX that is due first, and remove old records. Returns when to call again, or 0
 * if nothing is left. */
int64_t submission_work(struct outbox *o, mailbox_id_t mailbox, struct submission_backlog *backlog_r);

/* submission_sender.c: whether USER, whose INBOX is ROOT, may send JOB with its MESSAGE now. DONE, LATER, or REFUSED if
 * it names a sender that is no longer theirs. It allocates in A, and may block. */
enum attempt submission_check_sender(struct backend *b, struct bytes root, struct bytes user, const json_t *job,
                                     struct bytes message, struct arena *a, struct fault *why);

/* submission_notice.c: append a delivery status notification (RFC 3464) about the unreported recipients of JOB. UNIQUE
 * is a token that MESSAGE does not contain. MESSAGE may be empty. */
void submission_notice_write(struct buffer *to, const json_t *job, bool is_recovered, const char *unique,
                             const char *server, struct bytes message, int64_t now);

#endif
