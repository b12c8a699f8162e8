/* store_follow.h - appending a master's entries, applying them, and reading entries for another member. Writer thread.
 */
#ifndef ROOST_STORE_CORE_STORE_FOLLOW_H
#define ROOST_STORE_CORE_STORE_FOLLOW_H

#include "buffer.h"
#include "store_state.h"

enum store_follow {
	STORE_FOLLOW_OK,        /* appended; durable after the next flush */
	STORE_FOLLOW_DUPLICATE, /* this very entry is here already */
	STORE_FOLLOW_GAP,       /* its LSN is beyond the next */
	STORE_FOLLOW_DIFFERS,   /* another entry has that LSN: store_truncate_after() first */
	STORE_FOLLOW_CORRUPT,   /* not an entry, or its checksum is wrong; or a lower epoch than the last */
	STORE_FOLLOW_BUSY,      /* the segment is full: flush what was appended to its end, then again */
	STORE_FOLLOW_NO_SPACE,
	STORE_FOLLOW_FAILED,
};
/* Append one entry as it came from the master. RAW is exactly one entry, borrowed until return (it is copied).
 * Unless OK nothing changed, and WHY is set. */
enum store_follow store_follow_append(struct store *s, struct bytes raw, struct fault *why);
#define APPLY_ENTRIES 4000
/* LSN is committed: apply up to it, but no further than what is durable here and not more than APPLY_ENTRIES or
 * 8 MiB at once; so call it until store_applied_lsn() gets there. No turn is open. Changes are added to *changes (NULL
 * allowed). OK; BAD: an entry is whole, but does not fit what is here; FAILED. Unless OK WHY is set and the store is
 * failed. */
enum store_result store_apply_committed(struct store *s, lsn_t lsn, struct store_changes *changes, struct fault *why);
/* Drop every entry after LSN, on disk too when this returns. No turn is open, no flush is running.
 * OK; CONFLICT: LSN is below what is applied: refused, nothing changed; FAILED. WHY set unless OK. */
enum store_result store_truncate_after(struct store *s, lsn_t lsn, struct fault *why);
/* Add the raw entries FROM, FROM + 1, ... to OUT, as many as fit MAX_BYTES but at least one, none beyond what is
 * durable. *last_r is the LSN of the last one added; FROM - 1: none there. OK; GONE with WHY set: FROM is below
 * store_first_lsn(); FAILED with WHY set: unreadable. Reading on from *last_r + 1 is cheap. Any thread, while the
 * journal is not cut. */
enum store_result store_read_entries(struct store *s, lsn_t from, size_t max_bytes, struct buffer *out, lsn_t *last_r,
                                     struct fault *why);
/* LSN, epoch and length of the entry that RAW starts with; false: fewer than its header, or not an entry. Any thread.
 */
bool store_entry_peek(struct bytes raw, lsn_t *lsn_r, epoch_t *epoch_r, uint64_t *length_r);
/* Largest entry there can be; a longer frame from a peer is broken. */
uint64_t store_entry_max(void);

#endif
