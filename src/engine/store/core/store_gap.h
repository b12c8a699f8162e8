/* store_gap.h - a file of the journal that is missing, or cannot be read, is made again from another member's entries:
 * those whose bodies are alive, as compaction would have left them (sparse.h). What could not be read stays beside it,
 * as NAME.damaged-TIME.
 *
 * The entries are fetched one by one: store_gap_begin(), store_gap_step() until *WANTED_R is 0, store_gap_end(). */
#ifndef ROOST_STORE_JOURNAL_STORE_GAP_H
#define ROOST_STORE_JOURNAL_STORE_GAP_H

#include "store_state.h"
#include "store_types.h"

struct store_gap;

/* Whether entries that were acknowledged may be missing here. Writer's thread. */
bool store_has_gap(const struct store *s);
/* Begin with the first file. NULL: there is none, or WHY (set then). Writer's thread. */
struct store_gap *store_gap_begin(struct store *s, struct fault *why);
/* Take RAW, which is said to be the entry asked for last (nothing at first). *WANTED_R: the next; 0: the file is
 * complete, and in its place. OK; BAD: RAW is not that entry; FAILED. WHY is set unless OK. Any thread, one at a time;
 * the store is not closed meanwhile. */
enum store_result store_gap_step(struct store_gap *g, struct bytes raw, lsn_t *wanted_r, struct fault *why);
/* Whether the file is still missed as it was at the beginning: the journal may have been cut, or replaced. Before each
 * step. Writer's thread. */
bool store_gap_is_missed(const struct store_gap *g);
/* Have the store use what was made; if it is not complete it is dropped. Frees G. Writer's thread. */
void store_gap_end(struct store_gap **g);

#endif
