/* kv_private.h - private to kv*.c. */
#ifndef ROOST_KV_PRIVATE_H
#define ROOST_KV_PRIVATE_H

#include <lmdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

#include "kv.h"
#include "kv_verify.h"

#define KV_READERS_MAX 1024
/* A head and a slot a reader, with what LMDB rounds up. */
#define KV_LOCK_FILE_SIZE ((KV_READERS_MAX + 64) * 64)

struct database;
struct kv_cache;

struct kv {
	MDB_env *env;
	MDB_dbi dbi[KV_TABLES_MAX];
	MDB_dbi names_dbi; /* the table of tables */
	char *names[KV_TABLES_MAX];
	struct kv_cache *cache;         /* kv_cache.c; NULL: every page counts as being in memory */
	bool is_missing[KV_TABLES_MAX]; /* of a reader: the file has no such table, so it is an empty one */
	size_t table_count;
	_Atomic(char *) dir;     /* for paths and messages, on any thread */
	atomic_bool is_nameless; /* a copy: the files there are another process's */
	char *former_dir;        /* which a message may still name; NULL: it has not moved */
	bool is_copy;            /* the content can be rebuilt: what is damaged is set aside */
	bool is_durable, is_temporary;
	const uint8_t *base; /* where the file is mapped; NULL: not known */
	void *lock_map;      /* a second mapping of the lock file; may be NULL */
	size_t map_size, page_size;
	bool has_reserve;             /* the writer's thread */
	atomic_uint_fast64_t held_to; /* the disk has room for the file up to here, kv_hold_room() */
	int fd;                       /* of the file, under an exclusive lock; -1: a reader's */
	atomic_bool has_holes;        /* free pages may have no space on the disk */
	/* WRITE_LOCK is held during a write transaction. TURNSTILE is taken first, so a busy writer cannot starve
	 * others. */
	pthread_mutex_t turnstile, write_lock;
	struct {
		size_t table;
		struct bytes key;     /* empty: commits are not stamped */
		uint64_t next_series; /* the id that replaces the stored one if that series is broken */
	} stamp;
	bool wants_checksums, has_checksums; /* a new file is to get them; this file has them */
	bool is_unusable;                    /* the opening has failed because of the file's content */
	bool defers_values[KV_TABLES_MAX];   /* kv_defer_values() */
	struct kv_sum sum;                   /* without a key: none is kept */
};

/* What to do about a durable file that is damaged. */
#define KV_REMEDY "put a copy in its place, or move it away to begin with nothing"

/* End the process with one line of log: the file's content is not what LMDB has written. A copy is set aside first, so
 * that the next start makes it again. */
[[noreturn]] void kv_damaged(const struct kv *kv, const char *why);

/* kv_open_with_checksums() without the conversion. */
struct kv *kv_open_checked(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                           struct fault *why);
/* kv_open() without any sync, not even of DIR, which exists. */
struct kv *kv_open_in_temporary_dir(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                                    struct fault *why);
void kv_remove_lock_file(const char *dir);
/* Have the status name a file that was set aside in DIR, if there is one. */
void kv_report_set_aside(const char *dir);

/* Damage only makes T fail. It is not logged, and does not end the process. */
void kv_expect_damage(struct kv_txn *t);
/* The number of the commit that T has begun from. */
uint64_t kv_last_commit(const struct kv_txn *t);
/* What a record, and all records of a table, add to the sum. */
uint64_t kv_summand(const struct kv *kv, size_t table, struct bytes key, struct bytes value);
uint64_t kv_sum_table(struct kv_txn *t, size_t table);
/* Before the commit of T, whose records have altered the sum by CHANGE. */
void kv_update_sum(struct kv_txn *t, uint64_t change);

/* Set WHY: the file is not as it must be, by the text. Returns false. */
bool kv_is_damaged(const struct kv *kv, struct fault *why, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/* From now on damage that LMDB trips over, or that shows when a value is looked at, ends the process by kv_damaged().
 */
void kv_guard(struct kv *kv);
void kv_unguard(struct kv *kv);

/* Which store this thread calls LMDB for: what goes wrong then is that store's damage. */
extern thread_local const struct kv *kv_inside;
/* RC = CALL, an expression that calls LMDB for KV. */
#define KV_CALL(kv, rc, call) \
	do { \
		kv_inside = (kv); \
		(rc) = (call); \
		kv_inside = NULL; \
	} while (0)

/* Whether the file FD is sound; an empty one is, and one without LMDB's head, as LMDB refuses that. ONLY_IF_SHORT: look
 * only where the file is shorter than its pages' number says. (It may rightly lack its last pages, where they were
 * freed before they were ever written.) Before LMDB has it open for writing. False with WHY. */
bool kv_check(const struct kv *kv, int fd, bool only_if_short, struct fault *why);

/* Bytes on the disk, and of the map. */
#define KV_RESERVE (512u << 10)

/* Have the reserve, if there is room. */
void kv_take_reserve(struct kv *kv);
struct kv *kv_of(const struct kv_txn *t);
/* TABLE as it was last committed before T began. False: it does not exist. */
bool kv_table_record(struct kv_txn *t, size_t table, struct database *d_r);

/* The commit that the oldest reader sees, if there has been another since. Otherwise SIZE_MAX. */
size_t kv_lagging_reader(struct kv *kv);

/* kv_erase.c: wait until the write transaction has ended, and keep the next from beginning. False with WHY. */
bool kv_pause_writer(struct kv *kv, const atomic_bool *is_stopping, struct fault *why);
void kv_resume_writer(struct kv *kv);
/* Sleep briefly. False with WHY: a reader has been in the way for too long since SINCE_MS. */
bool kv_wait_for_reader(struct kv *kv, uint64_t since_ms, struct fault *why);
bool kv_write_zeros(const struct kv *kv, uint64_t offset, uint64_t n, struct fault *why);

/* kv_free.c: the part of kv_erase() for pages that are free now. */
bool kv_clear_free_pages(struct kv *kv, bool releases, const atomic_bool *is_stopping, struct fault *why);
bool kv_find_holes(const struct kv *kv);
/* On a nearly full disk, allocate the holes that the next transaction will use. WRITE_LOCK is held. */
void kv_back_holes(struct kv *kv);

/* kv_cache.c: the record of the pages that are in memory. */
struct kv_misses;
void kv_cache_open(struct kv *kv);
void kv_cache_close(struct kv *kv);
/* The current period of that record, for kv_cache_has(). */
uint32_t kv_cache_period(void);
/* Whether page NUMBER, which is within the map, is in memory. If not, it is added to MISSES, which may be NULL. */
bool kv_cache_has(const struct kv *kv, uint32_t period, uint64_t number, struct kv_misses *misses);
/* The ranges that were found in memory during a period. A commit does not invalidate them, because the pages that it
 * writes are in memory too. */
struct kv_range;
uint64_t kv_cache_range_id(const struct kv_range *r, uint32_t period);
bool kv_cache_has_range(const struct kv *kv, uint64_t id);
void kv_cache_add_range(const struct kv *kv, uint64_t id);
/* kv_probe.c: store the numbers of up to MAX pages that RANGE needs and that are in memory. Returns their count. */
size_t kv_range_pages(struct kv_txn *t, const struct kv_range *range, uint64_t *pages_r, size_t max);

#endif
