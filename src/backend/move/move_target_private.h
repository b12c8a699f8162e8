/* move_target_private.h - shared by the files that drive move_arrival.h. */
#ifndef ROOST_BACKEND_USER_MOVE_TARGET_PRIVATE_H
#define ROOST_BACKEND_USER_MOVE_TARGET_PRIVATE_H

#include "backend_private.h"
#include "imap_peer.h"
#include "move_arrival.h"
#include "move_target.h"

/* One attempt. */
struct arriving {
	struct backend *backend;
	char *id, *root, *user, *source; /* USER: whose INBOX ROOT is; "": it is shared */
	char *marker_job;                /* move_marker_job() */
	struct arrived_tree *marked;     /* NULL: it has not begun to store its marker */
	size_t partition;
	uint64_t tenure;
	user_part_fn *done;
	void *arg;
	struct move_arrival arrival;
	struct arrival_event start;
	enum user_part_result result;
	size_t open; /* callbacks that are due or running; the last one frees an attempt that has ended */
	struct timer *timer;

	struct imap_peer *link; /* NULL: not dialed, or lost */
	struct buffer position; /* what has arrived; the source has been sent the part before POSITION_AT */
	size_t position_at;
	struct buffer batch; /* the one that has just been received */
	uint64_t copied, total, frozen_ms;
	char damage[250]; /* the note that names the damaged messages; it only grows */
	char note[250];   /* why the job is given up */

	/* The operation of the present phase. */
	enum store_result worked;
	struct fault why;
	struct intent intent;
	struct arena arena;
	struct member_request request;
	struct member_directory_request directory, progress;
};

/* move_target.c */

/* Give EVENT, with the time and this member's role, to the machine, and do its actions. That may free A. */
void arriving_step(struct arriving *a, struct arrival_event event);
/* The same for a callback that is counted in OPEN. */
void arriving_complete(struct arriving *a, enum arrival_event_kind kind, enum arrival_result result, const char *why);

/* move_target_link.c: the actions that use the connection to the source. */
void arriving_dial(struct arriving *a);
void arriving_send_position(struct arriving *a);
void arriving_read(struct arriving *a);
void arriving_freeze(struct arriving *a);
/* While ARRIVAL_BATCH_RECEIVED is handled. */
void arriving_store_batch(struct arriving *a);

#endif
