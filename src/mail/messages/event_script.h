/* event_script.h - which script a mailbox has for IMAP events (RFC 6785 section 2.3.1).
 *
 * A user's mailbox runs its script with the owner's rights, so nobody but the owner and administrators may choose it.
 */
#ifndef ROOST_MAIL_MESSAGES_EVENT_SCRIPT_H
#define ROOST_MAIL_MESSAGES_EVENT_SCRIPT_H

#include "mail_access.h"

struct event_script {
	struct bytes name; /* lent by the view; empty: there is none */
	bool is_global;
	bool is_inherited; /* from the server */
};

/* Any thread. A missing script is not an error, but NAME is empty if the index cannot be read, too. */
struct event_script event_script_of(const struct mail_server *s, struct store_view *v, const struct mailbox *m);

#endif
