/* submission_private.h - the part of the outbox that sends what users have submitted (submission_store.h). */
#ifndef ROOST_BACKEND_OUTBOX_SUBMISSION_PRIVATE_H
#define ROOST_BACKEND_OUTBOX_SUBMISSION_PRIVATE_H

#include "outbox_private.h"
#include "submission_store.h"

/* submission_work.c: a source is a mailbox. A turn tries the job that is due first, and removes old records. */
extern const struct job_kind submission_kind;

/* submission_sender.c: whether USER, whose INBOX is ROOT, may send MESSAGE with the envelope's SENDER now. FORMER was
 * their main address when they submitted it, or is empty. DONE, LATER, or REFUSED if it names a sender that is no
 * longer theirs. It allocates in A, and may block. */
enum attempt submission_check_sender(struct backend *b, struct bytes root, struct bytes user, struct bytes sender,
                                     struct bytes former, struct bytes message, struct arena *a, struct fault *why);

/* submission_notice.c: append a delivery status notification (RFC 3464) about the unreported recipients of JOB. UNIQUE
 * is a token that MESSAGE does not contain. MESSAGE may be empty. */
void submission_notice_write(struct buffer *to, const json_t *job, bool is_recovered, const char *unique,
                             const char *server, struct bytes message, int64_t now);

#endif
