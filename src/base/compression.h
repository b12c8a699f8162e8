/* compression.h - zstd frames. Any thread. */
#ifndef ROOST_BASE_COMPRESSION_H
#define ROOST_BASE_COMPRESSION_H

#include "buffer.h"

/* Append BLOCK to TO as one frame. False: zstd has failed; TO is unchanged. */
bool compress_frame(struct buffer *to, struct bytes block, int level);
/* Append to TO the SIZE bytes that FRAMES hold. False: they are malformed or hold another number; TO is unchanged.
 * Frames have no checksum, so the caller compares hashes. */
bool decompress_frames(struct bytes frames, size_t size, struct buffer *to);
/* Append the content of another program's zstd file to TO, and stop once TO is longer than LIMIT. False: it is damaged.
 */
bool decompress_stream(struct bytes file, size_t limit, struct buffer *to);
/* Free the contexts of zstd that are not in use. One for compressing takes about a megabyte. */
void compression_free_spares(void);

#endif
