/* query.h - searches a set of mailboxes for one user, and optionally sorts or threads the hits across all of them.
 *
 * A query runs on the loop of its user's client, in steps of about one slice (loop_slice.h). It holds no view between
 * steps, and a step never waits for a message to be read. The caller decides when the next step runs:
 *
 *	switch (query_step(q, &why)) {
 *	case QUERY_AGAIN:  call query_step() again after other clients have had their turn
 *	case QUERY_WAITS:  call query_step() again when the query has called spec.wake
 *	case QUERY_DONE:   read query_result(), then call query_free()
 *	...
 *
 * The mailboxes are searched one after the other, each as it is when its turn comes. A mailbox that does not exist by
 * then, or that the user may not read, is skipped. The result does not distinguish the two cases. If the rights depend
 * on groups that are not known yet (mail_check()), the query fails with a transient fault.
 *
 * A message that is in several of the mailboxes is a hit in each of them. */
#ifndef ROOST_MAIL_QUERY_H
#define ROOST_MAIL_QUERY_H

#include "acl.h"
#include "matcher.h"
#include "threads.h"

struct query;

struct query_mailbox {
	mailbox_id_t id;
	/* Usually 0, and the query derives the rights from the ACL. A caller that keeps the mailbox open, and tracks
	 * the user's rights in it, supplies them here. */
	acl_rights_t rights;
};

/* The messages of one mailbox that a query works on. */
struct query_scope {
	const uint32_t *uids; /* ascending */
	size_t count;
	uint32_t last_uid; /* a UID up to this one that is not in UIDS was expunged */
	size_t from, to;   /* only UIDS[FROM] to UIDS[TO - 1] are searched */
};

/* Supply the scope of M, which is mailbox number INDEX of the query and has passed the check of rights. The UIDs are
 * borrowed, and must not change while the query runs on them or its result refers to them. V and M are lent during the
 * call. NO_MAILBOX: skip the mailbox. FAILED with WHY: the query fails. */
typedef enum store_result query_scope_fn(void *arg, size_t index, struct store_view *v, const struct mailbox *m,
                                         struct query_scope *scope_r, struct fault *why);

enum query_mode {
	QUERY_LIST,    /* the hits are ordered by CRITERIA, then by the order of the mailboxes, then by UID */
	QUERY_THREADS, /* arrange the hits in threads by ALGORITHM */
	QUERY_EACH,    /* return each mailbox's hits separately, so that only one mailbox is in memory at a time */
};

/* Everything that this struct points to is borrowed until query_free(). */
struct query_spec {
	const struct query_mailbox *mailboxes; /* without duplicates */
	size_t mailbox_count;
	struct filter_spec filter; /* its ARG is also passed to SCOPE */
	query_scope_fn *scope;     /* NULL: all messages of each mailbox */
	enum query_mode mode;
	const struct sort_criterion *criteria; /* QUERY_LIST only */
	size_t criterion_count;
	enum thread_algorithm algorithm; /* QUERY_THREADS only */
	bool ignores_expunged;           /* the result need not count them, which is faster for a partial scope */
	/* QUERY_LIST without criteria: the search may stop when it has so many first hits. 0: all are needed. */
	size_t enough_hits;
	/* The last hits are needed instead. Only for one mailbox; the result's modseqs then mean nothing. */
	bool needs_last;
};

enum query_state {
	QUERY_AGAIN,
	QUERY_WAITS,
	QUERY_MAILBOX_DONE, /* QUERY_EACH only: the result has the hits of one mailbox, until the next step */
	QUERY_DONE,         /* the result is complete; with QUERY_EACH it has no further hits */
	QUERY_FAILED,       /* WHY is set; the query can only be freed */
};

/* The arrays have one element for each hit, in the order of the result. They belong to the query. */
struct query_result {
	size_t count;
	const uint32_t *positions;          /* in the UIDs of the hit's scope; see query_hit() */
	const uint8_t *scores;              /* 1 to 100; NULL unless the filter has a fuzzy key */
	modseq_t highest_modseq;            /* of all hits */
	modseq_t first_modseq, last_modseq; /* of the first and the last hit before sorting */
	/* QUERY_THREADS: the node of hit I has the message number I + 1. A hit that was expunged before its header was
	 * read has no node. */
	const struct threads *threads;
	size_t expunged; /* the number of messages in the scopes that were omitted because they no longer exist */
};

struct query_hit {
	mailbox_id_t mailbox;
	uint32_t uid;
};

struct query_progress {
	size_t mailboxes_done;
	uint64_t done, total; /* units of work; TOTAL grows with each mailbox that is reached */
};

/* USER must have a client, and is borrowed until query_free(); SPEC is copied. NULL with WHY (client): the filter's
 * charset is unknown. */
struct query *query_new(struct mail_user *user, const struct query_spec *spec, struct fault *why);
/* Allowed at any time, also while the query waits; its WAKE is not called afterwards. *Q may be NULL. */
void query_free(struct query **q);

enum query_state query_step(struct query *q, struct fault *why);
struct query_progress query_progress(const struct query *q);

/* After QUERY_DONE or QUERY_MAILBOX_DONE. Lent until the next step or query_free(). */
const struct query_result *query_result(const struct query *q);
/* The hit at INDEX in the order of the result. */
struct query_hit query_hit(const struct query *q, size_t index);

/* The position at which MSG belongs among COUNT messages of MAILBOX whose UIDS are sorted by the criteria. This keeps a
 * sorted result up to date, and reads about log2(COUNT) messages from V. The criteria must be query_can_place(). */
size_t query_place(struct store_view *v, mailbox_id_t mailbox, const struct sort_criterion *criteria,
                   size_t criterion_count, const uint32_t *uids, size_t count, const struct message *msg);
/* False for orders by relevancy or by annotations. */
bool query_can_place(const struct sort_criterion *criteria, size_t criterion_count);

#endif
