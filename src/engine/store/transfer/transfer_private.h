/* transfer_private.h - the state of checkpoints, compaction and snapshots of an open store. */
#ifndef ROOST_STORE_TRANSFER_TRANSFER_PRIVATE_H
#define ROOST_STORE_TRANSFER_TRANSFER_PRIVATE_H

#include <stdatomic.h>

#include "store_core.h"

/* store_checkpoint.c */
struct store_checkpoints {
	atomic_uint_fast64_t newest; /* 0: none */
	uint64_t newest_bytes;       /* of its file */
	lsn_t older;                 /* the one kept beside it; 0: none */
	uint64_t journaled;          /* bytes after the newest, before the flushes counted from FLUSHED_BEFORE on */
	uint64_t flushed_before;
	struct checkpoint_job *job; /* being made; NULL: none */
};

struct store_transfer {
	struct store_checkpoints checkpoints;
	struct compaction *compaction;    /* NULL: never was any, or of a journal that was cut since */
	atomic_uint_fast64_t replicated;  /* see store_note_replicated() */
	_Atomic lsn_t first_complete_lsn; /* of the snapshot that was received; 0: none was, or it is passed */
	char *reserve_path;               /* of the file that keeps space for compaction; owned */
	bool is_held, has_damage;         /* as in struct store_pack_stats */
	struct fault damage;              /* likewise */
	atomic_bool is_stopping;          /* what runs in the background is to end */
};

/* Free one that is being made. */
void store_checkpoint_drop(struct store *s);
bool store_is_compacting(const struct store *s);
/* Forget what the last runs found. */
void store_compaction_drop(struct store *s);
/* Remove what one that was broken off has left. */
void store_compaction_tidy(const struct store *s);
/* What is there already, at the store's opening. */
void store_note_checkpoints(struct store *s);

#endif
