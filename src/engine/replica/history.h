/* history.h - which epoch each entry of a journal was made in, and where two journals part. Pure. */
#ifndef ROOST_REPLICA_HISTORY_H
#define ROOST_REPLICA_HISTORY_H

#include <stddef.h>
#include <stdint.h>

/* Entries from FIRST on (up to the next row's) are of EPOCH. Rows ascend in both. */
struct history_row {
	uint64_t epoch;
	uint64_t first;
	uint64_t id; /* random, chosen by the term's master; 0: the term began below format level 6 */
};

/* Rows that are kept and sent; older ones are forgotten, which can only make two journals seem to part earlier. */
#define HISTORY_MAX 512

/* The directory leaves out so many epochs before a term whose master may lack what was acknowledged, or replaces the
 * master of another history. That term then counts as newer than the other history, and members recognize it. */
#define HISTORY_GAP 10000

/* An epoch above this is no evidence: counting on from it could overflow. */
#define MAX_EPOCH (UINT64_C(1) << 62)

struct history {
	size_t count;
	struct history_row rows[HISTORY_MAX];
};

/* Epoch of entry LSN; 0 where the history does not reach. */
uint64_t history_epoch(const struct history *h, uint64_t lsn);
/* Entry LSN of EPOCH was appended. ID counts if it is the first entry of that epoch. */
void history_append(struct history *h, uint64_t epoch, uint64_t id, uint64_t lsn);
/* Entries after LSN are gone. */
void history_truncate(struct history *h, uint64_t lsn);
/* The last LSN up to which both journals are the same. An entry is the same where LSN, epoch and id are, for a term has
 * one master, who makes one entry of each LSN; and then all before it are the same. */
uint64_t history_common(const struct history *a, uint64_t last_a, const struct history *b, uint64_t last_b);
/* Whether the journals of MASTER and FOLLOWER, which are the same up to COMMON, were continued independently because
 * the directory had lost terms. The follower's entries after COMMON may then have been acknowledged. APPLIED is the
 * last entry that the follower knows to be committed. */
bool history_has_forked(const struct history *master, const struct history *follower, uint64_t common,
                        uint64_t applied);

#endif
