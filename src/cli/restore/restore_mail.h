/* restore_mail.h - one user's mail, or a folder, from a backup into a murder that runs. */
#ifndef ROOST_VERBS_RESTORE_MAIL_H
#define ROOST_VERBS_RESTORE_MAIL_H

#include "config.h"
#include "printer.h"

/* The options of `roost restore`. Exactly one of USER and MAILBOX is set. */
struct restore_selection {
	const struct config *config;
	struct printer *out;
	const char *from, *user, *mailbox;
	const struct config *settings; /* from backup_settings_of(); its backup_url is used if FROM is NULL */
	const char *server;            /* whose backup at backup_url is used; NULL: the one that has the mail */
	const char *partition;         /* NULL: all */
	const char *as;                /* the user or mailbox to restore into; NULL: the same account */
	uint64_t until;                /* seconds since 1970; 0: the latest state */
	uint64_t lsn;                  /* 0: the latest state */
	bool is_forced;                /* accept a backup with missing files */
};

/* Add what is missing of the mailboxes of --user, or of --mailbox (internal name) and all below it, as the backup
 * --from has them, on all its partitions or on that of --partition. An administrator does it by IMAP. What is there
 * stays as it is. Prints each mailbox. False with WHY: what was printed is there, and the command can be repeated. */
bool restore_mail(const struct restore_selection *a, struct fault *why);

#endif
