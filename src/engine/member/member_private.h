/* member_private.h - what the member is made of: its writers (writer.h), and what they share. That is the first
 * writer's loop's, the *member's loop*, but for what says otherwise. */
#ifndef ROOST_MEMBER_MEMBER_PRIVATE_H
#define ROOST_MEMBER_MEMBER_PRIVATE_H

#include "ballot.h"
#include "clock_exchange.h"
#include "conversion.h"
#include "copy_pace.h"
#include "last_failover.h"
#include "member_leave.h"
#include "relief.h"
#include "writer.h"

struct local_member {
	struct member_options o;
	const char *server, *name;
	struct loop *loop;
	struct writer *writers[PARTITIONS_MAX];
	size_t count;

	/* The directory. */
	struct mupdate_client *directory;
	struct join *join;
	struct roll_call *roll_call;
	struct mailbox_list *mailboxes;
	struct last_failover last_failover;
	struct ballot ballot;
	struct clock_exchange clocks;
	struct member_fitness *fitness;
	struct relief relief;
	bool is_answer_lost; /* to the ballot's question */
	bool is_held;        /* the last answer was that the server waits for its members: repetitions are not logged */

	bool is_serving;                    /* all writers do, as sessions were told last */
	size_t serving_count, closed_count; /* of writers */
	bool is_stopping, is_closed;
	struct departure departure;
	size_t promoted;           /* the peer that the directory wants as the master, */
	uint64_t promotion_due_ms; /* and when it is promoted although the owner is not ready; 0: there is none */

	/* For other threads. */
	atomic_uint_fast64_t tenure;    /* from 1; it rises before a writer begins or ceases to serve */
	atomic_uint_fast64_t lagged_ms; /* member_note_lag() */
	atomic_bool has_left;           /* member_leave() */
	atomic_bool is_established;     /* see member_owes_first_report() */
	atomic_bool is_ending;          /* the process */
	pthread_mutex_t lock;
	struct conversion_turn conversion_turn; /* under the lock */
	struct copy_pace pace;                  /* under the lock */
};

static inline bool member_has_left_tenure(const struct local_member *m, uint64_t tenure)
{
	return tenure != 0 && tenure != atomic_load(&m->tenure);
}

/* Between the loops. SIZE bytes at DATA are copied, and lent to FN. The first writer needs no other loop: for it FN is
 * called from within. One that is closed tells nothing and is told nothing. */
typedef void writer_fn(struct writer *w, const void *data);
/* From the member's loop: FN(W) on W's loop; the same for each writer. */
void member_tell(struct writer *w, writer_fn *fn, const void *data, size_t size);
void member_tell_all(struct local_member *m, writer_fn *fn, const void *data, size_t size);
/* From W's loop: FN(W) on the member's loop. */
void writer_report(struct writer *w, writer_fn *fn, const void *data, size_t size);

/* writer_fn to be reported: W has begun or ceased to serve, as the bool at SERVES says. */
void member_note_serving(struct writer *w, const void *serves);
/* The members that every partition could hand over to now. */
member_set_t member_successors(const struct local_member *m);
/* The number of the member NAME, or -1. */
int member_number(const struct local_member *m, struct bytes name);
/* With each tick of the first writer. */
void member_tick(struct local_member *m);

#endif
