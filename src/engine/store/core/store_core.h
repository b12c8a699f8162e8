/* store_core.h - struct store: a journal, and the index that follows it. It compiles only inside the store.
 *
 * The parts above core/ keep their state behind the opaque pointers at its end. */
#ifndef ROOST_STORE_CORE_STORE_CORE_H
#define ROOST_STORE_CORE_STORE_CORE_H

#include <pthread.h>
#include <stdatomic.h>

#include "journal.h"
#include "kv.h"
#include "map.h"
#include "number_set.h"
#include "packs.h"
#include "store_state.h"
#include "store_tidy.h"

/* Views that are open, and whether one may be opened. */
struct store_readers {
	pthread_mutex_t lock; /* guards the others */
	size_t views;
	bool is_barred; /* the partition is being reopened */
};

/* store_level.c */
struct store_level {
	atomic_uint_fast64_t reached; /* store_format_level() */
	uint64_t next;                /* once the open transaction is committed; 0: as it is */
};

/* store_term.h: the newest EPOCH entry. */
struct store_newest_term {
	bool exists;
	struct store_term newest;
	char *text;        /* holds its strings */
	struct buffer ids; /* of the newest terms, in the form of the index */
};

/* store_digest.c: the digests seen, and where the next slice begins. */
struct store_digest {
	lsn_t lsn;
	bool differs; /* the newest, in all records */
	uint64_t differences;
	char *mailbox; /* in which one was found last; owned */
	mailbox_id_t next_mailbox;
	uint32_t next_uid;
};

/* store_room.c: the large changes since the last commit. */
struct store_room {
	uint64_t changed; /* messages */
	uint64_t records; /* bytes of their records in the index */
};

/* store_tidy.c */
struct store_tidying {
	bool is_due, may_convert;
	struct store_stripping stripping;
	unsigned rows_waits;   /* steps that have waited for the pages of the next rows to convert */
	int64_t rows_retry_ms; /* after a failure, no rows are converted before this monotonic time */
};

/* store_damage.c: entries that the member has yet to check. */
struct store_suspects {
	pthread_mutex_t lock;
	struct number_set entries;
};

struct store {
	char *dir, *salvage_dir;
	uint64_t map_size; /* as in struct store_options */

	struct journal journal;
	struct packs *packs;
	struct archive *archive; /* NULL: none is configured */
	struct kv *kv;
	bool has_open_turn;
	struct map changed; /* the set of mailboxes whose messages have changed since summaries were last made */
	atomic_uint_fast64_t applied;
	bool is_failed;
	struct fault failure;
	_Atomic bool is_full; /* what adds to it is refused */
	/* store_release_reserves() has removed COMPACTION_RESERVE, and nobody has tried to take it again. */
	_Atomic bool has_released_reserve;
	_Atomic uint64_t reserve_size; /* that this file should have */
	bool fits_segments;            /* journal_segment_size is not set */
	uint64_t freed;                /* bytes of bodies that nothing refers to any more, since the opening */
	atomic_uint_fast64_t repaired; /* entries put back, since the opening */
	_Atomic lsn_t restored;        /* from a backup, up to here; 0: it was not, or a term has begun since */

	struct store_readers readers;
	struct store_level level;
	struct store_room room;
	struct store_newest_term term;
	struct store_digest digest;
	struct store_tidying tidy;
	struct store_suspects suspects;

	/* NULL in a store that is only read. */
	struct store_turn *turn;         /* changes/ */
	struct store_transfer *transfer; /* transfer/ */
};

/* Initialize S, which is zeroed, for the partition in DIR. The caller opens its journal and its index. */
void store_init(struct store *s, const char *dir);
/* Open the packs in DIR, which is usually that of the journal. False with WHY. */
bool store_open_packs(struct store *s, const char *dir, uint64_t map_size, bool is_reader, struct fault *why);
/* Note the mailboxes that a commit has changed. */
void store_note_changes(struct store *s, const struct store_changes *changes);
/* Close the journal and the index where they are open. They may be opened again. */
void store_close_files(struct store *s);
/* Close them, and free all that S owns except for the state of other parts. */
void store_fini(struct store *s);

/* Between these two calls the partition is not reopened, and replaced segments are not freed. PIN is the caller's.
 * False with WHY: it is being reopened. Any thread. */
bool store_enter_reader(struct store *s, struct journal_pin *pin, struct fault *why);
void store_leave_reader(struct store *s, struct journal_pin *pin);
/* Refuse readers, unless there is one: then the result is false. Admit them again. */
bool store_bar_readers(struct store *s);
void store_admit_readers(struct store *s);

#endif
