/* copy_across.h - COPY, MOVE and REPLACE to a mailbox on another partition.
 *
 * The messages are read and journaled again, in batches; MOVE and REPLACE then expunge the originals. If a batch is
 * refused or the client leaves before the last one, the copies are taken back (crossing.h, RFC 3501 section 6.4.7).
 *
 * BUGS: if the master fails in between, and no frontend sends the command again, what was copied is in both mailboxes.
 */
#ifndef ROOST_BACKEND_IMAP_COPY_ACROSS_H
#define ROOST_BACKEND_IMAP_COPY_ACROSS_H

#include "imap_session.h"

/* All is done; A is as of INTENT_COPY. */
typedef enum cmd_step copy_done_fn(struct session *s, struct command *cmd, const struct intent_answer *a);
/* The COUNT messages at INDEX of the selected mailbox go to the command's target. */
enum cmd_step copy_across(struct session *s, struct command *cmd, const uint32_t *index, size_t count,
                          copy_done_fn *done);
/* SUB, which is taken over, places the new message and has the old one as its origin. NULL: the command is repeated. */
enum cmd_step copy_across_replace(struct session *s, struct command *cmd, struct submission *sub, copy_done_fn *done);

#endif
