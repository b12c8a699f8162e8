/* store_archived.h - what a partition's index says about the archive. Any thread that may wait for the disk. */
#ifndef ROOST_STORE_CORE_STORE_ARCHIVED_H
#define ROOST_STORE_CORE_STORE_ARCHIVED_H

#include "archive_types.h"
#include "arena.h"

struct archive;
struct store;

/* Read archived messages from A, which may be NULL and outlives S. Call it before other threads use S. */
void store_use_archive(struct store *s, struct archive *a);

/* The first record whose number is above AFTER. OK; GONE: there is none; FAILED with WHY. */
enum store_result store_next_archived(struct store *s, lsn_t after, struct archive_record *r_r, struct fault *why);
/* The bodies that are in use in the object NUMBER, in the order of their places. They live in A. False with WHY. */
bool store_archived_bodies(struct store *s, lsn_t number, struct arena *a, struct archived_body **bodies_r,
                           size_t *count_r, struct fault *why);

#endif
