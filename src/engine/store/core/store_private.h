/* store_private.h - struct store, for the files of store/ that look into it. */
#ifndef ROOST_STORE_PRIVATE_H
#define ROOST_STORE_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "journal.h"
#include "kv.h"
#include "store.h"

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

/* store_turn.c: the master's open turn. */
struct store_turn {
	bool is_open;
	struct kv_txn *txn;
	epoch_t epoch;
	lsn_t first;
	size_t count;                /* entries, in the pending or flushing batch */
	uint64_t numbers;            /* store_turn_numbers() */
	uint64_t changed;            /* messages of large changes (store_room.c) */
	uint64_t records;            /* and bytes of their records in the index */
	bool is_flushed;             /* its flush has begun */
	struct store_entry *entries; /* a copy of the rows, as long as the turn */
	struct arena arena;          /* heads and rows */
	struct store_changes changes;

	/* The intent at hand, until one of its entries carries its id and ANSWER; NULL: none has to. */
	const struct intent *operation;
	const struct intent_answer *answer;
	const struct intent_event *event; /* of the current intent; NULL: it causes none */

	/* ops_limit.c: of the current intent, including those that it consists of. */
	struct user_limits limits;
	struct limit_hit limit_hit;
};

/* store_term.h: the newest EPOCH entry. */
struct store_newest_term {
	bool exists;
	struct store_term newest;
	char *text;        /* holds its strings */
	struct buffer ids; /* of the newest terms, in the form of the index */
};

/* index/store_digest.c: the digests seen, and where the next slice begins. */
struct store_digest {
	lsn_t lsn;
	bool differs; /* the newest, in all records */
	uint64_t differences;
	char *mailbox; /* in which one was found last; owned */
	mailbox_id_t next_mailbox;
	uint32_t next_uid;
};

/* index/store_checkpoint.c */
struct store_checkpoints {
	atomic_uint_fast64_t newest; /* 0: none */
	uint64_t newest_bytes;       /* of its file */
	lsn_t older;                 /* the one kept beside it; 0: none */
	uint64_t journaled;          /* bytes after the newest, before the flushes counted from FLUSHED_BEFORE on */
	uint64_t flushed_before;
	struct checkpoint_job *job; /* being made; NULL: none */
};

/* transfer/store_compact.c: what the journal holds of expunged messages. */
struct store_garbage {
	uint64_t freed;                  /* bytes of bodies that nothing refers to any more, since the opening */
	atomic_uint_fast64_t replicated; /* see store_note_replicated() */
	struct compaction *compaction;   /* NULL: never was any, or of a journal that was cut since */
};

/* transfer/: where this partition's content comes from. */
struct store_origin {
	lsn_t first_complete_lsn; /* of the snapshot that was received; 0: none was, or it is passed */
	_Atomic lsn_t restored;   /* from a backup, up to here; 0: it was not, or a term has begun since */
};

struct store {
	char *dir, *salvage_dir;
	int lock_fd;
	unsigned keywords_max; /* this and the next three: as struct store_options has them */
	uint64_t expunge_delay;
	uint64_t map_size, segment_size;

	struct journal journal;
	struct kv *kv;
	atomic_uint_fast64_t applied;
	bool is_failed;
	struct fault failure;
	bool is_full;                  /* what adds to it is refused */
	bool is_relic;                 /* nobody will be served from it any more */
	atomic_bool is_stopping;       /* what runs in the background is to end */
	atomic_uint_fast64_t repaired; /* entries put back, since the opening */

	struct store_readers readers;
	struct store_level level;
	struct store_turn turn;
	struct store_newest_term term;
	struct store_digest digest;
	struct store_checkpoints checkpoints;
	struct store_garbage garbage;
	struct store_origin origin;
};

/* store_view.c: MAILBOX as the user of V sees it. Lent until another mailbox is asked for. */
struct store_view;
struct seen_reader *store_view_reader(struct store_view *v, mailbox_id_t mailbox);

#endif
