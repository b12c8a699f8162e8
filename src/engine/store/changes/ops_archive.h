/* ops_archive.h - for the messages of a move that stay in the archive. */
#ifndef ROOST_STORE_CHANGES_OPS_ARCHIVE_H
#define ROOST_STORE_CHANGES_OPS_ARCHIVE_H

#include "turn_private.h"

/* Find or add a record of O, to which the source has the claim LENDER. HOLDER is this partition's. */
enum store_result turn_borrow_object(struct store_turn *turn, const struct archive_object *o,
                                     struct archive_claim lender, uint64_t holder, lsn_t *number_r);

#endif
