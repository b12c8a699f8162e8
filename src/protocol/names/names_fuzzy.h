/* names_fuzzy.h - the folder that the detail of an address comes closest to (`lmtp_fuzzy_mailbox_match`). Pure. */
#ifndef ROOST_IMAP_NAMES_FUZZY_H
#define ROOST_IMAP_NAMES_FUZZY_H

#include "names.h"

/* INTERNAL is, from START on, a mailbox name whose levels from the offset FIRST on come from an address. Unless SOURCE
 * has that mailbox, replace those levels by the mailbox that matches most of them, from the top. As in Cyrus, ASCII
 * letters match in either case, and space, '-' and '_' match each other. INTERNAL is unchanged if not even the first
 * level matches. */
void names_match_fuzzily(const struct names_source *source, struct buffer *internal, size_t start, size_t first);

#endif
