/* bulk_io.h - reading and writing large files in sequence, in aligned requests that can bypass the page cache.
 *
 * A copy of all mail would otherwise displace the pages that clients need, and pay for a new page with each one that it
 * reads or writes. Where the file system refuses direct I/O, the page cache is used. One thread at a time. */
#ifndef ROOST_STORE_PACK_BULK_IO_H
#define ROOST_STORE_PACK_BULK_IO_H

#include "bytes.h"
#include "fault.h"

/* A part of one file, which is either read or written. Zero-initialize. */
struct bulk_buffer {
	void *mapping;
	uint8_t *p;
	uint64_t offset; /* of P in the file */
	size_t n;
	bool is_direct;
};

/* Use B for FD, whose reads and writes must all go through B from now on. False with WHY: there is no memory. */
bool bulk_begin(struct bulk_buffer *b, int fd, bool is_direct, struct fault *why);
void bulk_fini(struct bulk_buffer *b);

/* Like file_pread(). An unreadable sector beside the N bytes is no error. */
bool bulk_read(struct bulk_buffer *b, int fd, uint8_t *to, size_t n, uint64_t offset, const char *path,
               struct fault *why);
/* Append DATA to FD, which was empty at bulk_begin(). Unless IS_LAST, its end may stay in B. Nothing is synced. */
bool bulk_append(struct bulk_buffer *b, int fd, struct bytes data, bool is_last, const char *path, struct fault *why);

#endif
