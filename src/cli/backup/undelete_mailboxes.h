/* undelete_mailboxes.h - deleted mailboxes are had back from any machine: an administrator asks the servers' masters,
 * by IMAP. */
#ifndef ROOST_VERBS_UNDELETE_MAILBOXES_H
#define ROOST_VERBS_UNDELETE_MAILBOXES_H

#include "config.h"
#include "printer.h"

struct undelete_wish {
	const char *name; /* internal: it and all below it; or that of one deleted mailbox */
	int64_t since;    /* only what was deleted then or later; seconds since 1970 */
	const char *as;   /* the name that NAME gets; NULL: its own */
};

/* Print what there is. False with WHY, also where there is nothing. */
bool undelete_mailboxes_list(const struct config *config, const struct undelete_wish *w, struct printer *out,
                             struct fault *why);
/* Have them back, of each the last that was deleted, and print each. A name that is taken gets an end that says so.
 * False with WHY: what was printed is back all the same. */
bool undelete_mailboxes(const struct config *config, const struct undelete_wish *w, struct fault *why);

#endif
