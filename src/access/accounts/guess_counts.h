/* guess_counts.h - the counts of wrong passwords that daemons share in the registry.
 *
 * Names that do not exist are counted too, because a difference would reveal which ones do. A record for each name, as
 * in sent_counts.h, would therefore let strangers create keys. Instead each process writes all of its counts into one
 * of 16 records, and keeps the sum of the other processes' counts in memory. Any thread. */
#ifndef ROOST_ACCOUNTS_GUESS_COUNTS_H
#define ROOST_ACCOUNTS_GUESS_COUNTS_H

#include "config.h"
#include "registry_txn.h"

#define GUESS_PERIOD_S 3600
#define MAX_SHARED_GUESS_COUNTS 1000 /* of one process */

struct guess_count {
	uint64_t name; /* from guess_name_digest() */
	uint32_t guesses, seconds_left;
};

struct guess_sum {
	uint64_t guesses, processes;
};

/* A number other than 0 that is the same for all spellings of NAME, in every process. */
uint64_t guess_name_digest(const struct config *config, struct bytes name);
/* The sum of all published counts, for commands. */
uint64_t guess_counts_published(struct registry_txn *t, uint64_t name);

/* Returns this process's counts, which the caller frees. With IF_CHANGED, it returns NULL if they are those of its last
 * call. */
typedef struct guess_count *guess_export_fn(void *arg, bool if_changed, size_t *n_r);
/* Begin to follow the other daemons' counts, once the registry is open. The job (runner.h) publishes those of FN. */
void guess_counts_start(guess_export_fn *fn, void *arg);
extern struct runner_job guess_counts_job;
struct guess_sum guess_counts_elsewhere(uint64_t name);

#endif
