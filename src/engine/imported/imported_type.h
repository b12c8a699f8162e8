/* imported_type.h - the type (mailbox_type.h) and the annotation names of a mailbox that came from Cyrus.
 *
 * An earlier version stored every mailbox as mail, and annotation names in lower case. The attribute IMPORT_HEAD, which
 * is Cyrus's own description of the mailbox, still has the type and the original names. Any thread. */
#ifndef ROOST_STORE_IMPORTED_TYPE_H
#define ROOST_STORE_IMPORTED_TYPE_H

#include "intent.h"
#include "mailbox_type.h"
#include "store_view.h"

#define IMPORT_HEAD "head"

/* Append the attribute name for Cyrus's annotation ENTRY of USER (empty: shared) on a mailbox of TYPE. IMAP's names are
 * stored in lower case; those of DAV properties are case-sensitive. */
void imported_entry_name(enum mailbox_type type, struct bytes user, struct bytes entry, struct buffer *to);

/* The type of a mailbox whose dump has none: that of its NAME, unless FIRST, the start of its first message, is
 * ordinary mail. FIRST is empty if there is no message. */
enum mailbox_type imported_type_guess(struct bytes name, struct bytes first);

/* What must change in a mailbox that an earlier version has received. */
struct type_repair {
	struct bytes acl; /* the correct one, with the type; it may be the present one */
	struct attribute_changes attributes;
	/* It is not for mail at Cyrus, but a user has added messages here; or it only inherited its type. It remains or
	 * becomes a mail folder so that nothing disappears, and loses the entry for anyone that Cyrus gave it. */
	bool has_own_mail;
};
/* The result is allocated in A. Once it is applied, another call finds nothing to change. */
struct type_repair imported_type_repair(struct store_view *v, const struct mailbox *m, struct arena *a);

#endif
