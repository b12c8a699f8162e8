/* entry_serve.h - sending entries to a member whose own copies are damaged. On the writer loop; they are read on the
 * pool. */
#ifndef ROOST_MEMBER_ENTRY_SERVE_H
#define ROOST_MEMBER_ENTRY_SERVE_H

#include "store_types.h"

/* In COMMITTED of a NONE: the member cannot answer now. Earlier releases send 0, and ignore the field. */
#define MESSAGE_NONE_BUSY 1

struct member_partition;
struct peer_message;

/* Answer PEER's WANTED with ENTRY or NONE, and its WANTED_BATCH with BATCH. */
void entry_serve(struct member_partition *p, size_t peer, lsn_t lsn);
void entry_serve_batch(struct member_partition *p, size_t peer, const struct peer_message *message);

#endif
