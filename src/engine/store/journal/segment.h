/* segment.h - one file of the journal, mapped into memory (docs/internals/formats.md, "Journal"). */
#ifndef ROOST_STORE_JOURNAL_SEGMENT_H
#define ROOST_STORE_JOURNAL_SEGMENT_H

#include "buffer.h"
#include "entry_header.h"

#define SEGMENT_DEFAULT (64ull << 20) /* bytes, where the options name no size */
#define SEGMENT_HEADER 16384
#define SEGMENT_MAGIC "ROOSTSG1"
#define SEGMENT_EPOCHS_MAX 1000
/* In the header: of a sparse segment u64 LSN of the index that its dead entries were dropped by; u32 flags, u32 zero,
 * and of a sparse segment u64 last LSN of its range, u64 where its table is. */
#define SEGMENT_DROPPED_AT (SEGMENT_HEADER - 40)
/* u64 first LSN of the segment before it when it was begun; 0: none, or not known. */
#define SEGMENT_PREVIOUS_AT (SEGMENT_DROPPED_AT - 8)
#define SEGMENT_SPARSE_AT (SEGMENT_HEADER - 32)
#define SEGMENT_SPARSE 1u
/* u32 magic, u32 zero, u64 count, u64 hash of the 16 bytes before; then rows of u64 LSN, u64 offset. */
#define TABLE_MAGIC 0x31545452u /* "RTT1" */
#define TABLE_HEADER 24
#define TABLE_ROW 16
#define BATCH_HEADER 32
#define BATCH_MAGIC 0x31544252u /* "RBT1" */

#define RETIRED_CUT UINT64_MAX

struct segment {
	char *path;
	int fd;
	lsn_t first, previous;
	uint64_t size;          /* allocated */
	_Atomic uint64_t used;  /* end of the last batch; of an old one an estimate until a reader has scanned it, which
	                           may be at any time */
	uint64_t zeroed;        /* the flusher's: up to where it has written zeros ahead of the batches */
	uint64_t device, inode; /* of FD, once the journal has compared it with PATH; otherwise 0 */
	const uint8_t *map;
	/* Where each entry begins, from FIRST on, 0: its header is damaged; guarded by the journal's lock, grows only.
	 */
	uint64_t *offsets;
	size_t offset_count, offset_cap;
	bool is_scanned;
	struct buffer hints; /* stand in for OFFSETS until then (segment_hints.c); guarded by the same lock */

	/* A sparse segment: of the entries FIRST..LAST it holds those that its table names, which needs no memory. */
	bool is_sparse;
	lsn_t last;
	uint64_t table, table_count; /* where the rows are, and how many */
	lsn_t dropped;               /* what was dead in the index as of then it has not; 0: not known, as in a copy */
	_Atomic uint64_t table_checked_ms; /* when the table was last found in memory */

	/* Of a file that is missing or cannot be read, PATH: a sparse one without entries stands for it. */
	bool is_absent;

	/* Replaced by another: still there for who pinned the journal before. */
	uint64_t retired_at; /* RETIRED_CUT: not replaced, but cut off */
	struct segment *next_retired;
};

static inline uint64_t journal_padded(uint64_t n)
{
	return (n + 7) & ~(uint64_t)7;
}

/* The file of the segment that begins with FIRST, in DIR; the caller frees. */
char *segment_path(const char *dir, lsn_t first);
/* Remove the file with the offsets of that segment's entries, if there is one. */
void segment_remove_hints(const char *dir, lsn_t first);
/* NULL with WHY. */
struct segment *segment_open(const char *path, bool is_reader, struct fault *why);
void segment_free(struct segment *s);
/* From now on a SIGBUS for who reads S ends the process with a line of log that says which page of which file. What is
 * not a segment's goes to the handler from before. segment_open() and segment_free() call these. */
void segment_guard(const struct segment *s);
void segment_unguard(const struct segment *s);
/* A header for the segment that begins with FIRST, behind the one that begins with PREVIOUS (0: none, or not known); of
 * a sparse one (LAST not 0) with its last LSN, what it was made by, and its table's place. It names the newest of the
 * epochs that begin before FIRST, or not after LAST. */
void segment_header_write(struct buffer *b, const struct store_epoch *epochs, size_t epoch_count, lsn_t first,
                          lsn_t previous, lsn_t last, lsn_t dropped, uint64_t table);

/* ---- batches and entries ---- */

/* Add the place of the next entry. */
void segment_note(struct segment *s, uint64_t off);
/* Note where the entries before STOP begin, by their heads only. What is damaged is passed over: it is missing, all
 * else is there. */
void segment_note_entries(struct segment *s, lsn_t stop);
/* A valid batch header at OFF: its entries' bytes. */
bool segment_batch(const struct segment *s, uint64_t off, uint64_t *bytes_r, lsn_t *first_r);
void segment_write_batch_header(uint8_t to[BATCH_HEADER], uint64_t bytes, lsn_t first);
/* The entry at *AT, before END; where there is none, since something before or at *AT is damaged, the next complete one
 * that can follow NEXT. False: there is none. */
bool segment_next_entry(const struct segment *s, lsn_t next, uint64_t *at, uint64_t end, struct entry_header *h_r);
/* The same for batches: the one at *OFF, or the next complete one with entries from NEXT on. */
bool segment_next_batch(const struct segment *s, lsn_t next, uint64_t *off, uint64_t *bytes_r, lsn_t *first_r);
/* Whether a complete batch begins anywhere after OFF. */
bool segment_has_batch_after(const struct segment *s, uint64_t off, lsn_t next);
/* Where entry LSN of a sparse segment is. false: it has none. */
bool segment_find_sparse(const struct segment *s, lsn_t lsn, uint64_t *off_r);
/* Row I of a sparse segment's table. */
void segment_row(const struct segment *s, uint64_t i, lsn_t *lsn_r, uint64_t *off_r);

#endif
