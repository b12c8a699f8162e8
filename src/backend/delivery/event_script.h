/* event_script.h - which script a mailbox has for IMAP events (RFC 6785 section 2.3.1), and which commands cause them.
 *
 * A user's mailbox runs its script with the owner's rights, so nobody but the owner and administrators may choose it.
 */
#ifndef ROOST_BACKEND_SIEVE_EVENT_SCRIPT_H
#define ROOST_BACKEND_SIEVE_EVENT_SCRIPT_H

#include "imap_session.h"

struct event_script {
	struct bytes name; /* lent by the view; empty: there is none */
	bool is_global;
	bool is_inherited; /* from the server */
};

/* Any thread. A missing script is not an error, but NAME is empty if the index cannot be read, too. */
struct event_script event_script_of(struct backend *b, struct store_view *v, const struct mailbox *m);

/* SUB is about to add messages or change flags for CMD. Have it journal an event if its mailbox has a script. */
void event_script_mark(struct session *s, const struct command *cmd, struct submission *sub);
/* False: CMD would change the script of the mailbox INTERNAL, which the user may not; the tagged answer is set. */
bool event_script_allows_entries(struct session *s, struct command *cmd, struct bytes internal);
/* Whether the user may rename these mailboxes. False: the tagged answer is set. */
bool event_script_allows_rename(struct session *s, struct command *cmd, const struct rename_pair *pairs, size_t count);
/* Append the capability, with a space before it, if this server runs such scripts. */
void event_script_capability(const struct session *s, struct buffer *to);

#endif
