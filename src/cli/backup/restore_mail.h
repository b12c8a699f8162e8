/* restore_mail.h - one user's mail, or a folder, from a backup into a murder that runs. */
#ifndef ROOST_VERBS_RESTORE_MAIL_H
#define ROOST_VERBS_RESTORE_MAIL_H

#include "verb_args.h"

/* Add what is missing of the mailboxes of --user, or of --mailbox (internal name) and all below it, as the backup
 * --from has them, on all its partitions or on that of --partition. An administrator does it by IMAP. What is there
 * stays as it is. Prints each mailbox. False with WHY: what was printed is there, and the command can be repeated. */
bool restore_mail(const struct verb_args *a, struct fault *why);

#endif
