/* store_compact.h - the background work on a store's files (docs/internals/storage.md, "Packs" and "Deleting and
 * compaction"): summarizing new messages, moving old ones from the journal to packs, and giving back the space of those
 * that were expunged. Below STORE_LEVEL_PACKS, old segments are only written again without their dead entries.
 *
 * A segment is old if it lies below both checkpoints, and beyond the newest KEEP bytes of the journal. No LSN changes,
 * and readers are not disturbed. A run does one bounded step:
 *
 *	store_compact_begin()  on the writer's thread
 *	store_compact_run()    on any other
 *	store_compact_done()   on the writer's thread
 *
 * The file "reserve" beside the segments keeps space for this, so that a full disk can be compacted. */
#ifndef ROOST_STORE_TRANSFER_STORE_COMPACT_H
#define ROOST_STORE_TRANSFER_STORE_COMPACT_H

#include "store_state.h"
#include "store_types.h"

struct store_compact_options {
	uint64_t keep;   /* newest bytes of the journal that stay whole */
	lsn_t unkept_to; /* KEEP does not protect the segments that end at or before this entry */
	lsn_t hold;      /* entries from here on stay, too: somebody is about to be sent them; 0: none */
	uint64_t rate;   /* bytes a second that are written at most; 0: no bound */
	/* Space is low: one checkpoint above a segment is enough, and the older one is deleted if it is in the way. */
	bool is_urgent;
	bool needs_one_checkpoint; /* that rule for checkpoints applies even if space is not low */

	uint64_t recent_min; /* bytes of newer journal that are worth packing before they are old; 0: never */
	int level;           /* of zstd, for packs; 0: they are not compressed */
	uint64_t now_ms;     /* monotonic */
	/* While a partition has mail from before STORE_LEVEL_PACKS, nothing is summarized or packed without this. */
	bool may_convert;
	/* Unless 0, an applied LSN. Runs are wanted until nothing that was dead then is left in old segments, packs,
	 * summaries or the rows of the catalog. */
	lsn_t erase_to;
	/* With ERASE_TO: also summarize all messages, and merge each mailbox's extents. Packing must be allowed. */
	bool is_thorough;
};

/* What one run did. */
struct store_compacted {
	lsn_t first, last;      /* of the segment now; 0: no segment was replaced */
	uint64_t before, after; /* bytes on the disk; AFTER includes the new pack */
};

/* Whether a run has anything to do. Cheap. In asynchronous mode it is also false while the run has to wait for
 * replication; see store_pack_stats(). */
bool store_wants_compaction(struct store *s, const struct store_compact_options *o);
/* Whether too little was freed since the last survey for an urgent run to be worthwhile. */
bool store_lacks_garbage(const struct store *s);
/* The last entry of the segments that are no longer written to; 0: there are none. */
lsn_t store_closed_lsn(const struct store *s);
/* Entries after LSN may still be taken back (asynchronous mode: whoever may take over has them not yet); what they
 * removed is not dropped. UINT64_MAX, as it is at first: none. Writer thread. */
void store_note_replicated(struct store *s, lsn_t lsn);
void store_compact_begin(struct store *s, const struct store_compact_options *o);
void store_compact_run(struct store *s);
/* false with WHY: nothing changed; what cannot be read is left as it is and told. */
bool store_compact_done(struct store *s, struct store_compacted *what_r, struct fault *why);

struct store_pack_stats {
	/* As of a recent run. Holes do not count. */
	uint64_t packs, pack_bytes, summary_packs, summary_bytes;
	uint64_t unpacked_bytes; /* of segments that are not empty */

	/* The conversion ends when the segments up to this LSN are packed, which they are only once they are old, and
	 * the index is tidied (store_tidy.h). 0: there is nothing to convert. */
	lsn_t converting_to;
	uint64_t unconverted_bytes; /* of those segments */

	/* The last three are of the last run that has ended. */
	bool is_held;        /* removals wait for a backup, a snapshot or a verification */
	bool has_damage;     /* damage keeps expunged mail in a segment or an extent, so an erasure is incomplete */
	struct fault damage; /* names that, or the damaged messages that were kept; FAULT_NONE: there is neither */
};
/* Writer's thread. */
void store_pack_stats(struct store *s, struct store_pack_stats *st);
/* What the journal and the packs of messages take on the disk. */
uint64_t store_mail_bytes(struct store *s);
/* The size of new segments, which is less than journal_segment_size in a small store. */
uint64_t store_segment_size(const struct store *s);
/* Bytes of journal from entry LSN on. Writer's thread. */
uint64_t store_journal_bytes_from(struct store *s, lsn_t lsn);
/* Whether no run is in progress, and all that O asks for is done. Unlike store_wants_compaction(), it is false while a
 * run has to wait. Writer's thread. */
bool store_compaction_is_complete(struct store *s, const struct store_compact_options *o);
/* The memory for decompressed blocks of all stores in the process. */
void store_set_pack_cache(uint64_t bytes, bool drains);
/* Free what has not been used recently: blocks if the cache DRAINS, open packs, and the contexts of zstd. */
void store_shrink_pack_cache(uint64_t now_ms);

#endif
