/* hidden_names.h - the mailboxes in which JMAP keeps data of an account. They are directly below the top of its tree,
 * and have Cyrus's names and types, so mail protocols do not see them. Pure. */
#ifndef ROOST_PROTOCOL_NAMES_HIDDEN_NAMES_H
#define ROOST_PROTOCOL_NAMES_HIDDEN_NAMES_H

#include "mailbox_type.h"
#include "names.h"

#define HIDDEN_UPLOADS MAILBOX_COLLECTION
#define HIDDEN_SUBMISSIONS MAILBOX_JMAP_SUBMISSIONS

/* The end of the name of the hidden mailbox of TYPE, which is one of the above. */
static inline struct bytes hidden_suffix(enum mailbox_type type)
{
	return type == HIDDEN_UPLOADS ? BYTES_LIT(".#jmap") : BYTES_LIT(".#jmapsubmission");
}

/* Whether the mailbox NAME with the stored ACL is such a mailbox. It may have been deleted. */
static inline bool hidden_is_mailbox(struct bytes name, struct bytes acl)
{
	const enum mailbox_type type = mailbox_type_of(acl);

	if (type != HIDDEN_UPLOADS && type != HIDDEN_SUBMISSIONS)
		return false;
	(void)names_is_deleted(name, &name, NULL);
	return bytes_ends(name, hidden_suffix(type));
}

#endif
