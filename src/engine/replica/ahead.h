/* ahead.h - how far an asynchronous master may run ahead of who can take over from it. Pure.
 *
 * Clients are told numbers that grow and are given once: UIDs, modseqs, ids of mailboxes. Who takes over without the
 * newest entries does not know which of them are used. So a master tells clients of at most AHEAD_MOST that the in-sync
 * set has not, and who takes over leaves out AHEAD_SKIP of each. Both are part of the format: a member must not tell
 * more than another one leaves out. */
#ifndef ROOST_REPLICA_AHEAD_H
#define ROOST_REPLICA_AHEAD_H

#include <stddef.h>
#include <stdint.h>

#define AHEAD_MOST 65535
#define AHEAD_SKIP 65536
#define AHEAD_ROWS 300

struct ahead {
	uint64_t most;
	uint64_t begin; /* all must have up to here */
	struct {
		uint64_t lsn; /* the last one of them */
		uint64_t numbers;
	} rows[AHEAD_ROWS]; /* ascending; what stands before them is no matter any more */
	size_t count;
	uint64_t numbers; /* in all rows */
};

/* Count again, with at most MOST, from entry LSN on, which all of the in-sync set must have before it is committed: a
 * term's first, or the one from which on whoever takes over leaves out as many. */
void ahead_begin(struct ahead *a, uint64_t most, uint64_t lsn);
/* Entries up to LSN were added, which use at most NUMBERS of each kind. What all of the in-sync set must have before
 * clients are told of them: the LSN of an entry; LSN itself where they are very many. */
uint64_t ahead_note(struct ahead *a, uint64_t lsn, uint64_t numbers);

#endif
