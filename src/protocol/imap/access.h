/* access.h - the action (mailbox_access.h) that each IMAP command performs in each mailbox that it names or uses, and
 * the response where rights are missing. This is for frontends, which decide before a command reaches the mail layer.
 * Pure. */
#ifndef ROOST_IMAP_ACCESS_H
#define ROOST_IMAP_ACCESS_H

#include "imap_command.h"
#include "mailbox_access.h"
#include "names.h"

/* What the mailbox is to the command. */
enum access_part {
	ACCESS_NAMED,    /* the command is about it; RENAME: it has the old name */
	ACCESS_GIVEN,    /* RENAME: it, or one below it, gets another owner */
	ACCESS_PARENT,   /* CREATE, RENAME: the nearest one above the new name */
	ACCESS_TARGET,   /* messages go there */
	ACCESS_SELECTED, /* it is the selected one, and messages are taken from it */
	ACCESS_FOUND,    /* the command did not name it: by a pattern, or as one of many */
};

/* What a tagged NO says: a response code without its brackets, and a text. Both live for ever. */
struct access_answer {
	const char *code, *text;
};

/* Whether somebody with RIGHTS in a mailbox may do VERB with it. A mailbox that is not there is asked for with no
 * rights at all, and so are the answers alike for whoever may not know that it is there (RFC 4314 section 6).
 *
 * no_r  set if not; NULL: not wanted */
bool access_allows(enum imap_verb verb, enum access_part part, acl_rights_t rights, struct access_answer *no_r);

/* Whether VERB must treat the mailbox that it names as missing, for a user with RIGHTS in it. */
bool access_hides(enum imap_verb verb, acl_rights_t rights);

/* The answer to Cyrus's DUMP. pykolab learns from it whether N's user is an administrator. */
struct access_answer access_dump_refusal(const struct names *n);

#endif
