/* archive_read.h - reading archived messages by range, through a cache in memory that also reads ahead. Any thread. */
#ifndef ROOST_STORE_ARCHIVE_ARCHIVE_READ_H
#define ROOST_STORE_ARCHIVE_ARCHIVE_READ_H

#include "archive.h"

/* SIZE bytes from OFFSET of a message. The range is within the message, and not empty. */
struct archive_read {
	struct archive_object object;
	struct archived_body body;
	uint64_t offset;
	size_t size;
	/* Optional hints, which save requests. */
	uint64_t until;   /* the caller will continue up to this offset */
	bool is_download; /* it will read the neighbouring messages too */
};

/* Append the range to TO. Every block is authenticated, and a complete message is compared with its hash. False with
 * WHY, and TO is unchanged. Without MAY_WAIT, that only means that the bytes are not in memory. */
bool archive_read(struct archive *a, const struct archive_read *r, bool may_wait, struct buffer *to, struct fault *why);
/* Request the beginning of the range if there is room, without waiting for it. It may read the key file. */
void archive_read_ahead(struct archive *a, const struct archive_read *r);
/* The next of the latest objects that reads have found missing, changed or without a key. Each partition has its own
 * POSITION, which begins at 0. False: there is none. */
bool archive_next_suspect(struct archive *a, uint64_t *position, uint8_t id_r[ARCHIVE_ID_SIZE]);

/* Replace the content of TO with all of O. False: the cache does not have it complete and intact. */
bool archive_cached_copy(struct archive *a, const struct archive_object *o, struct buffer *to);

/* After a failed read, wait until the member has fetched O from another member into the cache. PARTITION identifies
 * the caller's store. False: no member has provided it in time. */
bool archive_await_copy(struct archive *a, const void *partition, const struct archive_object *o);
/* The object for which a reader of PARTITION has waited longest. False: none waits. */
bool archive_next_wanted(struct archive *a, const void *partition, struct archive_object *o_r);
/* End the waits for O. CONTENT is given; it is all of O, or empty if there is no copy. */
void archive_provide(struct archive *a, const struct archive_object *o, struct buffer content);

/* For archive.c. Freeing the cache cancels the archive's requests, and must precede closing its object store. */
struct archive_cache *archive_cache_new(struct archive *a);
void archive_cache_free(struct archive_cache **c);
void archive_cache_metrics(struct archive_cache *c, struct buffer *to);

#endif
