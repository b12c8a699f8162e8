/* script_watch.h - finds the scripts in use that cannot run, as a visitor of the walk over the mailboxes. It has the
 * walk repeated when the extensions or a global script change. Any thread. */
#ifndef ROOST_BACKEND_SIEVE_SCRIPT_WATCH_H
#define ROOST_BACKEND_SIEVE_SCRIPT_WATCH_H

#include "scripts.h"

/* How many mailboxes and files of the operator fail one of the checks below. A replica counts none. */
uint64_t script_watch_count(void);
/* Store at most MAX of those mailboxes in TO, and return their number. 0 stands for the server. */
size_t script_watch_list(mailbox_id_t *to, size_t max);

/* Check the active script of INBOX with its includes. This compiles them, so it is not for a loop's thread. True also
 * if there is none. False with WHY, which names script, line and cause. */
bool script_watch_check(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct fault *why);
/* The same for the scripts that the metadata of M names, for deliveries or for IMAP events. NULL: of the server. */
bool script_watch_check_entries(struct backend *b, struct store_view *v, const struct mailbox *m, struct fault *why);
/* The same for one of the operator's files, as it runs for a user who has no scripts. WHY begins with its key. */
bool script_watch_check_file(struct backend *b, struct store_view *v, enum delivery_script which, struct fault *why);

#endif
