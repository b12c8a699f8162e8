/* mail_metadata.h - metadata (RFC 5464) of mailboxes and of the server, whose name is empty and whose id is 0.
 *
 * An entry is an attribute under its complete name, "/shared/comment" or "/private/comment". A private one belongs to
 * the user. METADATA_SPECIAL_USE belongs to the mailbox's owner, and an administrator sets it for them. */
#ifndef ROOST_MAIL_MAILBOXES_MAIL_METADATA_H
#define ROOST_MAIL_MAILBOXES_MAIL_METADATA_H

#include "mail_access.h"
#include "special_use.h"

#define METADATA_SPECIAL_USE "/private/specialuse"
#define METADATA_ADMIN "/shared/admin"
/* Of an INBOX, for administrators: when its user last logged in. It is not listed, and cannot be set. */
#define METADATA_LAST_LOGIN "/shared/vendor/roost/lastlogin"
/* The attribute of the server under which that is stored for each user. */
#define LAST_LOGIN_ATTRIBUTE ATTRIBUTE_SECRET "lastlogin"

struct server_entries;

struct mail_entry {
	struct bytes name;
	struct bytes value; /* p is NULL: the entry is removed */
};

/* ---- reading, after a check of MAY_USE_METADATA; any thread ---- */

bool mail_metadata_is_private(struct bytes entry);
/* The user under whose name U finds ENTRY of the mailbox NAME; empty for a shared entry. Borrowed from U, or in A. */
struct bytes mail_metadata_user(const struct mail_user *u, struct bytes name, struct bytes entry, struct arena *a);
/* The stored or computed value of the entry OF; p is NULL: there is none. It is lent by V, or is in SCRATCH.
 * SITE is NULL for a mailbox, and the result of server_entries_open() for the server. */
struct bytes mail_metadata_value(const struct mail_user *u, struct store_view *v, mailbox_id_t mailbox,
                                 struct server_entries *site, const struct attribute *of, struct buffer *scratch);
/* Until they are in the registry, the server's entries are stored by one server of the cluster (`metadata_server`),
 * except METADATA_EVENT_SCRIPT. Whether this server has these. Errors: CANNOT, UNAVAILABLE. */
bool mail_metadata_is_stored_here(const struct mail_user *u, const struct mail_entry *entries, size_t count,
                                  struct mail_error *e);
/* Add the special uses that the user of NAMES has given to their own mailboxes. */
void mail_special_uses(const struct names *names, struct store_view *v, struct special_uses *uses);

/* ---- changing ---- */

/* Whether the user, who has RIGHTS in the mailbox NAME, may change these entries of it. */
bool mail_metadata_may_set(const struct mail_user *u, struct bytes name, acl_rights_t rights,
                           const struct mail_entry *entries, size_t count, struct mail_error *e);
/* Change all entries, or none. Errors: those of mail_find(), CANNOT, BAD_SPECIAL_USE, LIMIT. */
void mail_metadata_set(const struct mail_user *u, struct bytes name, const struct mail_entry *entries, size_t count,
                       mail_done_fn *done);
/* ENTRY as the store takes it, in A. Error: BAD_SPECIAL_USE. */
bool mail_metadata_change(const struct mail_user *u, struct bytes name, const struct mail_entry *entry, struct arena *a,
                          struct attribute_change *change_r, struct mail_error *e);

#endif
