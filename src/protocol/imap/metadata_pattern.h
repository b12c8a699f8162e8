/* metadata_pattern.h - a LIST pattern as the mailbox of GETMETADATA, SETMETADATA, GETANNOTATION or SETANNOTATION, as
 * Cyrus accepts it. Both roles decide here which mailboxes such a command is about. Pure. */
#ifndef ROOST_IMAP_METADATA_PATTERN_H
#define ROOST_IMAP_METADATA_PATTERN_H

#include "access.h"
#include "names.h"

/* The number of mailboxes that one command may change. */
#define METADATA_MAILBOXES_MAX 10000

bool metadata_has_wildcard(struct bytes text);
/* Whether C is SETMETADATA or SETANNOTATION. */
bool metadata_is_change(const struct imap_command *c);
/* Whether the mailbox of C is a pattern. Names may contain '*' and '%', too, and the name wins if the user can see such
 * a mailbox (IS_NAME). Only in a command that reads is a lone wildcard always a pattern. */
bool metadata_is_pattern(const struct imap_command *c, bool is_name);
/* Whether the pattern of C selects the mailbox INTERNAL, in which N's user has RIGHTS. Sets EXTERNAL, also if not. A
 * command that reads skips the mailboxes whose entries the user may not see. */
bool metadata_pattern_selects(const struct imap_command *c, const struct names *n, struct bytes internal,
                              acl_rights_t rights, struct buffer *external);
/* Whether RIGHTS in a mailbox allow all changes of C. */
bool metadata_may_change(const struct imap_command *c, acl_rights_t rights);
/* The last entry of C that is METADATA_EVENT_SCRIPT; NULL: there is none. */
const struct metadata_entry *metadata_event_script(const struct imap_command *c);

#endif
