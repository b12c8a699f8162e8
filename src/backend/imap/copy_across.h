/* copy_across.h - COPY and MOVE to a mailbox on another partition.
 *
 * The messages are read and journaled again, in batches; MOVE then expunges them. Each batch is a step of the command
 * (struct operation_id) and keeps the UIDs of its originals, so the next master goes on behind the last one.
 *
 * If a later batch is refused, COPY takes the earlier ones back (RFC 3501 section 6.4.7), and MOVE expunges their
 * originals (RFC 6851 section 3.3).
 *
 * BUGS: if the session ends in between, and no frontend sends the command again, what was copied is in both mailboxes.
 */
#ifndef ROOST_BACKEND_IMAP_COPY_ACROSS_H
#define ROOST_BACKEND_IMAP_COPY_ACROSS_H

#include "imap_session.h"

/* All is done; A is as of INTENT_COPY. */
typedef enum cmd_step copy_done_fn(struct session *s, struct command *cmd, const struct intent_answer *a);
/* The COUNT messages at INDEX of the selected mailbox go to the command's target. */
enum cmd_step copy_across(struct session *s, struct command *cmd, const uint32_t *index, size_t count,
                          copy_done_fn *done);
/* Expunge originals from the selected mailbox; UIDS is copied. */
void copy_across_expunge(struct session *s, const struct uid_range *uids, size_t count, submission_fn *answered);

#endif
