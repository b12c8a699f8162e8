/* outbox_inbox.h - finds the INBOX, or the shared folder, that a job came from. It is identified by its MAILBOXID,
 * because its name may belong to somebody else by now. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_INBOX_H
#define ROOST_BACKEND_SIEVE_OUTBOX_INBOX_H

#include "outbox_private.h"

/* The search, as the arguments of XFILE: the MAILBOXID, the former internal name, and the UIDVALIDITY. The last is 0
 * unless the MAILBOXID is only a guess. */
enum inbox_word { INBOX_WORD_ID, INBOX_WORD_NAME, INBOX_WORD_UIDVALIDITY, INBOX_WORDS };

/* Both return DONE with the current internal name in A, NO_MAILBOX, or LATER. They may read all names of a server, so
 * they are not for a loop's thread. This one searches only this server. */
enum attempt outbox_inbox_find_here(struct backend *b, const struct bytes *words, struct arena *a, struct bytes *name_r,
                                    struct fault *why);
/* This one searches the cluster for the INBOX of JOB, which was called NAME and was on PARTITION. */
enum attempt outbox_inbox_find(struct outbox *o, size_t partition, const struct outbox_job *job, struct bytes name,
                               struct arena *a, struct bytes *name_r, struct fault *why);

#endif
