/* member_partition.h - a partition of this member: its journal and index (struct store), and what works on them. */
#ifndef ROOST_MEMBER_MEMBER_PARTITION_H
#define ROOST_MEMBER_MEMBER_PARTITION_H

#include <pthread.h>

#include "list.h"
#include "replica.h"
#include "store.h"

struct writer;

/* entry_stream.c: damaged entries that followers need. */
struct unsendable_entries {
	lsn_t requested[REPLICA_MEMBERS_MAX]; /* for each follower, the last one whose repair was requested */
	lsn_t lsn;                            /* the highest whose repair has failed in EPOCH */
	uint64_t epoch;
};

struct member_partition {
	struct writer *writer;
	struct store *store;
	const char *name, *dir;
	char *location; /* "server!partition", as the directory has it */

	/* How entries come into the journal: a master's turn, a follower's copy of it; both flushed by one thread. */
	struct turn *turn;
	struct follower *follower;
	struct flusher *flusher;
	struct writer_loads *loads;

	/* What keeps it in shape. */
	struct maintenance *maintenance;
	struct cleanup *cleanup;
	struct erasure *erasure;
	struct conversion *conversion;
	struct archiver *archiver;
	struct disk_space *space;
	struct expunged_mail *expunged;
	struct keyword_sweep *keywords;
	struct scrub *scrub;
	struct repairs *repairs;
	size_t servings; /* entry_serve.c: requests that the pool is reading */
	struct journal_gap *gap;
	struct pack_repair *pack_repair;
	struct reported_damage *reported;
	struct unsendable_entries unsendable;

	/* Snapshots to and from other members, and mail that only one member had. */
	struct snapshot_sender *sender;
	struct snapshot_receiver *receiver;
	struct fill *fill;
	bool is_replacing;         /* it is closed and opened again with a snapshot: nothing of it may be touched */
	struct salvager *salvager; /* NULL before the start and after the end */
	struct salvage_merges *merges;

	/* Pool threads that read it, under the lock. */
	pthread_mutex_t lock;
	pthread_cond_t no_readers;
	unsigned readers;
};

/* All but the threads, which start with partition_start(): other members may connect before. */
struct member_partition *partition_new(struct writer *w);
/* Start its threads. False with WHY: none runs. */
bool partition_start(struct member_partition *p, struct fault *why);
/* What is to be done from time to time. Not while it is replaced. */
void partition_tick(struct member_partition *p);
/* Its threads have ended, and so has the member's loop. */
void partition_free(struct member_partition **p);

/* A pool thread reads the partition: begin on the loop, end on the thread. */
void partition_reader_begin(struct member_partition *p);
void partition_reader_end(struct member_partition *p);
/* Before the journal is cut or closed. */
void partition_wait_readers(struct member_partition *p);
bool partition_has_readers(struct member_partition *p);

#endif
