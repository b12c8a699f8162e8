/* store_copy.h - checkpoints, and a whole copy of a partition from one member to another.
 *
 * A *checkpoint* is the index at one LSN as a file of the journal's directory (docs/internals/formats.md,
 *"Checkpoint"). It is made in three steps, as a flush is: store_checkpoint_begin() on the writer thread,
 *store_checkpoint_run() on any other, store_checkpoint_done() on the writer thread.
 *
 * The giving side of a copy, any thread, beside everything else:
 *	src = store_source_open(s, 0)                the newest checkpoint (none: FAULT_TRANSIENT, have one made first)
 *	store_source_read(src, offset) ...           its bytes, from any offset
 *	store_source_bodies(src, from) ...           the entries whose bodies it refers to, in LSN order, from any LSN
 *	pack_source_next() ...                       afterwards the packs, which have the bodies that the journal lacks
 *	then the entries after store_source_lsn(src), by store_read_entries()
 * A body that was expunged since is left out; the entry that expunged it is among those that follow. So the copy is
 *whole only once it has applied what was the giver's last LSN when the last body was sent.
 *
 * The taking side, any thread, while the old partition may still be open:
 *	in = store_incoming_open(dir, lsn)           goes on where an earlier one for the same LSN was broken off
 *	store_incoming_checkpoint(in, piece) ...     from offset store_incoming_size(in) on
 *	store_incoming_entry(in, raw) ...            from LSN store_incoming_next(in) on
 *	store_incoming_finish(in)                    all is checked and on the disk
 * The next store_open() of DIR, or a store_reopen_run(), finds it finished and takes it in the old one's place; before
 *that the old one stays as it is, whatever happens, and an unfinished one is never taken. */
#ifndef ROOST_STORE_TRANSFER_STORE_COPY_H
#define ROOST_STORE_TRANSFER_STORE_COPY_H

#include "buffer.h"
#include "store_state.h"

/* ---- making checkpoints ---- */

/* False: a new checkpoint would displace the older one, which is still needed to take back entries of the newest
 * (store_note_replicated()). The next functions then neither want nor begin one. */
bool store_may_checkpoint(const struct store *s);
/* Whether more than BYTES were journaled since the newest checkpoint (or since the beginning), and none is being made.
 */
bool store_wants_checkpoint(const struct store *s, uint64_t bytes);
/* The size of the newest checkpoint; 0: there is none. */
uint64_t store_checkpoint_bytes(const struct store *s);
/* Begin one of what is applied now. false with WHY: no snapshot could be had, or one is being made. */
bool store_checkpoint_begin(struct store *s, struct fault *why);
/* Write and sync it; it holds a snapshot of the index for as long as the writing takes. */
void store_checkpoint_run(struct store *s);
/* End it. Older ones than the newest two are removed. false with WHY: it could not be written; nothing changed. */
bool store_checkpoint_done(struct store *s, struct fault *why);
/* From now on what runs in the background ends soon, as failed. Any thread. */
void store_background_stop(struct store *s);
/* LSN of the newest checkpoint; 0: none. Any thread. */
lsn_t store_checkpoint_lsn(const struct store *s);

/* First LSN from which on all entries are here (1 while nothing was compacted). Any thread. */
lsn_t store_first_lsn(struct store *s);

/* ---- giving a copy ---- */

struct store_source;

/* Open the checkpoint of LSN, or the newest if LSN is 0; it stays readable until closed, even if it is removed
 * meanwhile. NULL with WHY: there is none (FAULT_TRANSIENT), or it cannot be read. S outlives it. */
struct store_source *store_source_open(struct store *s, lsn_t lsn, struct fault *why);
void store_source_close(struct store_source **src);
lsn_t store_source_lsn(const struct store_source *src);
uint64_t store_source_size(const struct store_source *src);
/* Identifies the journal of this MEMBER, in which a body that has left for the packs never returns. Never 0. */
uint64_t store_source_origin(const struct store_source *src, const char *member);
/* Whether messages are in packs, or the catalog cannot be read. */
bool store_may_have_packs(struct store *s);
/* Bytes of the messages in packs, as far as the catalog can be read. */
uint64_t store_packed_bytes(struct store *s);
/* Add up to MAX bytes from OFFSET to OUT; none: its end. */
bool store_source_read(struct store_source *src, uint64_t offset, size_t max, struct buffer *out, struct fault *why);
/* Bytes of the entries with live bodies from LSN FROM on and none beyond the checkpoint, and of the packs, about. Takes
 * a moment for each million of them. */
