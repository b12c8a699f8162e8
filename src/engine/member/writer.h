/* writer.h - the thread that writes one partition, with its replica core and its connections with the other members.
 * All of it is its loop's, but for what says otherwise.
 *
 * Each part is a struct that only its own file knows; its functions stand in the header beside that file. What works on
 * the disk is in partition/member_partition.h. */
#ifndef ROOST_MEMBER_WRITER_H
#define ROOST_MEMBER_WRITER_H

#include <stdatomic.h>

#include "full_replica.h"
#include "local_member.h"
#include "member_partition.h"
#include "replica.h"
#include "writer_timings.h"

/* A member of this server; this one, too, which has no address and no link. */
struct peer {
	char name[REPLICA_NAME_MAX + 1];
	char *address;                   /* of its sync port */
	struct link *link;               /* authenticated; NULL: none */
	uint8_t witness[WITNESS_DIGEST]; /* of its last process that has a witness (process_end.h) */
};

/* What the directory is told of a journal. */
struct journal_claim {
	uint64_t epoch; /* of its newest term; 0: it is empty */
	char master[REPLICA_NAME_MAX + 1], in_sync[REPLICA_MEMBERS_MAX * (REPLICA_NAME_MAX + 1)];
	bool is_restored;
};

struct writer {
	struct local_member *member;
	const struct member_options *o;
	const char *server, *name; /* the member's */
	size_t number;
	struct member_partition *partition;
	struct loop *loop;
	struct ticker *ticker;
	struct writer_timings timings;
	struct timer *copy_timer; /* of copy_rate.c; NULL until it is needed */
	bool is_copy_yielding;    /* copy_rate.c: a piece waits for a commit */

	/* The members of this server, and the connections with them. */
	size_t self, count;
	size_t able_count;   /* of members that can be master: not sync_remote */
	member_set_t remote; /* sync_remote */
	struct peer peers[REPLICA_MEMBERS_MAX];
	struct links *links;
	struct format_level *level;
	struct full_replica full;

	/* The term. The core counts the entries of one journal. */
	struct replica *core;
	struct core_events *events;
	bool is_async;     /* sync_mode */
	bool is_gate_open; /* the core lets clients' intents in */
	bool is_serving;   /* as the member was told last */

	bool is_stopping, is_closed;
	bool has_given_up; /* the disk failed, the process was told to end */

	/* For other threads. */
	atomic_uint_fast64_t act_until; /* writer_may_serve(): 0: not, UINT64_MAX: while the process lives */
	atomic_uint_fast64_t able_in;   /* as in struct ballot */
	atomic_bool is_whole_alone;     /* it would act if an operator made it the master */
	atomic_bool has_started;        /* the values here describe the partition */
	atomic_bool is_ready, has_successor;
	_Atomic member_set_t successors; /* replica_successors() */
	atomic_bool follows_begun_term;  /* replica_follows_begun_term() */
	atomic_bool is_used;             /* the partition has committed entries */
	struct journal_claim claim;      /* under the member's lock */
	struct status *status;
};

/* With its threads, which do nothing before writer_start(). NULL with WHY. */
struct writer *writer_new(struct local_member *m, size_t number, struct fault *why);
/* On its loop. */
void writer_start(struct writer *w);
/* Answer what waits and close all; whoever calls stops the loop. On that loop. */
void writer_close(struct writer *w);
/* Wait until its loop has ended. Not on a writer's loop, as the next. */
void writer_join(struct writer *w);
void writer_free(struct writer **w);
/* End and free one that was never started. */
void writer_give_up(struct writer **w);

/* As member_may_serve() and member_submit(), for this partition alone. */
bool writer_may_serve(const struct writer *w);
void writer_submit(struct writer *w, struct member_request *request);
/* Bring CLAIM up to date. */
void writer_note_claim(struct writer *w);

/* End the process in order: nothing can be assumed of what is on the disk, and whoever starts us again recovers from
 * what is there. Once: a second signal would end it before it has closed. */
void writer_end_process(struct writer *w);
/* Whether an in-sync member is connected. */
bool writer_sees_successor(const struct writer *w);
/* On a master: how many members of the in-sync set have stored the entries up to LSN. */
unsigned writer_count_copies(const struct writer *w, lsn_t lsn);
/* Whether this is a master whose in-sync set is smaller than min_copies. */
bool writer_lacks_copies(const struct writer *w);
/* The names of the members in SET, with spaces between them. */
void member_names(const struct writer *w, member_set_t set, char *to, size_t size);
/* R has its answer: tell who submitted it. */
void member_request_done(struct member_request *r);

#endif
