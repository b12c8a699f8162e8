/* journal.h - the append-only log of a partition: segments of batches of entries (docs/internals/formats.md,
 * "Journal").
 *
 * A batch is what one flush writes and syncs. A batch is begun only after the one before it was synced, so a crash can
 * tear the last batch only, and its valid beginning is kept; any other damage is corruption, which is told and never
 * cut.
 *
 * Of old segments only entries with live bodies need be kept: these are *sparse*. All others are *whole*; a whole one
 * in front of a sparse one is no use to a follower.
 *
 * BUGS: 8 bytes of memory for each entry of the whole segments that are looked at. */
#ifndef ROOST_STORE_JOURNAL_JOURNAL_H
#define ROOST_STORE_JOURNAL_JOURNAL_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "arena.h"
#include "buffer.h"
#include "pace.h"
#include "segment.h"

/* Held by who reads bodies that an index snapshot of his names. */
struct journal_pin {
	struct journal_pin *older, *newer;
	uint64_t generation;
};

struct batch {
	struct arena arena; /* heads (and copied bodies) */
	struct store_entry *entries;
	size_t count, cap;
	uint64_t bytes; /* padded */
};

/* How to find out whether bytes of a file are in memory. */
enum journal_probe {
	JOURNAL_PROBE_NOWAIT,  /* preadv2() with RWF_NOWAIT, until the file system refuses it */
	JOURNAL_PROBE_MINCORE, /* mincore() on the mapping, as on overlayfs */
	JOURNAL_PROBE_NONE,    /* they always are: tmpfs */
};

/* Whether HEAD is well-formed, and with CHECK_BODY whether BODY belongs to it. False with WHY. */
typedef bool journal_check_fn(struct bytes head, struct bytes body, bool check_body, struct fault *why);

struct journal {
	char *dir;
	journal_check_fn *check;
	uint64_t segment_size;
	_Atomic uint64_t fitted_size; /* of new segments: segment_size, or less in a small store (store_room.h) */
	struct segment **segments;    /* in order; the pointers stay */
	size_t count, cap;
	struct store_epoch *epochs;
	size_t epoch_count, epoch_cap;
	lsn_t last;
	atomic_uint_fast64_t durable; /* written by the writer only */
	lsn_t first_whole;            /* from here on all entries are there; guarded by the lock */
	struct batch pending, flushing;
	struct segment *flush_to; /* the last, while is_flushing: the flusher cannot look into SEGMENTS, which
	                             compaction moves */
	bool is_reader;
	bool has_tail;       /* after opening: bytes behind the last entry, for journal_settle() */
	uint64_t last_batch; /* after opening: where the last batch of the last segment begins, for the same; 0: there
	                        is none */
	struct pace *pace;   /* for journal_verify_segment(); lent; NULL: at full speed */
	bool has_spare;      /* there is a file "spare" (journal_room.c) */
	bool is_in_spare;    /* the last segment was it */
	bool is_unnamed;     /* the last segment is still the file "new"; constant during a flush */
	lsn_t closed_first;  /* the first LSN of the segment that was the last before it */
	bool is_flushing, is_failed;
	struct fault failure;
	uint64_t flushes, flushed_bytes, flush_ns, entries;
	_Atomic uint64_t step_ms; /* when the naming of a segment last made progress, by clock_mono_ms() */
	uint64_t flushing_ns;     /* of the flush under way, written by the flusher */
	uint64_t average_batch;   /* bytes, of recent flushes; written by the flusher */
	pthread_mutex_t lock;     /* guards segments, count, retired, and the offsets, against views */
	struct segment *retired;  /* cut off or replaced, newest first */
	pthread_mutex_t pin_lock; /* guards the pins and generation; taken before the other */
	struct journal_pin *oldest_pin, *newest_pin;
	uint64_t generation; /* grows with each journal_replace() */
	_Atomic enum journal_probe probe;
};

