/* mailbox_access.h - the rights that each action needs in a mailbox: RFC 4314 section 4 and the RFCs that add to it.
 * This is the only such table, for all protocols and for both backends and frontends. Pure. */
#ifndef ROOST_PROTOCOL_NAMES_MAILBOX_ACCESS_H
#define ROOST_PROTOCOL_NAMES_MAILBOX_ACCESS_H

#include "acl.h"

enum mailbox_action {
	MAY_LIST,
	MAY_KNOW, /* learn that it exists, when naming it */
	MAY_READ,
	MAY_LIST_AND_READ, /* read it without naming it, as one of many */
	MAY_READ_QUOTA,
	MAY_USE_METADATA,
	MAY_INSERT,  /* add messages */
	MAY_POST,    /* deliver to it by its address */
	MAY_FILE,    /* deliver to it from a script */
	MAY_EXPUNGE, /* remove the messages that have \Deleted */
	MAY_TAKE,    /* remove any message */
	MAY_CREATE_BELOW,
	MAY_DELETE,
	MAY_RENAME,
	MAY_GIVE, /* rename it so that it has another owner */
	MAY_ADMINISTER,
};

enum access_verdict {
	ACCESS_ALLOWED,
	ACCESS_DENIED,
	ACCESS_HIDDEN, /* denied, and the reply must be the same as for a missing mailbox (RFC 4314 section 6) */
};

/* A mailbox that does not exist is checked with no rights at all. */
enum access_verdict access_decide(enum mailbox_action action, acl_rights_t rights);
bool access_grants(enum mailbox_action action, acl_rights_t rights);
/* The explanation of VERDICT, which is not ACCESS_ALLOWED, for the user. It is static. */
const char *access_refusal(enum mailbox_action action, enum access_verdict verdict);

/* The system flags that a user with RIGHTS may set and clear (enum imap_flag); keywords need ACL_WRITE. */
uint32_t access_flags(acl_rights_t rights);
/* Whether RIGHTS allow any change of messages (RFC 4314 section 5.2, RFC 5257 section 4.3). */
bool access_changes(acl_rights_t rights);

/* The entry that names the script of a shared folder. */
#define METADATA_FOLDER_SCRIPT "/shared/vendor/cmu/cyrus-imapd/sieve"
/* The entry of a mailbox or of the server that names the script for IMAP events. Unlike its other entries, the server's
 * is kept on every backend. */
#define METADATA_EVENT_SCRIPT "/shared/imapsieve/script"
/* Whether RIGHTS allow a change of the metadata entry NAME, in addition to MAY_USE_METADATA. Shared entries need the
 * right w, which RFC 5464 leaves open. As in Cyrus, METADATA_FOLDER_SCRIPT also needs the right a. */
bool access_sets_entry(struct bytes name, acl_rights_t rights);

/* Append why a tree of mailboxes is not renamed or deleted: EXTERNAL is on SERVER, not with the rest (empty: the user
 * may not know of it). */
void access_write_elsewhere(struct buffer *to, struct bytes external, struct bytes server);

#endif
