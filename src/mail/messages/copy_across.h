/* copy_across.h - COPY, MOVE and REPLACE to a mailbox on another partition.
 *
 * The messages are read and journaled again, in batches; MOVE and REPLACE then expunge the originals. If a batch is
 * refused or the client leaves before the last one, the copies are taken back (crossing.h, RFC 3501 section 6.4.7).
 *
 * BUGS: if the master fails in between, and no frontend sends the command again, what was copied is in both mailboxes.
 */
#ifndef ROOST_MAIL_MESSAGES_COPY_ACROSS_H
#define ROOST_MAIL_MESSAGES_COPY_ACROSS_H

#include "mail_messages.h"

/* As mail_copy(), whose checks of the source have been made. */
void copy_across(const struct mail_user *u, const struct mail_copy *copy, mail_done_fn *done);
/* SUB, which is taken over, places the new message and has the old one of SOURCE as its origin. NULL: the command is
 * repeated. */
void copy_across_replace(const struct mail_user *u, mailbox_id_t source, struct submission *sub, void *tag,
                         mail_done_fn *done);

#endif
