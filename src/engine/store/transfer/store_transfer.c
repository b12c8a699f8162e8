/* store_transfer.c - starts and ends the background work of a store. */
#include "store_transfer.h"

#include <stdlib.h>

#include "alloc.h"
#include "partition_files.h"
#include "store_compact.h"
#include "store_index.h"
#include "store_room.h"
#include "transfer_private.h"

void store_transfer_init(struct store *s)
{
	s->transfer = must_calloc(1, sizeof(*s->transfer));
	atomic_store(&s->transfer->replicated, UINT64_MAX);
	s->transfer->reserve_path = must_printf("%s/journal/" COMPACTION_RESERVE, s->dir);
}

void store_transfer_fini(struct store *s)
{
	store_transfer_close(s);
	free(s->transfer->reserve_path);
	free(s->transfer);
	s->transfer = NULL;
}

void store_transfer_open(struct store *s)
{
	packs_measure(s->packs);
	store_begin_fitting(s, store_mail_bytes(s));
	store_note_checkpoints(s);
	store_compaction_tidy(s);
}

void store_transfer_close(struct store *s)
{
	store_checkpoint_drop(s);
	store_compaction_drop(s);
}

bool store_transfer_is_busy(const struct store *s)
{
	return s->transfer->checkpoints.job != NULL || store_is_compacting(s);
}

enum store_result store_roll_back(struct store *s, lsn_t lsn, struct fault *why)
{
	enum store_result result;

	if (store_transfer_is_busy(s)) {
		(void)fault_set(why, FAULT_TRANSIENT, "%s: a checkpoint is being made, or the journal compacted",
		                s->dir);
		return STORE_NO_SPACE;
	}
	if (!store_can_rewind(s, lsn, why))
		return STORE_CONFLICT;
	/* The segments that it has chosen may be truncated. */
	store_compaction_drop(s);
	result = store_rewind(s, lsn, why);
	if (result != STORE_FAILED)
		store_note_checkpoints(s);
	return result;
}
