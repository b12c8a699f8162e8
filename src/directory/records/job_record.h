/* job_record.h - a job: a user gets another name, or is deleted, on all servers; or mailboxes move from one server to
 * another. It is on record until each has done its part. Pure.
 *
 * It stands under the scopes of its names, so that whoever wants to reserve a name finds it, and there is one at a time
 * for each. */
#ifndef ROOST_DIRECTORY_JOB_RECORD_H
#define ROOST_DIRECTORY_JOB_RECORD_H

#include "arena.h"
#include "buffer.h"

/* What only a move has. Servers are in lower case. */
struct job_move {
	struct bytes source, target; /* TARGET is empty: it is no move */
	bool is_moved;               /* all that the source had at and below FROM is the target's, at: */
	struct bytes location;       /* then only */
	uint64_t attempt;            /* a commit of another one comes too late */
	uint64_t copied, total;      /* bytes, as the target told */
	struct bytes note;           /* what is in the way, as it told */
};

struct job {
	struct bytes id;       /* 16 hexadecimal digits; empty: there is no job */
	struct bytes from, to; /* internal names of INBOXes; TO is empty: the user is deleted. Of a move both are the
	                          name at and below which the mailboxes are */
	struct bytes options;  /* option_words.h: for the servers, and the id of the command that asked */
	struct bytes missing;  /* servers that have yet to do their part, separated by single blanks */
	struct job_move move;
};

void job_encode(struct buffer *to, const struct job *job);
/* *job_r borrows from VALUE; false: damaged. */
bool job_decode(struct bytes value, struct job *job_r);
struct job job_copy(struct arena *a, const struct job *job);

bool job_is_move(const struct job *job);
/* Whether both were asked for with the same arguments. */
bool job_is_same(const struct job *a, const struct job *b);
/* Whether SERVER is the source of a move whose target has yet to finish. */
bool job_awaits_target(const struct job *job, struct bytes server);
/* Whether it is a move to another mail server, for which the source speaks. */
bool job_is_foreign(const struct job *job);
/* Whether the row of a mailbox at LOCATION has yet to follow the move JOB. Within one server a move is from its other
 * partitions to the one of the option `partition`. */
bool job_leaves(const struct job *job, struct bytes location);
/* Whether NAME is at or below FROM. */
bool job_concerns(const struct job *job, struct bytes name);

/* The INBOX at or above NAME, a part of it; empty: it is nobody's. */
struct bytes job_root_of(struct bytes name);
/* The same; or, of a name that is nobody's, its first part: "example.org!news" of "example.org!news.comp". */
struct bytes job_scope_of(struct bytes name);
bool job_is_inbox(struct bytes scope);
/* Under which scopes JOB stands, borrowed from it. Returns how many. */
size_t job_scopes(const struct job *job, struct bytes scopes_r[2]);
/* Append WORDS without WORD. */
void job_words_without(struct buffer *to, struct bytes words, struct bytes word);
/* Append why a name of JOB cannot be had: "user.fred is being renamed to user.bob: backendb has yet to do its part". */
void job_write_refusal(struct buffer *to, const struct job *job);

#endif
