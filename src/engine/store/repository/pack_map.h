/* pack_map.h - how a point stores its packs by block (docs/internals/backups.md, "Blocks").
 *
 * Each block is sealed under a key of its own, and is stored with others in a *block chunk*. A pack's *map* is a file
 * of the point. It has a row with the place and the key of each block, and then the tail of the pack. */
#ifndef ROOST_STORE_REPOSITORY_PACK_MAP_H
#define ROOST_STORE_REPOSITORY_PACK_MAP_H

#include "extent.h"
#include "pack_copy.h"
#include "repository.h"

#define MAP_SUFFIX ".map"
#define MAP_ROW_SIZE 64
#define BLOCK_ID_SIZE 16
#define BLOCK_SECRET_SIZE 16
/* The `format` among the files of a partition with maps. Earlier releases refuse that record, which has no chunks. */
#define FILES_FORMAT_MAPS 2

struct mapped_block {
	uint8_t id[BLOCK_ID_SIZE];
	uint8_t secret[BLOCK_SECRET_SIZE];
	uint64_t hash;         /* of its bytes in the pack */
	uint64_t position;     /* in the pack */
	uint32_t length;       /* in the pack */
	uint32_t chunk;        /* the number of its block chunk; 0: the member had no intact copy */
	uint32_t offset, size; /* in that chunk */
};

/* ---- pack_map.c. Any thread. ---- */

/* The id of block number BLOCK of E. It stays the same when the block is copied to another extent or pack. */
void mapped_block_identify(const struct extent *e, size_t block, uint8_t id_r[BLOCK_ID_SIZE]);
/* Append the row of B. */
void mapped_block_write(struct buffer *to, const struct mapped_block *b);
/* Take the next row from ROWS. False: it is incomplete or invalid. */
bool mapped_block_read(struct bytes *rows, struct mapped_block *b_r);
/* Append STORED, the bytes of B in its pack, as they are in a block chunk. */
void mapped_block_seal(const struct mapped_block *b, struct bytes stored, bool compresses, struct buffer *to);
/* The inverse, from the content of B's block chunk. False: the block is damaged. */
bool mapped_block_unseal(const struct mapped_block *b, struct bytes chunk, struct buffer *to);

/* ---- map_upload.c ---- */

struct map_upload {
	struct repository_run *run;
	const json_t *earlier;   /* the files of the partition's previous full backup that are still stored */
	const struct map *whole; /* those that are complete packs, by the pack's id */
	json_t *files;           /* gets the records of the new one's packs */
	uint64_t packed_bytes;   /* of the partition */
	struct pack_damage *damage;
};
/* A backup_reader_fn for a struct map_upload. It reads and uploads only the blocks that the earlier files lack. */
bool map_upload_packs(struct pack_source *src, void *arg, struct fault *why);

/* ---- map_download.c ---- */

struct placed_block {
	struct mapped_block block;
	const char *pack; /* the path */
};

/* The blocks that one block chunk provides. */
struct block_span {
	const struct placed_block *at;
	size_t count;
};

/* The path of the pack whose map is at PATH. */
const char *map_pack_path(const char *path, struct arena *a);
/* Create the pack of the downloaded map at PATH, whose record is FILE, without its blocks. They are appended to BLOCKS
 * as struct placed_block. A owns their path. */
bool map_begin_pack(const json_t *file, const char *path, struct buffer *blocks, struct arena *a, struct fault *why);
/* Sort BLOCKS by their places in the block chunks. */
void map_sort_blocks(struct buffer *blocks);
/* Whether the packs have all blocks of SPAN already. Any thread, as the next. */
bool map_has_blocks(struct block_span span);
/* Write SPAN to the packs, from the content of its CHUNK. *LOST_R bytes are damaged, and are replaced by filler. */
bool map_place_blocks(struct block_span span, struct bytes chunk, size_t *lost_r, struct fault *why);

#endif
