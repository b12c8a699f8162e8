/* compressed_body.h - the bodies that versions at format levels 5 and 6 compressed in the journal, with one zstd frame
 * for each ENTRY_BLOCK (docs/internals/formats.md, "Entries"). Pure. */
#ifndef ROOST_STORE_ENTRIES_COMPRESSED_BODY_H
#define ROOST_STORE_ENTRIES_COMPRESSED_BODY_H

#include "bytes.h"

/* Where the frame of block number BLOCK begins; for the number behind the last, where that one ends. */
uint32_t body_frame_start(struct bytes ends, size_t block);
/* Whether ENDS ascend, and come to STORED bytes. */
bool body_frames_fit(struct bytes ends, uint32_t stored);

#endif
