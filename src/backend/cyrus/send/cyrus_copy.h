/* cyrus_copy.h - the conversation by which a Cyrus server gets a copy of a tree, without the connection: batches of
 * commands come out, answers go in. One thread at a time. */
#ifndef ROOST_BACKEND_TO_CYRUS_CYRUS_COPY_H
#define ROOST_BACKEND_TO_CYRUS_CYRUS_COPY_H

#include "backend_private.h"
#include "csync_read.h"
#include "csync_write.h"
#include "special_use.h"

enum cyrus_task {
	CYRUS_CHECK,  /* refuse what does not fit (cyrus_fit.h); says nothing */
	CYRUS_CLEAR,  /* remove earlier copies; refuse if there is other mail under these names */
	CYRUS_UPDATE, /* send what has changed since the last time */
	CYRUS_FINISH, /* the same of a frozen tree; then compare */
	CYRUS_LOOK,   /* set IS_THERE and LACKING */
};

/* Set the first four fields, which are borrowed, and zero the rest. */
struct cyrus_copy {
	const struct backend *backend;
	struct bytes root, user, partition; /* USER is empty: the tree is shared */

	struct buffer out;      /* the batch; the caller takes it */
	struct fault why;       /* of the task. FAULT_CLIENT: trying again is of no use */
	uint64_t copied, total; /* bytes */
	bool is_there;          /* Cyrus has any of the tree */
	struct buffer lacking;  /* the names that it has not, or in an older state; as of buffer_add_bytes32() */
	bool needs_archive;     /* call cyrus_copy_read_archive(), and then cyrus_copy_next() again */

	/* The rest is private to cyrus_copy*.c. */
	bool (*const *step)(struct cyrus_copy *c);
	struct store_view *view; /* during a step */
	struct csync_writer w;
	struct csync_reader reader;
	struct arena batch;
	struct map subjects; /* of the batch's commands, by their numbers; in BATCH */

	struct map mailboxes;          /* struct copied_mailbox by id */
	struct copied_mailbox **order; /* by name */
	size_t count, at;
	struct special_uses uses;
	uint64_t user_hash;       /* of the subscriptions and scripts that were sent */
	struct buffer seen_there; /* his seen state at Cyrus: maps as text, as of buffer_add_bytes32() */
	bool has_user_changed;
	struct map archived; /* struct archived_upload by body, for the next batch; owned */

	/* What Cyrus has answered in this task. */
	struct arena heard;
	struct map remote;                         /* struct remote_mailbox by name; in HEARD */
	struct buffer listed, subscribed, scripts; /* names, as of buffer_add_bytes32() */
};

void cyrus_copy_begin(struct cyrus_copy *c, enum cyrus_task task);
/* Make the next batch; it stays empty if the task is done or has failed. Reads the disk. */
void cyrus_copy_next(struct cyrus_copy *c);
/* Read the archived messages of the next batch. It waits for the archive, and may set WHY. */
void cyrus_copy_read_archive(struct cyrus_copy *c);
/* Take IN. True: the batch is answered, or the answers cannot be read. */
bool cyrus_copy_hear(struct cyrus_copy *c, struct bytes in);
void cyrus_copy_fini(struct cyrus_copy *c);

#endif
