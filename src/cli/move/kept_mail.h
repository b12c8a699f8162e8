/* kept_mail.h - moves deleted mailboxes, which are kept for `expunge_delay`, between servers and partitions. Names are
 * internal, and locations are "server" or "server!partition". Each function blocks, and is safe to repeat. */
#ifndef ROOST_CLI_KEPT_MAIL_H
#define ROOST_CLI_KEPT_MAIL_H

#include "masters.h"
#include "move_jobs.h"

struct kept_row {
	struct bytes name, server, partition, account, owner;
	uint64_t uidvalidity, messages;
};

struct kept_rows {
	struct arena *arena;
	struct bytes server;
	struct kept_row *at;
	size_t count, cap;
};

/* Append the deleted mailboxes of SERVER whose names began with PREFIX to ROWS, which begin as { 0 } and belong to M.
 */
bool kept_mail_list(struct masters *m, struct bytes server, struct bytes prefix, struct kept_rows *rows,
                    struct fault *why);

/* Move the deleted mailbox NAME from SERVER to the location TO, unless it is there. If one of the two servers is of an
 * earlier release, the mailbox stays and *HAS_MOVED_R is false. */
bool kept_mail_move(struct masters *m, struct bytes name, struct bytes server, struct bytes to, bool *has_moved_r,
                    struct fault *why);
/* Call FN for each deleted mailbox of the tree ROOT on SERVER. STAMP is the account of an INBOX, and OWNER the account
 * that had the mailbox when it was itself deleted. Both may be empty. The texts belong to M. */
typedef void kept_owner_fn(void *arg, struct bytes name, struct bytes stamp, struct bytes owner);
bool kept_mail_owners(struct masters *m, struct bytes server, struct bytes root, kept_owner_fn *fn, void *arg,
                      struct fault *why);
/* Move the deleted mailboxes of the trees that have moved to where their parents are now. A failure is only a warning,
 * because `roost undelete` looks on every server. */
void kept_mail_follow(const struct config *config, const struct move_wishes *moved);
/* Move all deleted mailboxes off the location FROM: to their parents, or to SPARE if they have none. SPARE may be NULL.
 * Prints their number, or a warning if FROM cannot be asked for them. */
bool kept_mail_evacuate(const struct config *config, const char *from, const char *spare, struct printer *out,
                        struct fault *why);

#endif
