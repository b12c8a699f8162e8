/* released_texts.h - recognizes the sentences of Roost 0.5.0 and earlier, which send no name beside them. Pure.
 *
 * No other file may compare a text with one of Roost's own sentences. Use fault.code within a process, and a response
 * code or a cause (cause.h) between processes. */
#ifndef ROOST_BASE_RELEASED_TEXTS_H
#define ROOST_BASE_RELEASED_TEXTS_H

#include "cause.h"

/* The cause of a released backend's temporary error. TEXT is the part of the reply after its codes. */
enum cause released_cause_of(struct bytes text);

/* The words to append to the temporary error TEXT, so that a frontend of 0.5.0 does not count CAUSE against the master.
 * The result is static, and empty if none are needed. */
const char *released_frontend_hint(enum cause cause, struct bytes text);

/* Released programs compare these, so today's daemons still send them unchanged. */
enum released_text {
	RELEASED_ANY, /* for tables; it matches every text */
	/* A refused connection. */
	RELEASED_NOT_PRIVILEGED,
	/* MUPDATE. */
	RELEASED_DIRECTORY_NOT_MASTER,
	RELEASED_DIRECTORY_CANNOT_WRITE,
	RELEASED_NAME_EXISTS,
	RELEASED_NAME_ELSEWHERE,
	RELEASED_ACCOUNTS_NOT_YET,
	/* IMAP. */
	RELEASED_UNKNOWN_COMMAND,
	RELEASED_FRONTENDS_ONLY,
	RELEASED_PARENT_NOT_MAIL,
	RELEASED_NO_GROUP,
	RELEASED_NO_MAILBOX,
	RELEASED_NO_QUOTA_ROOT,
	RELEASED_NO_DOMAIN,
	RELEASED_MAILBOX_EXISTS,
	RELEASED_SCRIPT_EXISTS,
	RELEASED_ENTRY_READ_ONLY,
	RELEASED_INBOX_STAYS,
	RELEASED_OVER_QUOTA,
	RELEASED_DOES_NOT_EXIST,
	/* The greeting of a member of etcd that waits for its data. */
	RELEASED_EMPTY_MEMBER,
	/* A crash in the status. */
	RELEASED_SIGNAL_FROM_OUTSIDE,
	RELEASED_TEXT_COUNT,
};

bool released_text_is(struct bytes text, enum released_text which);

#endif
