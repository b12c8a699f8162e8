/* store.h - one partition: the journal, and the index derived from it. This is the write side; sessions read through
 * store_view.h, and operators' tools are in store_tool.h. This header includes all that a member's writer needs.
 *
 * All functions here are called on the writer thread, but for store_flush_run(), which belongs to the flusher thread,
 *and those that say otherwise.
 *
 * A turn on the master:
 *	store_reserve_space()                 disk full is found here, before anything is sent
 *	store_turn_begin()
 *	store_turn_add() ...                  each intent becomes an entry and is applied to the open transaction
 *	store_turn_entries()                  for the followers
 *	store_flush_begin(); store_flush_run() on the flusher thread; store_flush_done()
 *	store_turn_commit() | store_turn_abort() | store_turn_suspend(), to begin the next and commit later
 *
 * A follower: store_follow_append() ..., the same three flush calls, store_apply_committed(). New entries may be
 *appended while a flush runs; they go with the next.
 *
 * The index holds committed entries only. The journal may hold a suffix that is not committed (yet): it is applied by
 * store_apply_committed() or by the next turn, or cut by store_truncate_after().
 *
 * After a failed write or sync the store is FAILED: everything that writes answers STORE_FAILED until it is closed and
 * opened again; views go on. */
#ifndef ROOST_STORE_H
#define ROOST_STORE_H

#include "store_follow.h"
#include "store_salvage.h"
#include "store_state.h"
#include "store_turn.h"
#include "store_view.h"

/* Open the partition: one process at a time. Recovers: the last segment is scanned, a torn tail cut (and logged), the
 * index thrown away and rebuilt from the journal where the machine went down without a clean close, or where it is
 * missing. Entries that were durable but not applied stay unapplied. This may take seconds.
 *
 * NULL with WHY set (FAULT_OPERATOR: file, offset, what to do): in use by another process, corrupt index or segment, a
 * gap in the journal, an index ahead of the journal, no rights, no space. OPTIONS is borrowed until return. */
struct store *store_open(const struct store_options *options, struct fault *why);
/* Close cleanly. No turn is open, no flush is running, no view is open. NULL is allowed. */
void store_close(struct store **s);

/* Close and open the partition under whoever holds S, in three steps as a flush. Between begin and done nothing but
 * store_view_open() may be called, which answers FAULT_TRANSIENT.
 *
 * begin  false: a view is open, or a checkpoint is being made; nothing changed, try again. No turn is open, no flush
 *        is running, no source is open
 * run    on any thread; may take as long as store_open(). false with WHY: S is good only for store_close()
 * done   views are opened again */
bool store_reopen_begin(struct store *s);
bool store_reopen_run(struct store *s, struct fault *why);
/* The same as store_reopen_run(), but all mail is removed, and the partition is incomplete until it has applied as
 * much again. It needs no free space. A crash leaves the old partition or an empty one. */
bool store_reopen_empty(struct store *s, struct fault *why);
void store_reopen_done(struct store *s);

/* ---- figures, for status and metrics; any thread ---- */
struct store_stats {
	lsn_t last, durable, applied;
	epoch_t epoch; /* of the newest entry */
	uint64_t segments;
	uint64_t journal_bytes;                   /* in use */
	lsn_t first;                              /* from here on the journal holds all entries */
	lsn_t checkpoint;                         /* the newest; 0: none */
	uint64_t mailboxes;                       /* in the index */
	uint64_t flushes, flushed_bytes, entries; /* since the store was opened */
	uint64_t flush_ns;                        /* spent in write and sync, in all */
	lsn_t digest;                             /* the newest digest compared or made */
	uint64_t differences;                     /* between the index and digests, since the store was opened */
	bool is_index_unchecked;                  /* it is of an earlier release, and could not be given checksums */
	bool differs;                             /* the newest: in all records together */
	const char *differs_in; /* the mailbox in which one was found last; NULL: none. Lent until the next; writer
	                           thread */
};
void store_get_stats(struct store *s, struct store_stats *stats_r);

#endif
