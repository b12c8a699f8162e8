/* undelete_user.h - the part of an undelete that concerns a revived user, and not single mailboxes. It never fails, but
 * prints a note about everything that does not come back. Blocks. */
#ifndef ROOST_CLI_UNDELETE_USER_H
#define ROOST_CLI_UNDELETE_USER_H

#include "printer.h"
#include "undelete_owner.h"

/* Set the first two fields, and zero the rest. */
struct user_undelete {
	struct undelete_owner *owner;
	struct printer *out;

	const char *user; /* under the name that they have now */
	bool has_remains; /* the servers still keep the user's data in other people's folders */
	size_t left_deleted;
	size_t note_count;
};

/* Before the mailboxes are restored. With ONLY_LIVE, those that the user had deleted earlier are no longer wanted. */
void undelete_user_begin(struct user_undelete *u, bool only_live);
/* Afterwards. */
void undelete_user_end(struct user_undelete *u);

#endif
