/* move_source_private.h - private to move_source.c, move_record.c, cmd_xcarry.c and move_out.c. */
#ifndef ROOST_BACKEND_USER_MOVE_SOURCE_PRIVATE_H
#define ROOST_BACKEND_USER_MOVE_SOURCE_PRIVATE_H

#include <pthread.h>

#include "move_departure.h"
#include "move_source.h"

/* A tree on its way to TARGET. */
struct leaving {
	struct move_source *moves;
	char *id, *root, *target, *user; /* USER: whose INBOX ROOT is; "": it is shared */
	size_t kept;                     /* the partition that it goes to; PARTITION_NONE: TARGET is another server */
	struct move_departure departure;
	struct buffer position;   /* what the target has */
	uint64_t position_client; /* who has sent it */
	unsigned copies;          /* begun at a Cyrus server */
	struct member_directory_request request;
	struct list in_ended;
};

struct move_source {
	struct backend *backend;
	struct map outgoing;    /* the attempts of move_out.c by root; on the first shard's loop */
	pthread_mutex_t lock;   /* guards what follows */
	struct map all;         /* struct leaving by id */
	struct list ended;      /* those that only wait for the answer to their request */
	struct list senders;    /* struct move_sender */
	bool has_stale_markers; /* there may be some that are no longer needed */
	atomic_size_t frozen;   /* trees; read without the lock */
};

/* Give EVENT, with the time and the facts of the store, to L's machine, and do its actions. That may free L, unless
 * EVENT is a step of the target. Under the lock. */
enum departure_reply leaving_step(struct leaving *l, struct departure_event event);

/* The functions below take the lock. */

/* Freeze the tree of JOB as the previous process did. Only the job's id, root, target and attempt are used. */
void leaving_restore(struct move_source *m, const struct user_job_line *job, size_t kept);
/* Another member has become the master, so the restored freezes are obsolete. */
void leaving_end_restored(struct move_source *m);

#endif
