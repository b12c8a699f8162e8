/* view_keywords.h - the keywords of a mailbox in a view. */
#ifndef ROOST_STORE_VIEW_VIEW_KEYWORDS_H
#define ROOST_STORE_VIEW_VIEW_KEYWORDS_H

#include "keywords.h"
#include "store_view.h"

/* M was read from V. Both are borrowed. */
struct keyword_table store_view_keywords(struct store_view *v, const struct mailbox *m);

/* Whether the writer would accept a new keyword in M, with LIMIT as imap_max_keywords. Always true before
 * STORE_LEVEL_KEYWORD_SETS. If M has LIMIT names, this reads up to KEYWORD_CENSUS_STEP records. */
bool store_view_accepts_keyword(struct store_view *v, const struct mailbox *m, unsigned limit);

#endif
