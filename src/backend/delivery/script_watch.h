/* script_watch.h - a master's thread that finds the scripts in use that cannot run, and the mailboxes whose IMAP
 * events, submissions or scheduling jobs wait. It reads all scripts when a term begins, or when the extensions or a
 * global script change. Otherwise it reads only the mailboxes that commits have changed. */
#ifndef ROOST_BACKEND_SIEVE_SCRIPT_WATCH_H
#define ROOST_BACKEND_SIEVE_SCRIPT_WATCH_H

#include "scripts.h"

/* These three are for the main thread, and the last two allow NULL. NULL with WHY: the thread cannot be started. */
struct script_watch *script_watch_new(struct backend *b, struct fault *why);
void script_watch_join(struct script_watch *w);
void script_watch_free(struct script_watch **w);

/* The rest: any thread. A commit has made CHANGES. */
void script_watch_changed(struct script_watch *w, size_t partition, const struct store_changes *changes);
/* Look for events of MAILBOX again. A member that is not the master does so when it becomes one. */
void script_watch_examine(struct script_watch *w, mailbox_id_t mailbox);
/* How many mailboxes and files of the operator fail one of the checks below. A replica counts none. */
uint64_t script_watch_count(struct script_watch *w);
/* Store at most MAX of those mailboxes in TO, and return their number. 0 stands for the server. */
size_t script_watch_list(struct script_watch *w, mailbox_id_t *to, size_t max);
/* Whether all scripts are being read, so that the count may still change. */
bool script_watch_is_scanning(struct script_watch *w);

/* Check the active script of INBOX with its includes. This compiles them, so it is not for a loop's thread. True also
 * if there is none. False with WHY, which names script, line and cause. */
bool script_watch_check(struct backend *b, struct store_view *v, mailbox_id_t inbox, struct fault *why);
/* The same for the scripts that the metadata of M names, for deliveries or for IMAP events. NULL: of the server. */
bool script_watch_check_entries(struct backend *b, struct store_view *v, const struct mailbox *m, struct fault *why);
/* The same for one of the operator's files, as it runs for a user who has no scripts. WHY begins with its key. */
bool script_watch_check_file(struct backend *b, struct store_view *v, enum delivery_script which, struct fault *why);

#endif