/* Open or create DIR; nothing that is there is changed. False with WHY. */
bool journal_open(struct journal *j, const char *dir, uint64_t segment_size, bool is_reader, journal_check_fn *check,
                  struct fault *why);
/* Entries up to KNOWN were whole once. If they still are, cut what the last flush left torn (and log it). False with
 * WHY: they are not, nothing was cut; or it could not be. */
bool journal_settle(struct journal *j, lsn_t known, struct fault *why);
/* False with WHY: the journal ends before KNOWN, an entry that was applied. */
bool journal_reaches(const struct journal *j, lsn_t known, struct fault *why);
void journal_close(struct journal *j);
/* Make sure that a batch of BYTES fits the last segment, by beginning a new one if need be; on a full disk of the room
 * that is kept back, if MAY_USE_SPARE. STORE_OK, NO_SPACE, FAILED. */
enum store_result journal_reserve(struct journal *j, uint64_t bytes, bool may_use_spare, struct fault *why);
/* Have that room, before anything is added that needs some. */
bool journal_keep_spare(struct journal *j, struct fault *why);
/* Continue in a new, small segment, so that all entries so far can be compacted. Nothing is pending or being flushed.
 * False with WHY: there is no room, or the journal has failed. */
bool journal_close_segment(struct journal *j, struct fault *why);
/* Remove the spare until journal_keep_spare() is called again. */
void journal_drop_spare(struct journal *j);
/* Whether the last segment is there that there was; and before it is removed. */
bool journal_has_newest(const struct journal *j, struct fault *why);
bool journal_forget_newest(const struct journal *j, struct fault *why);
/* It is in use, and half gone. */
bool journal_is_short(const struct journal *j);
/* Whether BYTES more have to wait until what is pending is flushed: the segment is full. */
bool journal_must_flush(const struct journal *j, uint64_t bytes);
/* Append the next entry: HEAD and BODY as they are (BODY is lent until the flush is done, or copied if COPY_BODY).
 * False: it does not fit what was reserved. */
bool journal_append(struct journal *j, epoch_t epoch, struct bytes head, struct bytes body, bool copy_body);
/* Take back everything that was appended and not begun to be flushed. */
void journal_drop_pending(struct journal *j);
bool journal_flush_begin(struct journal *j);
void journal_flush_run(struct journal *j);
bool journal_flush_done(struct journal *j, struct fault *why);
/* See store_is_in_place(). */
bool journal_is_in_place(struct journal *j, struct fault *why);
/* Drop all entries after LSN, on the disk, too. A crash leaves all of the suffix, or a shorter one, or none. */
enum store_result journal_truncate_after(struct journal *j, lsn_t lsn, struct fault *why);
epoch_t journal_epoch_at(const struct journal *j, lsn_t lsn);
/* The last entry that both have: of one LSN and one epoch. 0: there is none. */
lsn_t journal_common(const struct journal *a, const struct journal *b);

/* Bytes of durable entry LSN, in mapped memory. Any thread that has a pin, which is taken before the index snapshot
 * that names the entry: the memory lives as long as the pin. The writer's thread needs none, and the memory lives until
 * its next journal_replace(). False with WHY: there is none, or its header is damaged. Checksums are entry_read()'s. */
bool journal_find(struct journal *j, lsn_t lsn, struct bytes *head_r, struct bytes *body_r, struct fault *why);
/* Where durable entry LSN is. Any thread. Unless FOUND, WHY says why. */
enum journal_place {
	JOURNAL_FOUND,
	JOURNAL_DAMAGED, /* it should be there, but its header is not */
	JOURNAL_NOWHERE, /* there is no such entry (any more) */
};
enum journal_place journal_locate(struct journal *j, lsn_t lsn, struct segment **s_r, uint64_t *off_r,
                                  struct fault *why);
