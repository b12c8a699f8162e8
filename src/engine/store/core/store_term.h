/* store_term.h - the terms of a journal: who began the newest one and with which members in sync, and their ids.
 *
 * A directory that was replaced by an old copy can grant an epoch for the second time. The random id in an EPOCH entry
 * distinguishes two such terms. The index keeps the ids, so they survive compaction and are part of checkpoints,
 * snapshots and backups. */
#ifndef ROOST_STORE_STORE_TERM_H
#define ROOST_STORE_STORE_TERM_H

#include "store_state.h"

struct entry;

/* The EPOCH entry E was appended to the journal. */
void store_note_term(struct store *s, const struct entry *e);
/* Read the newest term and the ids from the index and from the entries that are not applied yet. */
bool store_find_term(struct store *s, struct fault *why);
/* Free what these two have stored. */
void store_forget_terms(struct store *s);

/* The epoch of the journal's newest term; 0: it has none. */
epoch_t store_newest_epoch(const struct store *s);
/* Choose the id for an EPOCH entry of the open turn: 0 below STORE_LEVEL_TERM_IDS. False: the system provides no random
 * bytes. */
bool store_new_term_id(const struct store *s, uint64_t *id_r);
/* The id of the journal's term EPOCH; 0: it has none, or is not among the newest 1000 that have one. */
uint64_t store_term_id(const struct store *s, epoch_t epoch);
/* Whether the newest term begins after entry AFTER, and its in-sync set lacks MEMBER. */
bool store_has_term_without(const struct store *s, lsn_t after, const char *member);
/* The last LSN up to which the journals of A and B are the same, by epochs and ids. */
lsn_t store_common_lsn(const struct store *a, const struct store *b);

#endif
