/* undelete_mailboxes.h - restores deleted mailboxes from any host, as an administrator of the servers' masters. */
#ifndef ROOST_VERBS_UNDELETE_MAILBOXES_H
#define ROOST_VERBS_UNDELETE_MAILBOXES_H

#include "config.h"
#include "deleted_list.h"
#include "printer.h"

struct undelete_wish {
	const char *name; /* internal: it and all below it; or that of one deleted mailbox */
	int64_t since;    /* only what was deleted then or later; seconds since 1970 */
	const char *as;   /* the name that NAME gets; NULL: its own */
	bool only_lists;
};

/* List the matching mailboxes; or restore the last one of each name, and print it. A name that is taken gets a suffix.
 * *COUNT_R is the number of matches; with none, nothing is printed. False with WHY: those that were printed are
 * restored all the same. */
bool undelete_mailboxes(const struct config *config, const struct undelete_wish *w, struct printer *out,
                        size_t *count_r, struct fault *why);
/* Print the wanted mailboxes of L. */
void undelete_print_mailboxes(const struct deleted_list *l, struct printer *out);

#endif
