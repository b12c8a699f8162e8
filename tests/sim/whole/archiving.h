/* archiving.h - the schedules of --archive, in which the real archiver works with simulated buckets. */
#ifndef ROOST_TESTS_WHOLE_ARCHIVING_H
#define ROOST_TESTS_WHOLE_ARCHIVING_H

#include "buffer.h"

#define BUCKETS_MAX 3

struct whole_member;

struct stored_object {
	struct stored_object *next;
	char *name;
	struct buffer content;
	bool exists;
	bool was_deleted; /* at any time, even before it existed */
};

enum bucket_fault { BUCKET_DOWN, BUCKET_SLOW, BUCKET_FULL, BUCKET_LOSES_ANSWERS, BUCKET_TIMES_OUT, BUCKET_FAULTS };

struct bucket {
	struct stored_object *objects;
	uint64_t until[BUCKET_FAULTS];
};

/* Events that a series of schedules must have had. */
enum archive_count {
	COUNT_UPLOADS,
	COUNT_DELETIONS,
	COUNT_STUBS,
	COUNT_RECALLED,
	COUNT_LATE_REQUESTS,
	COUNT_UPLOAD_FAILOVERS,
	COUNT_DELETION_FAILOVERS,
	ARCHIVE_COUNTS,
};

struct archive_world {
	bool is_on, is_shared, is_healed;
	struct bucket buckets[BUCKETS_MAX];
	struct late_request *late; /* in the order of their times */
	uint64_t recall_until;
	struct whole_member *victim; /* of a fault at STRIKE_AT, in the middle of its request; NULL: none */
	uint64_t strike_at;

	uint64_t changes;                  /* of all buckets */
	const struct whole_member *master; /* the latest that has acted */
	uint64_t counts[ARCHIVE_COUNTS];
};

/* ---- bucket.c ---- */

struct bucket *bucket_of(const struct whole_member *m);
/* Never NULL. */
struct stored_object *bucket_find(struct bucket *b, const char *name);
/* Let the abandoned requests that are due take effect. */
void buckets_run(void);
void buckets_fini(void);

/* ---- archiving.c ---- */

/* Inject a random fault of a bucket, or act as the operator. */
void archiving_fault(void);
/* M begins to upload or delete an object. */
void archiving_note_request(struct whole_member *m, bool is_upload);
/* Inject the fault that archiving_note_request() has planned, if it is due. */
void archiving_strike(void);
void archiving_heal(void);
/* After every step, for each living member. */
void archiving_check(struct whole_member *m);
/* At rest: whether each member has its objects and reports no problem, and all garbage is deleted. */
bool archiving_is_settled(void);
/* Whether none of the COUNTS of a series is 0. The second also prints them. */
bool archiving_has_all(const uint64_t counts[ARCHIVE_COUNTS]);
bool archiving_report(const uint64_t counts[ARCHIVE_COUNTS]);

#endif
