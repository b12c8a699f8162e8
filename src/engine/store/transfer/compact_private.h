/* compact_private.h - the state of compaction, and its steps. store_compact.c chooses one step for each run. */
#ifndef ROOST_STORE_TRANSFER_COMPACT_PRIVATE_H
#define ROOST_STORE_TRANSFER_COMPACT_PRIVATE_H

#include "map.h"
#include "number_set.h"
#include "pack_job.h"
#include "store_compact.h"
#include "transfer_private.h"

enum compact_step {
	STEP_NONE,
	STEP_SEGMENTS,  /* write old segments again, without dead entries */
	STEP_SUMMARIES, /* summarize new messages */
	STEP_PACK,      /* move the bodies of old segments to a pack */
	STEP_RECENT,    /* copy the bodies of newer segments to a pack */
	STEP_STRIP,     /* find the structures that can leave the index */
	STEP_RECLAIM,   /* give back the space of superseded extents */
	STEP_SWEEP,     /* remove dead items from packs */
	STEP_EXTEND,    /* extend the summaries that an earlier release has made */
};

struct old_segment {
	lsn_t first, last;
	uint64_t used, live;
	uint64_t entries, live_entries; /* ENTRIES only of a sparse one */
	bool is_sparse, is_absent;
};

/* Neighbouring old segments that become one. */
struct run {
	lsn_t first, last;
	uint64_t used, live;
};

/* compact_summaries.c. The maps are sets of mailboxes. */
struct summarizing {
	struct map changed;   /* have to be looked at */
	struct map deferred;  /* have too few new messages for an extent */
	struct map gathered;  /* those of DEFERRED that have enough by now, and wait to share a job */
	uint64_t gathered_ms; /* when the first of them was added */
	mailbox_id_t scanned; /* each mailbox is examined after the opening: up to this one so far */
	bool is_scanned;
	bool may_defer;    /* not during that scan: after a start, the first read from a segment is expensive */
	lsn_t taken_at;    /* what was applied when CHANGED was last filled */
	bool is_flushing;  /* none are deferred */
	lsn_t flushed_to;  /* all messages up to here have summaries, or the attempt has failed */
	uint64_t taken_ms; /* the time of TAKEN_AT */
	lsn_t seen;        /* what was applied at SEEN_MS, to notice a pause */
	uint64_t seen_ms;
};

/* compact_recent.c */
struct recent_packing {
	lsn_t target;                       /* the last entry of the current round; 0: there is none */
	lsn_t finished;                     /* the target of the last complete round */
	uint64_t sampled_ms, sampled_bytes; /* what the journal had written at that time */
};

/* compact_extend.c */
#define PACKS_EXTENDED "extended" /* in the catalog: the packs of summaries below this one need no extensions */
struct extending {
	struct pack_key at; /* the pass continues here */
	uint64_t messages;  /* that it has extended */
	bool is_complete;
};

/* compact_sweep.c */
enum sweep_phase {
	SWEEP_IDLE,
	SWEEP_HOMES,
	SWEEP_STRAYS, /* messages whose owner is no mailbox */
	SWEEP_MESSAGES,
	SWEEP_ATTACHMENTS,
	SWEEP_SUMMARIES,
	SWEEP_MERGE_MESSAGES,
	SWEEP_MERGE_SUMMARIES,
	SWEEP_ERASE,
};
struct sweep {
	enum sweep_phase phase;
	struct pack_key at;
	lsn_t started_at;
	lsn_t renewal; /* INDEX_RENEWAL when it began */
	bool erases, merges;
	bool has_failed;  /* its last step */
	bool has_skipped; /* an extent in this phase, for lack of space */
	bool is_blocked;  /* by damage, which BLOCKED_WHY describes */
	struct fault blocked_why;
	lsn_t erased_to, merged_to; /* STARTED_AT of the last complete sweep that did so */
	uint64_t freed;             /* by the store, when the last one began */
};

