/* pool.h - threads for work that users cause. Domains and their users take turns (fair_queue.h). A user can occupy a
 * quarter of a pool's shared threads, and a domain all of them, but half as many again are reserved for other domains.
 * The daemon's own jobs use loop_work(), which has other threads. */
#ifndef ROOST_NET_POOL_H
#define ROOST_NET_POOL_H

#include "bytes.h"
#include "loop.h"

/* How long a job that can be divided should work. */
#define POOL_SLICE_NS 10000000u

/* A user has a separate share for each, so that their own searches do not delay their mail. POOL_READ is for jobs that
 * mostly wait for a disk; it has its own threads, so that a slow disk delays no other job. So do POOL_ARCHIVE, for
 * users' reads that wait for the archive or for DNS, and POOL_ARCHIVER, for its upkeep at low priority. POOL_TASK is
 * for jobs that also wait for commits and for other jobs. POOL_BACKGROUND is the same for a backend's own work, whose
 * kinds take the place of users. POOL_CALL is POOL_TASK for a job that no other job waits for. If its domain is greedy
 * (fair_load.h), it runs in a small pool of low priority instead. */
enum pool_class {
	POOL_COMMAND,
	POOL_DELIVERY,
	POOL_READ,
	POOL_ARCHIVE,
	POOL_ARCHIVER,
	POOL_TASK,
	POOL_CALL,
	POOL_BACKGROUND
};

struct pool_job;

/* Call FN(ARG) on a pool thread, where it may block, then DONE(ARG) on L. The job is valid until DONE is called, and L
 * does not end before. On L's thread. */
struct pool_job *pool_run(struct loop *l, enum pool_class class, struct bytes user, loop_fn *fn, loop_fn *done,
                          void *arg);
/* Skip FN unless it has begun. DONE is still called, never from within this call. On the job's loop. */
void pool_cancel(struct pool_job *job);

/* These return the static name of a pool, or NULL. They never wait. Any thread. */

/* A thread of the pool was woken 45 s ago, and none has looked for a job since. Slow jobs cannot cause that. */
const char *pool_find_hung(void);
/* The pool is hung, or its jobs should be short, and none has begun or ended for 45 s while others wait, or else for
 * five minutes. The cause may be an input or a disk. */
const char *pool_find_stalled(void);

#endif
