/* index_convert.h - converting the rows that were written before STORE_LEVEL_MESSAGE_BLOCKS to blocks.
 *
 * This changes no record, so each member does it when it likes. The progress is stored in the index. */
#ifndef ROOST_STORE_INDEX_INDEX_CONVERT_H
#define ROOST_STORE_INDEX_INDEX_CONVERT_H

#include "index.h"

struct index_probe;

/* Call this when the index reaches that level. */
enum kv_result index_begin_conversion(struct kv_txn *t);
/* Whether a conversion has begun, and index_convert_rows() has not been through all tables yet. */
bool index_has_rows_to_convert(struct kv_txn *t);
/* Whether the next PAGES pages of the conversion are in memory (index_probe.h). */
bool index_probe_conversion(const struct index_probe *p, size_t pages);
/* Continue the conversion for about RECORDS records. A row that needs no conversion counts as several. */
enum kv_result index_convert_rows(struct kv_txn *t, size_t records);

#endif
