/* comparison.h - the directory's list of this server's mailboxes against those that are here, in steps: it runs on a
 * writer's loop, where deliveries and beacons wait for each step. */
#ifndef ROOST_MEMBER_COMPARISON_H
#define ROOST_MEMBER_COMPARISON_H

#include "list_digest.h"
#include "listed.h"
#include "store_set.h"
#include "store_view.h"

/* The most names that a step looks at. */
#define COMPARISON_STEP 256

/* What is given is lent during the call. */
struct comparison_events {
	/* The directory lacks MAILBOX, or has something else on record for it. */
	void (*on_missing)(void *arg, const struct mailbox *mailbox);
	/* It has NAME, which is not here. */
	void (*on_surplus)(void *arg, struct bytes name);
};

/* Zero-initialise. It then covers all names. */
struct comparison {
	struct listed_names listed;
	size_t row;         /* the next of LISTED */
	struct buffer from; /* the next name here is not before this */
	struct buffer end;  /* it covers the names before this one; empty: all */
	struct list_digest sum;
	size_t summed; /* mailboxes in SUM */
};

enum comparison_state {
	COMPARISON_MORE,
	COMPARISON_DONE,
	COMPARISON_FAILED, /* V cannot be read; nothing wrong was reported */
};

/* Begin again, with the names from FROM to END. Neither borrows from C. */
void comparison_restart(struct comparison *c, struct bytes from, struct bytes end);
/* Set C->sum to that of all mailboxes without reading them. False: the index does not have it, and C is unchanged. */
bool comparison_take_kept_sum(struct comparison *c, struct store_view *v);
/* Add the next mailboxes to C->sum, as the directory should have them. V is a view of SET. */
enum comparison_state comparison_sum(struct comparison *c, struct store_view *v, const struct store_set *set);
/* Compare the next names with C->listed, which listed_finish() has completed. Each is judged by V alone, so mailboxes
 * may come and go between steps. */
enum comparison_state comparison_step(struct comparison *c, struct store_view *v,
                                      const struct comparison_events *events, void *arg);
/* C is empty afterwards, and can be used again. */
void comparison_fini(struct comparison *c);

#endif
