/* packs.h - the packs of a partition and their catalog, in the directory "packs" of its journal
 * (docs/internals/storage.md, "Packs"). pack_reader.h reads items, and pack_job.h changes them.
 *
 * The directory is created by the first job, so a partition below STORE_LEVEL_PACKS does not have it. */
#ifndef ROOST_STORE_PACK_PACKS_H
#define ROOST_STORE_PACK_PACKS_H

#include <pthread.h>
#include <stdatomic.h>

#include "catalog.h"
#include "map.h"

#define PACKS_DIR "packs"

/* Bytes of extents on the disk, and what is current of them. */
struct packs_size {
	uint64_t files, bytes, live;
};

struct packs {
	char *journal_dir, *dir;
	size_t map_size;
	uint64_t instance;             /* different for each opening in the process */
	_Atomic(struct kv *) catalog;  /* NULL: there are no packs yet */
	atomic_uint_fast64_t erasures; /* incremented before bytes are erased, so that a reader knows to try again */
	atomic_bool are_awaited;       /* another member's packs will be installed, so no job may begin */
	_Atomic lsn_t recent;          /* PACKS_RECENT, for readers */

	pthread_mutex_t job_lock; /* held during a job */
	bool is_listed;           /* the catalog was compared with the directory; guarded by JOB_LOCK */

	pthread_mutex_t lock; /* guards the rest */
	struct packs_size messages, summaries;
	struct map damaged_summaries; /* the keys are an owner and a UID */
};

/* Open the packs of the journal in JOURNAL_DIR. Unless IS_READER, a missing catalog is rebuilt. NULL with WHY. */
struct packs *packs_open(const char *journal_dir, size_t map_size, bool is_reader, struct fault *why);
/* Sets *P to NULL; NULL is allowed. */
void packs_close(struct packs **p);
/* A snapshot of the catalog, or NULL. *IS_FAILED_R is set with WHY unless the reason is that there are no packs. */
struct kv_txn *packs_snapshot(struct packs *p, bool *is_failed_r, struct fault *why);
/* One of the catalog's numbers, or 0. */
uint64_t packs_number(struct packs *p, const char *name);
#define PACKS_DROPPED "dropped"       /* the newest index by which bodies were found to be dead */
#define PACKS_SUMMARIZED "summarized" /* the newest index from which summaries were made */
#define PACKS_RECENT "recent"         /* the bodies up to here were packed without waiting for their segments */
#define PACKS_REVISED "revised"       /* the INDEX_RENEWAL with which all summaries were last revised */

/* Until the descriptor is closed, no process removes an item from the packs of JOURNAL_DIR, or changes or deletes a
 * pack. New packs may still appear. It waits for a removal that is in progress. -1 with WHY. */
int packs_hold(const char *journal_dir, struct fault *why);
/* Keep holds from being taken, until the descriptor is closed. -1 with WHY (FAULT_TRANSIENT): there is one. */
int packs_exclude_holds(const struct packs *p, struct fault *why);
bool packs_are_held(const struct packs *p);

/* As of the last packs_measure(), which reads a row for each pack. */
void packs_get_size(struct packs *p, struct packs_size *messages_r, struct packs_size *summaries_r);
void packs_measure(struct packs *p);

/* Summaries are rebuilt when they are damaged. A report names the first key of an extent, and is remembered until it is
 * taken. */
void packs_report_summary(struct packs *p, struct pack_key at);
bool packs_have_damaged_summary(struct packs *p);
bool packs_take_damaged_summary(struct packs *p, struct pack_key *at_r);

/* For pack_job.c, with JOB_LOCK held: create what is missing, and add the packs that the catalog does not know yet. */
bool packs_prepare(struct packs *p, struct fault *why);
/* The name of the number that the next pack of that kind gets. */
const char *packs_counter(bool is_summary);

#endif
