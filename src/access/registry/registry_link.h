/* registry_link.h - the registry's interface for the code that connects the copies: the MUPDATE client, the mupdate
 * server, and etcd. Any thread. Callbacks run on the registry's thread, in the order of the calls. */
#ifndef ROOST_REGISTRY_REGISTRY_LINK_H
#define ROOST_REGISTRY_REGISTRY_LINK_H

#include "copy_age.h"
#include "registry.h"
#include "registry_batch.h"
#include "registry_horizon.h"
#include "registry_source.h"

/* The MUPDATE extension's level that has the registry's commands. */
#define REGISTRY_LEVEL 5
/* A daemon's XREGPUT with a tag that begins with this letter may be answered after later commands. */
#define REGISTRY_UNORDERED_TAG "W"
/* A page of records ends with the first one that crosses this size. */
#define REGISTRY_PAGE_BYTES (256u << 10)
/* The longest string of those commands and their answers. */
#define REGISTRY_MAX_STRING (1u << 20)

enum registry_state {
	REGISTRY_DETACHED, /* the directory is not connected */
	REGISTRY_LOADING,  /* the copies are being compared */
	REGISTRY_CURRENT,
};
/* It takes effect after the merges before it. */
void registry_set_state(enum registry_state state);
/* Whether this process's first synchronization is in progress. */
bool registry_is_loading(void);

/* For the events of the connection to the directory. */
struct copy_age *registry_age(void);

/* Answers reads while the copy is loading or behind. A function that returns false does not know the answer yet, and
 * has counted a miss (on_demand.h). The read then fails, unless the copy is complete. */
struct registry_stand_in {
	bool (*is_available)(void *arg); /* for the calling thread */
	/* The copy is behind, and the stand-in is not available. Returns whether this thread's reads should count
	 * misses until it is. */
	bool (*request)(void *arg);
	/* Append the record's line; nothing, or version 0, if there never was one. */
	bool (*get)(void *arg, struct bytes key, struct buffer *line_r);
	bool (*scan)(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg);
	void *arg;
};
/* STAND_IN is lent until the next call; NULL: none. */
void registry_set_stand_in(const struct registry_stand_in *stand_in);
bool registry_has_stand_in(void);

struct registry_link {
	/* Pass REQUEST on, and call registry_answer(ID). NULL: this copy is the master, and commits locally. */
	void (*commit)(uint64_t id, struct bytes request);
	/* Pass on records that were new to this copy. May be NULL. */
	void (*offer)(struct bytes batch);
	/* The copy has stored these records. May be NULL. */
	void (*changed)(struct bytes batch);
	/* The copy has dropped these tombstones. May be NULL. */
	void (*forgotten)(struct bytes batch);
};
/* LINK lives for ever. */
void registry_set_link(const struct registry_link *link);
/* WHY is NULL after a success, and a FAULT_TAKEN if a record had another version. The records concerned were merged
 * before. */
void registry_answer(uint64_t id, const struct fault *why);

/* Commit a checked REQUEST (registry_batch.h), with the results of registry_answer(). */
void registry_commit(struct bytes request, registry_done_fn *done, void *arg);
/* Like registry_offer(), for a checked BATCH that comes from the directory. An empty one only waits for its turn. */
void registry_merge(struct bytes batch, registry_done_fn *done, void *arg);
/* Whether the versions in REQUEST are those of the snapshot T. If so, append its changes with a new version. */
bool registry_stamp(struct registry_txn *t, struct bytes request, struct buffer *batch);

/* Comparing copies. Each key belongs to a bucket, whose digest covers the keys and versions in it. */

#define REGISTRY_BUCKETS 1024
/* Where the horizon begins in the answer to XREGFOLLOW, after the digests and a blank. */
#define REGISTRY_HORIZON_OFFSET (REGISTRY_BUCKETS * 16 + 1)

/* The digest of a bucket is the exclusive or of these. */
uint64_t registry_line_digest(const struct registry_line *line);
/* T is a snapshot. False: it cannot be read. */
bool registry_digests(struct registry_txn *t, uint64_t digests_r[REGISTRY_BUCKETS]);
/* Append a page of the buckets whose byte in WANTED is '1'. POSITION starts empty, and is set for the next page; it is
 * empty again after the last. It is text. False: the snapshot T cannot be read. */
bool registry_export_buckets(struct registry_txn *t, struct bytes wanted, struct buffer *position,
                             struct buffer *batch);

/* Catching up. The mupdate server indexes this many of its newest records by their versions. */
#define REGISTRY_MAX_RECENT 100000

/* Keep that index from now on. */
void registry_index_recent(void);
/* Set POSITION to a little before the newest version in the snapshot T. It is empty if T has no records. */
void registry_recent_position(struct registry_txn *t, struct buffer *position);
/* Like registry_export_buckets(), for the records of that index from POSITION on. */
bool registry_export_recent(struct registry_txn *t, struct buffer *position, struct buffer *batch);

/* Begins the refusal of an offer that `restrict_backends` does not accept. */
#define REGISTRY_AHEAD "[XAHEAD] "

#endif