/* Between begin and done all of it is the running thread's. */
struct compaction {
	struct store_compact_options o;
	bool is_running, needs_reserve;
	bool lacks_space;        /* steps are small, use the reserve, and neither merge nor summarize */
	enum compact_step step;  /* the last that was begun */
	struct old_segment *old; /* what may be written again; of this begin */
	size_t old_count;
	struct store_epoch *epochs;
	size_t epoch_count;
	lsn_t checkpoint; /* that has everything of the old segments */
	lsn_t older;      /* of the two that are kept; 0: there is only one */

	struct run *queue; /* of the last survey, the least live first */
	size_t queue_count, queue_at;
	lsn_t surveyed_to, surveyed_erasure;
	uint64_t surveyed_freed;
	bool must_survey; /* something could not be done */

	/* Damage. It is examined again after a repair, and for each erasure. */
	struct number_set damaged;   /* first LSNs of the segments that are left alone */
	struct number_set kept;      /* bodies that were copied with their damage */
	bool has_unreadable_segment; /* one of those segments could not be reduced to its damaged entries */
	struct fault kept_names;     /* describes KEPT */
	struct fault unswept;        /* why the last erasing sweep has left expunged mail */
	uint64_t repaired;           /* as it was when they were found */
	lsn_t damage_erasure;        /* the newest erasure that has examined them */

	lsn_t checked; /* checkpoint that was found whole */
	lsn_t asked;   /* what the index had applied when it was last asked what is live */

	struct summarizing summarizing;
	struct recent_packing recent;
	struct extending extending;
	struct sweep sweep;
	lsn_t renewal; /* INDEX_RENEWAL, which has not changed since RENEWAL_MS */
	uint64_t renewal_ms;
	struct store_stripping stripping; /* the result of STEP_STRIP */
	lsn_t packed_to;                  /* all bodies up to here are in packs; of this begin */
	bool has_packing_failed;
	unsigned jobs_since_reclaim; /* RECLAIM_AFTER_JOBS or more: it is due */
	uint64_t reclaim_ms;         /* not before, because the packs were held */
	bool is_held;

	struct segment *made;
	struct store_compacted what;
	uint64_t began_ns;
	bool is_ok;
	struct fault why;
};

#define RECLAIM_AFTER_JOBS 8
#define PACKED_SEGMENTS 4 /* in one step. More give larger extents, and need more spare space */

bool compact_lacks_space(const struct store *s, const struct store_compact_options *o);

/* A number of the index, or 0. */
uint64_t compact_meta(struct store *s, const char *key);

/* All steps return false with C->why. */

/* ---- compact_segments.c ---- */

/* So many bytes have to be freed before a survey or a sweep, however small the store is. */
uint64_t segments_least_garbage(const struct store *s, bool is_urgent);
/* How many segments, from the first on, are old. */
size_t segments_count_old(const struct store *s, const struct store_compact_options *o);
bool segments_want_run(struct store *s, const struct store_compact_options *o);
/* Fill C's list of old segments. */
void segments_begin(struct store *s, struct compaction *c);
bool segments_step(struct store *s, struct compaction *c);
bool segments_is_damaged(struct compaction *c, lsn_t first);
/* Whether the checkpoint that covers the old segments is intact. */
bool segments_check_checkpoint(struct store *s, struct compaction *c);
/* Replace R by a sparse segment. Damaged entries are copied as they are. With IS_PACKED the segment is empty, because
 * the bodies that were alive at C->asked are in packs. Otherwise, in STEP_PACK, it has those that could not be packed.
 */
bool segments_replace(struct store *s, struct compaction *c, const struct run *r, bool is_packed);
/* Sleep until WRITTEN bytes are within the rate. False: the member stops. */
bool segments_pace(struct store *s, const struct compaction *c, uint64_t written);

/* ---- compact_packs.c ---- */

/* Whether a segment holds nothing but its range. */
bool segment_is_empty(const struct segment *s);
/* The last entry of the first old segment that has to be packed or merged; 0: there is none. */
lsn_t packing_next(struct store *s, const struct store_compact_options *o);
bool packing_step(struct store *s, struct compaction *c);
bool stripping_step(struct store *s, struct compaction *c);
/* *IS_DONE_R: nothing is left. */
bool reclaiming_step(struct store *s, struct compaction *c, bool erases_all, bool *is_done_r);

