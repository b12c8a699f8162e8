/* mailbox_type.h - the kind of data that a mailbox holds. Mail protocols see only mailboxes of the type mail. Pure.
 *
 * The type is stored as a prefix of the mailbox's ACL, so it is journaled, moved, backed up and published in the
 * directory together with the rights. A mailbox for mail has no prefix. To a program that does not know types, the
 * prefix is an entry without rights, which SETACL cannot create, and an entry that denies everything to anyone. */
#ifndef ROOST_BASE_MAILBOX_TYPE_H
#define ROOST_BASE_MAILBOX_TYPE_H

#include "buffer.h"

enum mailbox_type {
	MAILBOX_MAIL,
	MAILBOX_CALENDAR,
	MAILBOX_ADDRESSBOOK,
	MAILBOX_COLLECTION, /* WebDAV files and notifications, attachments of events, JMAP uploads */
	MAILBOX_JMAP_NOTIFICATIONS,
	MAILBOX_JMAP_PUSH,
	MAILBOX_JMAP_SUBMISSIONS,
	MAILBOX_NEWS,
	MAILBOX_SIEVE, /* only at Cyrus: Roost stores scripts with the INBOX */
	MAILBOX_TYPES,
};

/* "mail", "calendar", "addressbook", ... */
const char *mailbox_type_name(enum mailbox_type type);

/* The type of the mailbox whose stored ACL is ACL. */
enum mailbox_type mailbox_type_of(struct bytes acl);
bool mailbox_is_mail(struct bytes acl);
/* The part of a stored ACL after the prefix: the ACL as Cyrus has it. */
struct bytes acl_entries(struct bytes acl);
/* Append the stored ACL of a mailbox of TYPE that has the entries of ACL. */
void acl_write_typed(struct buffer *to, enum mailbox_type type, struct bytes acl);

/* Read Cyrus's MBOXTYPE, which may be empty or include letters for states. False: it has an unknown letter. */
bool mailbox_type_from_cyrus(struct bytes letters, enum mailbox_type *type_r);
/* Its one letter. */
struct bytes mailbox_type_for_cyrus(enum mailbox_type type);

#endif
