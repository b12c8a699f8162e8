/* undelete_owner.h - decides which of the deleted mailboxes under one user's name may be restored, because several
 * accounts may have had that name. Blocks. */
#ifndef ROOST_CLI_UNDELETE_OWNER_H
#define ROOST_CLI_UNDELETE_OWNER_H

#include "deleted_list.h"

struct undelete_owner {
	struct deleted_list *list; /* all of the user's tree; one or more are wanted */
	struct bytes inbox;        /* the top of that tree */
	struct bytes as;           /* the destination that the operator has named, or empty */

	/* The results. */
	bool is_former_owner;  /* the wanted mailboxes are not of the account that has the name now */
	bool is_revived;       /* the account was deleted until now */
	struct bytes location; /* for an INBOX that has no mailbox above it; empty: where it is kept */
};

/* Set the owner of each mailbox: an account's id, or another text that is the same for one person's mailboxes. Leave
 * only the mailboxes of one owner wanted, and revive that owner's account if its INBOX is among them. False with WHY:
 * none may be restored. In a cluster that keeps no accounts this does nothing. */
bool undelete_owner_choose(struct undelete_owner *o, struct fault *why);
/* Leave only those mailboxes wanted that belong to the account that has the name now. It changes no account, and fails
 * in a cluster that keeps none. */
bool undelete_owner_keep_current(struct undelete_owner *o, struct fault *why);

#endif
