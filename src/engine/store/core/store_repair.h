/* store_repair.h - entries of the journal one by one: whether the disk still has what was written, and putting back
 * what it has not, from another member, whose entries are the same bytes.
 *
 * Any thread. Only of entries that are applied. What is damaged is written where it is: readers check what they read,
 * so what they take is either what was there before or the entry. A write that is broken off leaves damage, as it was.
 */
#ifndef ROOST_STORE_JOURNAL_STORE_REPAIR_H
#define ROOST_STORE_JOURNAL_STORE_REPAIR_H

#include "buffer.h"
#include "store_types.h"

struct store;

/* Append entry LSN to RAW, head and body, all of it read from the file now and checked, also against the index. OK;
 * GONE: not in the journal (any more); DAMAGED with WHY naming the file, also for a placeholder. RAW is unchanged
 * unless OK. A packed body is returned as a *bare* APPEND: uncompressed, with its epoch, hash and structure and nothing
 * else. */
enum store_result store_entry_read(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why);
/* The same for a caller that needs only the message. A recent entry that is damaged in the journal is DAMAGED above,
 * because replicas and backups need the original. Here its packed copy is returned as a bare entry. */
enum store_result store_message_read(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why);
/* The first applied entry from FROM on that has not left the journal; 0: there is none. */
lsn_t store_next_entry(struct store *s, lsn_t from);
/* RAW is said to be entry LSN: put it where it should be, or into a new pack, and sync. OK: it is there, and whole;
 * BAD: it is not that entry; GONE: the journal has no place for it; DAMAGED: what is around it is damaged, too, so that
 * its place is not known; FAILED: the disk. WHY is set unless OK. */
enum store_result store_entry_repair(struct store *s, lsn_t lsn, struct bytes raw, struct fault *why);

#endif
