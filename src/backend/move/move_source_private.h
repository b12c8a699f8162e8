/* move_source_private.h - private to move_source.c, move_record.c, cmd_xcarry.c and move_out.c. */
#ifndef ROOST_BACKEND_USER_MOVE_SOURCE_PRIVATE_H
#define ROOST_BACKEND_USER_MOVE_SOURCE_PRIVATE_H

#include <pthread.h>

#include "move_source.h"

enum leaving_state { LEAVING_COPIED, LEAVING_FROZEN, LEAVING_MOVED };

/* A tree on its way to TARGET. */
struct leaving {
	struct move_source *moves;
	char *id, *root, *target, *user; /* USER: whose INBOX ROOT is; "": it is shared */
	size_t kept;                     /* the partition that it goes to; PARTITION_NONE: TARGET is another server */
	mailbox_id_t root_id;            /* of the copy that was left here; 0: not known */
	enum leaving_state state;
	uint64_t attempt, epoch; /* EPOCH: in which it was frozen */
	uint64_t client;         /* who has it frozen; 0: nobody any more */
	uint64_t heard_ms;       /* of it */
	uint64_t forget_ms;      /* 0: the job is open, or IS_OVER waits for the directory to say so */
	struct buffer position;  /* what the target has */
	unsigned copies;         /* begun at a Cyrus server */
	bool is_asking;
	bool is_restored;  /* from the record, and the directory has not confirmed it */
	bool is_over;      /* as the directory told last */
	bool has_verdict;  /* the directory has answered a thaw since the job ended */
	bool has_returned; /* a later job has brought it back: its changes are that one's matter */
	bool wants_lookup; /* a client wants a name in the tree, so the directory is asked whether ROOT still exists */
	bool is_elsewhere; /* it did, at the last lookup */
	struct member_directory_request request;
};

struct move_source {
	struct backend *backend;
	struct map outgoing;  /* the attempts of move_out.c by root; on the first shard's loop */
	pthread_mutex_t lock; /* guards what follows */
	struct map all;       /* struct leaving by id */
	atomic_size_t frozen; /* trees; read without the lock */
};

/* Under the lock. What has moved stays so. */
void leaving_set(struct leaving *l, enum leaving_state state);

/* The functions below take the lock. */

/* Freeze the tree of JOB as the previous process did. Only the job's id, root, target and attempt are used. */
void leaving_restore(struct move_source *m, const struct user_job_line *job, size_t kept);
/* The directory's first list lacks the jobs that are still restored ones. They stay frozen until it grants the thaw. */
void leaving_close_restored(struct move_source *m);
/* Another member has become the master, so the restored freezes are obsolete. */
void leaving_end_restored(struct move_source *m);

#endif
