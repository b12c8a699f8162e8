/* dir_accounts.h - keeps the accounts in the registry consistent with the directory's mailboxes and jobs
 * (docs/internals/directory.md). On the loop. At a following mupdate server these functions do nothing. */
#ifndef ROOST_DIRECTORY_DIR_ACCOUNTS_H
#define ROOST_DIRECTORY_DIR_ACCOUNTS_H

#include "dir_session.h"

void dir_accounts_start(struct directory *d);
/* After the registry's thread and the loop have ended. */
void dir_accounts_free(struct directory *d);
/* Before that, while the store is still open: spare the next start its scan of all accounts. */
void dir_accounts_leave_note(struct directory *d);

/* C has been decided, here or at another mupdate server. */
void dir_accounts_noted(struct directory *d, struct dir_change *c);
/* A daemon has connected or left, or a server's record has changed. */
void dir_accounts_daemons_changed(struct directory *d);
/* The records may be old, so the servers' earlier reports prove nothing. */
void dir_accounts_forget_reports(struct directory *d);

enum admission {
	ADMISSION_GRANTED,
	ADMISSION_HELD,    /* leave the line in the input; the session is resumed later */
	ADMISSION_REFUSED, /* answer NO with *REFUSAL_R, which is in the session's arena */
};
/* Whether the accounts allow the command LINE now. */
enum admission dir_accounts_admit(struct dir_session *s, const struct mupdate_line *line, const char **refusal_r);

/* Submit C, a CHANGE_JOB or CHANGE_JOB_DONE of S, after recording it in the registry. Takes C. */
void dir_accounts_submit_job(struct dir_session *s, struct dir_change *c);
/* Whether the user of JOB has an account. For a purge, it may be a deleted one. */
bool dir_accounts_has_owner(struct directory *d, const struct job *job);
/* Whether the directory may have lost a commit of ATTEMPT of the move ID of MAILBOX, and its target has yet to report.
 */
bool dir_accounts_awaits_target(struct directory *d, struct bytes mailbox, struct bytes id, uint64_t attempt);
/* The same for any move of MAILBOX that is no longer open. */
bool dir_accounts_awaits_lost_move(struct directory *d, struct bytes mailbox);
/* Whether INBOX is that of an active account whose home is SERVER. */
bool dir_accounts_is_home(struct directory *d, struct bytes inbox, struct bytes server);
/* The home of the active account that INBOX belongs to, unless that is SERVER or an open job may have changed it.
 * Otherwise NULL. */
const struct server *dir_accounts_other_home(struct directory *d, struct bytes inbox, struct bytes server);
/* The CHANGE_RECORD C is about to go to the writer. */
void dir_accounts_submitting(struct directory *d, const struct dir_change *c);
/* A job was refused, so the server will rename the INBOX FROM to TO itself, or delete it if TO is empty. */
void dir_accounts_expect(struct directory *d, struct bytes from, struct bytes to);

/* The commands for the rename of a shared folder (open_rename.h). */
void dir_rename_begin(struct dir_session *s, const struct mupdate_line *line);
void dir_rename_done(struct dir_session *s, const struct mupdate_line *line);
void dir_rename_cancel(struct dir_session *s, const struct mupdate_line *line);

/* Append the daemons that accounts wait for, or that ignore them, to the status. */
void dir_accounts_daemons_json(struct directory *d, struct buffer *to);
/* Append the missing accounts to the status. Any thread. */
void dir_accounts_missing_json(struct buffer *to);
/* The home of the active account that INBOX belongs to, if the directory is waiting for its mailboxes. Otherwise NULL.
 */
const struct server *dir_accounts_awaited_home(struct directory *d, struct bytes inbox);

#endif
