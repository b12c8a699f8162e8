/* outbox_job.h - what remains to be done with a message of the outbox (sieve_records.h). Pure. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_JOB_H
#define ROOST_BACKEND_SIEVE_OUTBOX_JOB_H

#include "arena.h"
#include "buffer.h"

/* The numbers are stored. */
enum outbox_kind {
	OUTBOX_REDIRECT = 1,   /* to the MTA, at least once */
	OUTBOX_REPLY = 2,      /* to the MTA, at most once: of vacation and notify */
	OUTBOX_FILE = 3,       /* into MAILBOX, on whichever server that is, exactly once; else into USER's INBOX */
	OUTBOX_LEARN_SPAM = 4, /* to the program sieve_learn_spam, or see OUTBOX_FILTERS */
	OUTBOX_LEARN_HAM = 5,
};

#define OUTBOX_KEPT "kept"
/* The mailbox of a lesson for the frontends' spam filters. Its recipients are the frontends that have learned it. */
#define OUTBOX_FILTERS "-filters"
/* Followed by an internal name: the user that a shared folder's script runs as. Its INBOX is that folder. */
#define FOLDER_USER "-folder:"

/* Its attribute's name is its id: 32 hexadecimal digits that no other job has. */
struct outbox_job {
	enum outbox_kind kind;
	struct bytes user; /* whose script has asked for it */
	/* His INBOX on the partition of the job, by which he is found after a rename; 0: not known. */
	uint64_t inbox;
	uint32_t uidvalidity;
	struct bytes mailboxid; /* of that INBOX, from STORE_LEVEL_OUTBOX_MAILBOXIDS on; else empty */
	struct bytes header;    /* takes the place of the message's, with its empty line; empty: nothing does */
	struct bytes text;      /* takes the place of the whole message */
	struct bytes sender;    /* of the envelope */
	const struct bytes *recipients;
	size_t recipient_count;
	struct bytes mailbox; /* an internal name */
	struct bytes flags;   /* separated by blanks */
	/* REDIRECT, FILE: the id under which the message goes into the INBOX if the job fails, so that several jobs
	 * bring it there once. Empty: the job's own id. OUTBOX_KEPT: it is there already. */
	struct bytes fallback;
	/* FILE: the delivery's operation id in hexadecimal, so that MAILBOX stores the message once. May be empty. */
	struct bytes delivery;
	/* REDIRECT, REPLY: under which a disabled user's rule has caused it (rule_pause.h). May be empty. */
	struct bytes approval;
	bool is_operators; /* REDIRECT, REPLY: the script is the operator's, so the user's limits and lock do not apply
	                    */
};

void outbox_job_write(struct buffer *to, const struct outbox_job *job);
/* *JOB_R borrows from VALUE, and lives in A. False: malformed. */
bool outbox_job_read(struct bytes value, struct arena *a, struct outbox_job *job_r);
/* Only the user of the job in VALUE, borrowed from it. Empty: malformed. */
struct bytes outbox_job_user(struct bytes value);
/* The shared folder that USER stands for, part of USER. Empty: it is a real user. */
struct bytes folder_of_user(struct bytes user);

#endif
