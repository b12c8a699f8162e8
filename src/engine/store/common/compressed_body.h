/* compressed_body.h - zstd frames: the blocks of packs and checkpoints, and the bodies that versions at format levels 5
 * and 6 compressed in the journal, with one frame for each ENTRY_BLOCK (docs/internals/formats.md, "Entries"). Any
 * thread. */
#ifndef ROOST_STORE_ENTRIES_COMPRESSED_BODY_H
#define ROOST_STORE_ENTRIES_COMPRESSED_BODY_H

#include "buffer.h"

/* Append BLOCK to TO as one frame. False: zstd has failed; TO is unchanged. */
bool body_add_frame(struct buffer *to, struct bytes block, int level);
/* Append to TO the SIZE bytes that FRAMES hold. False: they are malformed or hold another number; TO is unchanged.
 * Frames have no checksum, so the caller compares hashes. */
bool body_decompress(struct bytes frames, size_t size, struct buffer *to);
/* Append the content of another program's zstd file to TO, and stop once TO is longer than LIMIT. False: it is damaged.
 */
bool body_decompress_stream(struct bytes file, size_t limit, struct buffer *to);
/* Free the contexts of zstd that are not in use. One for compressing takes about a megabyte. */
void body_free_spare_contexts(void);

/* Where the frame of block number BLOCK begins; for the number behind the last, where that one ends. */
uint32_t body_frame_start(struct bytes ends, size_t block);
/* Whether ENDS ascend, and come to STORED bytes. */
bool body_frames_fit(struct bytes ends, uint32_t stored);

#endif