/* The first LSN from FROM on that no sparse segment leaves out; it may be beyond the last entry. With a pin. */
lsn_t journal_next(struct journal *j, lsn_t from);
/* journal_repair.c: where entry LSN of N bytes belongs, also if its header is damaged; and writing RAW there, synced.
 */
enum journal_place journal_place_for(struct journal *j, lsn_t lsn, uint64_t n, struct segment **s_r, uint64_t *at_r,
                                     struct fault *why);
bool journal_put_back(struct journal *j, struct segment *s, lsn_t lsn, uint64_t at, struct bytes raw,
                      struct fault *why);
/* Append to TO the bytes of durable entry LSN's head, or its body, from FROM on, at most N, read from the file: a disk
 * that cannot read them is a fault. Any thread. False with WHY: there is none, or unreadable; TO may have grown room,
 * not bytes. */
enum journal_part { JOURNAL_HEAD, JOURNAL_BODY };
bool journal_read(struct journal *j, lsn_t lsn, enum journal_part part, uint64_t from, size_t n, struct buffer *to,
                  struct fault *why);
/* The same in two steps, for several reads of one entry. A reader is valid as long as the caller's pin. Unless
 * MAY_WAIT, both functions also fail where they would have to wait for the disk; WHY is not reliable then. EXPECTED
 * is an estimate of how many bytes from the start of the entry will be read, or 0: a few take a single system call.
 * With an estimate, the entry may be found by a hint, so the caller must check what it reads against the index. */
#define JOURNAL_AHEAD_MAX 16384
struct journal_reader {
	struct journal *journal;
	struct segment *segment;
	uint64_t off;
	struct entry_header header;
	bool may_wait;
	size_t ahead_size;
	uint8_t ahead[JOURNAL_AHEAD_MAX]; /* the file's bytes from OFF on */
};
bool journal_reader_open(struct journal_reader *r, struct journal *j, lsn_t lsn, size_t expected, bool may_wait,
                         struct fault *why);
bool journal_reader_read(const struct journal_reader *r, enum journal_part part, uint64_t from, size_t n,
                         struct buffer *to, struct fault *why);
/* Whether entry LSN is in memory, judging by its first SIZE bytes. It starts no read. With a pin. */
bool journal_is_in_memory(struct journal *j, lsn_t lsn, uint64_t size);
/* Start to read the entries from FIRST to LAST, for a caller that needs them in another order. Any thread. */
void journal_request(struct journal *j, lsn_t first, lsn_t last);
/* Bytes from entry LSN on. A segment that was not scanned yet counts in full. Writer's thread. */
uint64_t journal_bytes_from(struct journal *j, lsn_t lsn);
/* P is the caller's, until journal_unpin(). Any thread. */
void journal_pin(struct journal *j, struct journal_pin *p);
void journal_unpin(struct journal *j, struct journal_pin *p);
/* Put the sparse segment WITH in the place of those that it covers; none is the last. Writer's thread. */
void journal_replace(struct journal *j, struct segment *with);
/* Where the segment begins behind which one from FIRST on comes; 0: there is none. */
lsn_t journal_first_before(const struct journal *j, lsn_t first);
/* The first segment whose file is missing; NULL: none. The last is only after a cut, and counts once there is one
 * behind it. */
const struct segment *journal_gap(const struct journal *j);
uint64_t journal_used(struct journal *j);
/* First LSN from which on no entry is missing. Any thread. */
lsn_t journal_first_whole(struct journal *j);
/* The newest index by which entries were dropped: in an older one they may be alive. 0: none were, or it is not known.
 */
lsn_t journal_dropped(const struct journal *j);
/* Bytes in segments that begin after LSN. */
uint64_t journal_used_after(const struct journal *j, lsn_t lsn);
/* Check all of segment I, batch by batch; each finding is a line on OUT, if there is one. Returns the findings. */
uint64_t journal_verify_segment(struct journal *j, size_t i, lsn_t last, FILE *out);

#endif
