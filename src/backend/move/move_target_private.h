/* move_target_private.h - private to move_target.c and move_target_end.c. */
#ifndef ROOST_BACKEND_USER_MOVE_TARGET_PRIVATE_H
#define ROOST_BACKEND_USER_MOVE_TARGET_PRIVATE_H

#include "backend_private.h"
#include "imap_peer.h"
#include "move_gate.h"
#include "move_target.h"

enum arriving_phase {
	ARRIVING_DIALS,
	ARRIVING_LOOKS, /* what has arrived */
	ARRIVING_TELLS,
	ARRIVING_PAUSES, /* the source has not heard of the job yet */
	ARRIVING_READS,
	ARRIVING_FREEZES,
	ARRIVING_COMMITS,
	ARRIVING_SETTLES,
};

/* One attempt. What is under way counts as open, and the last of it frees an attempt that is over. */
struct arriving {
	struct backend *backend;
	char *id, *root, *user, *source; /* USER: whose INBOX ROOT is; "": it is shared */
	size_t partition;
	bool is_local; /* the source is this server */
	bool holds_gate;
	user_part_fn *done;
	void *arg;
	struct timer *timer;

	enum arriving_phase phase;
	bool is_over;
	enum user_part_result result;
	size_t open;

	struct imap_peer *link; /* NULL: lost */
	bool is_saying;         /* a command is not answered yet */
	struct buffer position; /* what has arrived, as the source is told; from POSITION_AT on it was not */
	size_t position_at;

	unsigned pauses, rounds;
	bool is_read;     /* the source has sent all of this round */
	bool is_stale;    /* a parcel did not fit: the source is told again what is here */
	size_t in_flight; /* parcels */
	uint64_t round_bytes, copied, total, told_ms;

	bool is_frozen, is_asking;
	uint64_t attempt, epoch, frozen_ms, held_ms;

	/* What is done elsewhere. */
	enum store_result worked;
	struct fault why;
	struct intent settle;
	struct arena arena;
	struct member_request request;
	struct member_directory_request directory, progress;
	bool is_telling;
	char note[250];   /* what is in the way, for people */
	char damage[250]; /* the note that names the damaged messages; it only grows */
};

/* The last statement of all that is called back. */
void arriving_free_if_over(struct arriving *a);
/* The attempt is over; the job has another. */
void arriving_fail(struct arriving *a, const char *why);
/* It cannot get better by itself: the job is over, and who asked for it is told WHY. */
void arriving_give_up(struct arriving *a, const char *why);
/* Refuse the tree until it has its names, also after a restart, and then call arriving_commit(). */
void arriving_prepare_commit(struct arriving *a);
/* Ask the directory for the commit, and settle if it is made. */
void arriving_commit(struct arriving *a);
void arriving_settle(struct arriving *a);

#endif
