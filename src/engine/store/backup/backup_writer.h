/* backup_writer.h - writes the checkpoint and the segments of a full backup, from a partition that may be in use. */
#ifndef ROOST_STORE_BACKUP_BACKUP_WRITER_H
#define ROOST_STORE_BACKUP_BACKUP_WRITER_H

#include "pack_copy.h"
#include "sparse.h"
#include "store.h"

struct kv_txn;

struct backup_writer {
	/* Set by the caller. */
	char *base; /* the directory to write to; owned */
	bool accepts_damage;
	/* Optional. It is called with each complete file, which it may remove. */
	bool (*on_file)(void *arg, const char *path, struct fault *why);
	void *arg;

	/* Results. */
	struct store *s;
	struct kv_txn *t; /* the snapshot of the index, until something is written */
	uint64_t bytes;
	struct pack_damage damage;
	lsn_t bare;    /* an entry whose original is not available, so that a new full backup is needed; 0: none */
	bool is_stale; /* after a failure: a newer snapshot may help */

	/* Private. */
	int64_t time;
	uint64_t segment_size;
	struct sparse_writer segment;
	struct buffer raw;
	struct number_set placeholders; /* the entries that were written as such */
	int hold;                       /* on the packs, since before the snapshot; -1: it was released */
	bool is_adding, has_requested_repairs, is_unanswered;
};

/* Take a snapshot of the partition. False with WHY. The caller closes W in either case. */
bool backup_writer_open(struct backup_writer *w, const struct store_options *o, struct fault *why);
void backup_writer_close(struct backup_writer *w);
/* Write the checkpoint and the messages that are in the journal. BODIES gets the others, which are in packs. */
bool backup_writer_begin(struct backup_writer *w, struct number_set *bodies, struct fault *why);
/* After the packs: report the damage that was copied to the member, and wait for its repair. False with WHY and
 * IS_STALE: some was repaired, so another attempt gives a better backup. */
bool backup_writer_settle_damage(struct backup_writer *w, struct fault *why);
/* Write the entries FROM to LAST. */
bool backup_writer_extend(struct backup_writer *w, lsn_t from, lsn_t last, struct fault *why);

#endif