bool store_source_weigh(struct store_source *src, lsn_t from, uint64_t *bytes_r, struct fault *why);
/* Add raw entries with live bodies, from LSN FROM on and none beyond the checkpoint, to OUT: as many as fit MAX_BYTES
 * but at least one. Packed bodies are left out, so there may be none. *next_r: where to go on; 0: that were all. false
 * with WHY: unreadable or damaged here. */
bool store_source_bodies(struct store_source *src, lsn_t from, size_t max_bytes, struct buffer *out, lsn_t *next_r,
                         struct fault *why);

/* The damaged entry of the journal at which store_source_bodies() has just failed; 0: it has failed otherwise. */
lsn_t store_source_damaged(const struct store_source *src);
/* Have store_source_bodies() send a placeholder for BODY if it is still damaged. This holds for one body at a time. */
void store_source_accept_damage(struct store_source *src, lsn_t body);
/* Set whether store_source_bodies() leaves out the bodies that are in no pack and not in the journal. */
void store_source_omit_lost(struct store_source *src, bool omits);

/* ---- taking a copy ---- */

struct pack_target;
struct store_incoming;

/* LSN of the copy that was begun in DIR/incoming and is not finished; 0: none. */
lsn_t store_incoming_begun(const char *dir);
/* Remove what was begun in DIR/incoming. false with WHY. */
bool store_incoming_remove(const char *dir, struct fault *why);
/* Begin in DIR/incoming, or go on with what is there for the same LSN; what is there for another is removed.
 * SEGMENT_SIZE as in struct store_options. NULL with WHY. One at a time for a directory. */
struct store_incoming *store_incoming_open(const char *dir, lsn_t lsn, uint64_t segment_size, struct fault *why);
/* Close without finishing; what was received stays for the next. Sets *IN to NULL; NULL is allowed. */
void store_incoming_close(struct store_incoming **in);
/* The sender has this store_source_origin(), or 0. Entries from another are removed, because that one may have left out
 * bodies that this one does not have in packs. False with WHY. */
bool store_incoming_set_origin(struct store_incoming *in, uint64_t origin, struct fault *why);
/* Where the packs are stored. They are kept even if the next copy is of another checkpoint. */
struct pack_target *store_incoming_packs(struct store_incoming *in);
/* Bytes of the checkpoint that are here, and the LSN after the newest entry that is. */
uint64_t store_incoming_size(const struct store_incoming *in);
lsn_t store_incoming_next(const struct store_incoming *in);
/* Add the next bytes of the checkpoint. false with WHY: damaged (then what was received of it is dropped), or no room.
 */
bool store_incoming_checkpoint(struct store_incoming *in, struct bytes piece, struct fault *why);
/* Add one raw entry, with a higher LSN than all before and none beyond the checkpoint's. false with WHY: damaged, out
 * of order, or no room. */
bool store_incoming_entry(struct store_incoming *in, struct bytes raw, struct fault *why);
/* By how many bytes the index may grow if it is rebuilt from the checkpoint that is here, in place of the index of S.
 */
uint64_t store_incoming_index_growth(const struct store_incoming *in, struct store *s);
/* All is here: check that the checkpoint is whole, sync, and mark it for the next store_open(). It is whole once FLOOR
 * is applied: store_first_complete_lsn(). false with WHY. The caller closes either way. */
bool store_incoming_finish(struct store_incoming *in, lsn_t first_complete_lsn, struct fault *why);

/* A forecast gives the same figure for a checkpoint that is read but not stored. The caller frees it; NULL is allowed.
 */
struct index_forecast;
struct index_forecast *index_forecast_new(void);
/* Add the next bytes of the checkpoint. False: it is damaged. */
bool index_forecast_add(struct index_forecast *f, struct bytes piece);
bool index_forecast_is_complete(const struct index_forecast *f);
uint64_t index_forecast_growth(const struct index_forecast *f, struct store *s);
void index_forecast_free(struct index_forecast **f);

/* ---- after a copy was taken ---- */

/* The LSN that must be applied before bodies and index agree, as store_incoming_finish() was told; 0: they do.
 * Remembered on the disk until store_raise_first_complete_lsn(), on the writer thread, finds that it is. */
lsn_t store_first_complete_lsn(const struct store *s);
void store_raise_first_complete_lsn(struct store *s);

#endif
