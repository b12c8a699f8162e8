/* record_codec.h - records and configurations to and from bytes, as they are stored (docs/internals/formats.md
 * "Directory"). Pure. */
#ifndef ROOST_DIRECTORY_RECORD_CODEC_H
#define ROOST_DIRECTORY_RECORD_CODEC_H

#include "buffer.h"
#include "record.h"
#include "term.h"

/* Append u8 state, then location and ACL, each a u32 length and bytes. */
void record_encode(struct buffer *to, const struct record *record);
/* *record_r borrows from VALUE; false: damaged. */
bool record_decode(struct bytes value, struct record *record_r);

/* Append u64 epoch, then master and in-sync set, each a u32 length and bytes; then u8 1 if the server is awaited, else
 * 0, and the partitions like the master; what is 0 or empty at the end is left out. */
void term_encode(struct buffer *to, const struct term *term);
bool term_decode(struct bytes value, struct term *term_r);

#endif
