/* pack_copy.h - copying the packs of a journal, for snapshots and backups.
 *
 * A source returns the packs in pieces, in the order of their numbers. It checks every block, and leaves out superseded
 * extents, also from the table of contents, so a copy has no holes and needs no catalog. A target stores the pieces in
 * a staging directory, where complete packs survive an interruption: a later source does not read them again. Any
 * thread, one at a time for each object. */
#ifndef ROOST_STORE_TRANSFER_PACK_COPY_H
#define ROOST_STORE_TRANSFER_PACK_COPY_H

#include "buffer.h"
#include "number_set.h"
#include "store_types.h"

struct extent;
struct store;

struct pack_piece {
	uint64_t number; /* of the pack; 0: there are no more */
	uint64_t id;     /* the hash of its table of contents */
	uint64_t offset; /* of the piece in the file */
	uint64_t size;   /* of the file, in its last piece; otherwise 0 */
};
/* A last piece without bytes stands for a pack that the target already has. */

/* The offset of a piece that precedes a pack, and holds its table of contents. */
#define PACK_PIECE_CONTENTS UINT64_MAX

struct pack_source;

/* The packs that S has now. Nothing is removed from them until the source is closed. STAGED is the result of
 * pack_target_list(), and is copied. NULL with WHY. */
struct pack_source *pack_source_open(struct store *s, struct bytes staged, struct fault *why);
/* Bypass the page cache, and begin each pack with PACK_PIECE_CONTENTS. The target then checks the blocks as they
 * arrive, and bypasses its cache too. Releases that cannot fill a member refuse such a piece. */
void pack_source_stream(struct pack_source *src);
/* Call FN with each message that is copied. */
typedef void pack_body_fn(void *arg, lsn_t body);
void pack_source_watch(struct pack_source *src, pack_body_fn *fn, void *arg);
/* What a source has copied as damage. */
struct pack_damage {
	struct number_set bodies; /* that are in use, and cannot be read from the copy */
	struct fault first;       /* names the file; its kind is FAULT_NONE if there was no damage */
};
/* Copy PACKS, or with NULL all packs, even if they are damaged or missing. The blocks that cannot be read are damaged
 * in the copy too, and are noted in FOUND, which may be NULL. Both are borrowed until the source is closed. */
void pack_source_accept_damage(struct pack_source *src, struct number_set *packs, struct pack_damage *found);
/* Append the next piece, of about MAX bytes, to OUT. False with WHY: the pack that *PIECE_R names is missing or
 * damaged, or with 0 the catalog is. */
bool pack_source_next(struct pack_source *src, size_t max, struct pack_piece *piece_r, struct buffer *out,
                      struct fault *why);

/* The copy of a pack consists of the blocks of its extents, and then the tail. */
struct pack_outline {
	uint64_t number, id;
	const struct extent *extents;
	size_t count;
	struct bytes tail;
};
typedef bool pack_outline_fn(void *arg, const struct pack_outline *pack, struct fault *why);
/* Instead of pack_source_next(): call FN for each pack, without reading its blocks. This can be repeated. */
bool pack_source_visit(struct pack_source *src, pack_outline_fn *fn, void *arg, struct fault *why);
/* For FN: append a block of the pack's extent E to OUT. False: it is damaged, and was noted as accepted damage. */
bool pack_source_read_block(struct pack_source *src, const struct extent *e, size_t block, struct buffer *out);

/* Sets *SRC to NULL, which it may be already. */
void pack_source_close(struct pack_source **src);

struct pack_target;

/* Use the staging directory DIR, which is created with the first piece. NULL with WHY. */
struct pack_target *pack_target_open(const char *dir, struct fault *why);
/* Append the id of each complete pack that is staged, as a u64. */
void pack_target_list(const struct pack_target *t, struct buffer *to);
/* False with WHY: the piece is out of order, the pack that it completes is damaged, or the disk is full. */
bool pack_target_add(struct pack_target *t, const struct pack_piece *piece, struct bytes data, struct fault *why);
/* Sync the written part of the arriving pack, so that another file's sync does not wait for it. After a failure, the
 * target must be closed. */
bool pack_target_sync(struct pack_target *t, struct fault *why);
/* Move the packs that were added since the opening to JOURNAL/packs, durably, and remove the staging directory. */
bool pack_target_finish(struct pack_target *t, const char *journal, struct fault *why);
/* Without a source: move all staged packs to the directory PACKS, and keep what is already there. */
bool pack_target_collect(struct pack_target *t, const char *packs, struct fault *why);
/* Complete packs stay staged. Sets *T to NULL, which it may be already. */
void pack_target_close(struct pack_target **t);

#endif
