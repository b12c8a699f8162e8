/* store_archived.h - what a partition's index says about the archive. Any thread that may wait for the disk. */
#ifndef ROOST_STORE_CORE_STORE_ARCHIVED_H
#define ROOST_STORE_CORE_STORE_ARCHIVED_H

#include "archive_types.h"
#include "arena.h"

struct archive;
struct archive_read;
struct store;

/* Read archived messages from A, which may be NULL and outlives S. Call it before other threads use S. */
void store_use_archive(struct store *s, struct archive *a);
struct archive *store_archive(const struct store *s);
/* All zero if the index cannot be read. The writer may call it too. */
struct archive_totals store_archive_totals(struct store *s);

/* These four return OK; GONE: there is no such record; or FAILED with WHY. */
enum store_result store_archived(struct store *s, lsn_t number, struct archive_record *r_r, struct fault *why);
enum store_result store_archived_by_id(struct store *s, const uint8_t id[ARCHIVE_ID_SIZE], struct archive_record *r_r,
                                       struct fault *why);
/* The first record after the position AFTER in that order; and the same by number. */
enum store_result store_walk_archived(struct store *s, enum archive_order order, lsn_t after,
                                      struct archive_record *r_r, struct fault *why);
enum store_result store_next_archived(struct store *s, lsn_t after, struct archive_record *r_r, struct fault *why);
/* The bodies that are in use in the object NUMBER, in the order of their places. They live in A. False with WHY. */
bool store_archived_bodies(struct store *s, lsn_t number, struct arena *a, struct archived_body **bodies_r,
                           size_t *count_r, struct fault *why);

/* Where the bytes of a stub are. */
struct body_location {
	struct archived_body body;
	struct archive_record record; /* unless there is a copy */
	lsn_t copy;                   /* the local body that a recall has made; 0: none */
};
/* The place lives in A. False: BODY was never archived, or, without MAY_WAIT, its record is not in memory. */
bool store_locate_body(struct store *s, lsn_t body, bool may_wait, struct arena *a, struct body_location *l_r);
/* False: BODY is known not to be in the archive. It never waits. */
bool store_may_be_archived(struct store *s, lsn_t body);
/* archive_read() from the archive of S, which may have none. */
bool store_read_archived(struct store *s, const struct archive_read *r, bool may_wait, struct buffer *to,
                         struct fault *why);

#endif
