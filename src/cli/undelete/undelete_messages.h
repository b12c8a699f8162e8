/* undelete_messages.h - lists and restores the expunged messages of one mailbox. Blocks. */
#ifndef ROOST_CLI_UNDELETE_MESSAGES_H
#define ROOST_CLI_UNDELETE_MESSAGES_H

#include "config.h"
#include "expunged_list.h"
#include "printer.h"
#include "undelete.h"

struct expunged_wish {
	const struct config *config;
	struct intent_undelete intent;
	const char *uids; /* the text of the intent's UIDs; NULL: all */
	bool only_lists;
	struct printer *out;
};

/* With a member's configuration, through the files of its partition. */
bool undelete_messages_locally(const struct expunged_wish *w, struct fault *why);
/* With an administrator's, through the master of the mailbox. It is an error if there are none. */
bool undelete_messages_remotely(const struct expunged_wish *w, struct fault *why);

/* Start the list of expunged messages, and print one of its rows. Scripts read the lines of a single mailbox's list, so
 * that list has headlines only in JSON. */
void undelete_start_message_list(struct printer *out);
void undelete_print_message(const struct expunged_message *m, struct printer *out);

#endif
