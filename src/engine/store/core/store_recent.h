/* store_recent.h - recent mail, which is in packs while the journal still has it for replicas and backups
 * (docs/internals/storage.md, "Recent mail"). Any thread. */
#ifndef ROOST_STORE_CORE_STORE_RECENT_H
#define ROOST_STORE_CORE_STORE_RECENT_H

#include "buffer.h"
#include "store_types.h"

struct store;

/* Whether BODY should be both in a pack and in the complete part of the journal. */
bool store_is_packed_early(struct store *s, lsn_t body);
/* Whether SIZE bytes of such a body are cheaper to read from its pack, because the journal's are not in memory. It
 * needs a pin, and does not wait. */
bool store_prefers_early_pack(struct store *s, lsn_t body, uint64_t size);

/* Remove from BODIES, a list of lsn_t, those that need not be packed again: their copies were just read from the files,
 * and match the index. The order changes. It ends early, and keeps the rest, when *IS_STOPPING is set. */
void store_omit_packed(struct store *s, struct buffer *bodies, const _Atomic bool *is_stopping);
/* The entries after LSN were taken back, so remove their messages from the packs. False with WHY. */
bool store_unpack_after(struct store *s, lsn_t lsn, struct fault *why);

#endif
