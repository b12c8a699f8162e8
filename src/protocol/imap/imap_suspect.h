/* imap_suspect.h - recognizes an IMAP command that a client repeats (suspect.h), without the parser, which may be what
 * crashes. Pure. The results borrow from the arguments. */
#ifndef ROOST_PROTOCOL_IMAP_IMAP_SUSPECT_H
#define ROOST_PROTOCOL_IMAP_IMAP_SUSPECT_H

#include "suspect.h"

/* TEXT is the complete command, and MAILBOX identifies the selected one. Without a USER there is no key, because it
 * would be the hash of a password. */
struct suspect imap_suspect(const char *user, uint64_t mailbox, struct bytes text);
/* The tag for the refusal of TEXT. */
struct bytes imap_suspect_tag(struct bytes text);

#endif
