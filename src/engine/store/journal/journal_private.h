/* journal_private.h - what the files of journal/ share. */
#ifndef ROOST_STORE_JOURNAL_JOURNAL_PRIVATE_H
#define ROOST_STORE_JOURNAL_JOURNAL_PRIVATE_H

#include "journal.h"

void journal_add_segment(struct journal *j, struct segment *s);
/* Begin one that has room for NEED bytes. False with WHY; the journal has failed, or there is no room. */
bool journal_new_segment(struct journal *j, uint64_t need, bool may_use_spare, struct fault *why);
/* A new segment is the file "new" until it is named. The flusher names it before it writes the first batch, and the
 * writer then calls journal_segment_named(). False with WHY. */
bool journal_name_segment(struct journal *j, const struct segment *s, struct fault *why);
void journal_segment_named(struct journal *j);
/* Both steps on the writer's thread, if the last segment has no name. False with WHY: the journal has failed. */
bool journal_name_segment_now(struct journal *j, struct fault *why);
void journal_remove_unnamed(const struct journal *j);
/* Note where the entries of a segment that is not the last begin. The journal's lock is held. */
void segment_scan(struct journal *j, struct segment *s);
void journal_note_epoch(struct journal *j, epoch_t epoch, lsn_t lsn);

/* segment_hints.c. Failures are ignored, because they only cost a scan. FIRST names a segment that was just closed. */
void journal_write_hints(struct journal *j, lsn_t first);
void journal_load_hints(struct journal *j, struct segment *s);
/* While the journal is being opened. */
void journal_remove_unused_hints(const struct journal *j);
/* Where entry LSN probably begins. The journal's lock is held. */
bool segment_find_hint(const struct segment *s, lsn_t lsn, uint64_t *off_r);

/* Clear what lies behind the last entry in the last segment, after a crash. */
bool journal_cut_tail(struct journal *j, struct fault *why);
/* Forget the entries after LSN in memory. */
void journal_forget_after(struct journal *j, lsn_t lsn);
void journal_clear_batch(struct batch *b);

/* S was cut off: readers may still have what they found there, so it stays until the journal is closed. */
void journal_retire_cut(struct journal *j, struct segment *s);
/* Entry LSN in a segment that was replaced. The journal's lock is held. */
bool journal_find_retired(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r);
void journal_free_retired(struct journal *j);

#endif