/* A job with the options of C. */
bool compact_job_begin(struct store *s, struct compaction *c, struct pack_job *j, bool is_summary);
/* A snapshot of the index, whose LSN is noted in C->asked. */
struct kv_txn *compact_snapshot(struct store *s, struct compaction *c);
/* Commit J, once no entry up to C->asked can be taken back. *IS_COMMITTED_R is false if that takes too long. */
bool compact_job_commit(struct store *s, struct compaction *c, struct pack_job *j, bool *is_committed_r);
/* Pack BODIES, a list of lsn_t, in such a job. Unless RECENT is 0, it becomes PACKS_RECENT. *FAILED_R is a body that
 * could not be read, or 0. */
bool compact_pack_list(struct store *s, struct compaction *c, const struct buffer *bodies, lsn_t recent,
                       lsn_t *failed_r, bool *is_committed_r);
/* Report that the index is damaged. Returns false. */
bool compact_report_index(const struct store *s, struct compaction *c);

/* ---- compact_recent.c ---- */

bool recent_is_enabled(const struct store_compact_options *o);
/* The entry up to which recent mail is to be packed now; 0: none is. Writer's thread. */
lsn_t recent_next(struct store *s, const struct store_compact_options *o);
bool recent_step(struct store *s, struct compaction *c);

/* ---- compact_summaries.c ---- */

/* Whether the changed mailboxes are due. Writer's thread, as the next. */
bool summaries_are_due(struct store *s, struct summarizing *m, uint64_t now_ms);
/* FLUSHES: also summarize the mailboxes that have few new messages. */
void summaries_begin(struct store *s, struct summarizing *m, bool flushes, uint64_t now_ms);
bool summaries_step(struct store *s, struct compaction *c);
/* Merge the summaries of the mailboxes that have received many of BODIES, which were just packed. */
bool summaries_merge(struct store *s, struct compaction *c, const lsn_t *bodies, size_t count);
void summaries_fini(struct summarizing *m);
/* Bring the extent E in line with its mailbox. IS_DAMAGED: all its items are made again. Returns the work, in items. */
size_t summaries_revise(struct store *s, struct compaction *c, struct pack_job *j, const struct extent *e,
                        bool is_damaged);

/* ---- compact_extend.c ---- */

struct message_lookup;
struct summary;
/* If S, the summary of M, lacks the extension of mime_kept.h, add it from the message's header. S may then point into
 * STRUCTURE. False: S has the same content as before. */
bool summary_extend(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m, struct summary *s,
                    struct buffer *structure);
/* J has written a pack of summaries, and is about to be committed. */
void extending_note_job(struct pack_job *j);
/* Writer's thread. */
bool extending_is_due(struct store *s, struct compaction *c, const struct store_compact_options *o);
bool extending_step(struct store *s, struct compaction *c);

/* ---- compact_sources.c ---- */

/* Set WANTED, and zero the rest. */
struct summary_sources {
	size_t wanted;       /* summaries that are being made; it bounds the work */
	size_t listed;       /* summaries of sources */
	struct map examined; /* the sources */
	struct map uids;     /* of bodies, in their source */
};
/* The summary of BODY in the mailbox SOURCE, valid until L's next call. False: it has none, or finding it would cost
 * more than making it. */
bool summary_sources_find(struct summary_sources *s, struct message_lookup *l, struct kv_txn *catalog,
                          mailbox_id_t source, lsn_t body, struct summary *summary_r);
void summary_sources_fini(struct summary_sources *s);

/* ---- compact_sweep.c ---- */

/* Writer's thread, as the next. */
bool sweep_is_due(struct store *s, struct compaction *c, const struct store_compact_options *o);
void sweep_begin(struct store *s, struct compaction *c);
bool sweep_step(struct store *s, struct compaction *c);

#endif
