/* compressed_body.h - a message as zstd frames, one for each ENTRY_BLOCK of it, so that a part can be read without the
 * rest (docs/internals/formats.md, "Entries"). Any thread. */
#ifndef ROOST_STORE_ENTRIES_COMPRESSED_BODY_H
#define ROOST_STORE_ENTRIES_COMPRESSED_BODY_H

#include "arena.h"
#include "buffer.h"

struct compressed_body {
	struct bytes frames; /* empty: the message is stored as it is */
	struct bytes ends;   /* u32 each: where that frame ends in FRAMES */
};

/* MESSAGE at zstd's LEVEL, in A. Empty where that saves less than an eighth: not worth the time of each reading. */
struct compressed_body body_compress(struct bytes message, int level, struct arena *a);
/* Append to TO the SIZE bytes that FRAMES hold. False: they are malformed or hold another number; TO is unchanged.
 * Frames have no checksum, so the caller compares hashes. */
bool body_decompress(struct bytes frames, size_t size, struct buffer *to);
/* Append the content of another program's zstd file to TO, and stop once TO is longer than LIMIT. False: it is damaged.
 */
bool body_decompress_stream(struct bytes file, size_t limit, struct buffer *to);

/* Where the frame of block number BLOCK begins; for the number behind the last, where that one ends. */
uint32_t body_frame_start(struct bytes ends, size_t block);
/* Whether ENDS ascend, and come to STORED bytes. */
bool body_frames_fit(struct bytes ends, uint32_t stored);

#endif
