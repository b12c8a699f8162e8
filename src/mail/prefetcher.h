/* prefetcher.h - lets a client wait for the records that its next step will read (prefetch.h), while its loop serves
 * the others:
 *
 *	static void step(void *arg)       // also the DONE function
 *	{
 *		struct prefetch p = { .view = v };
 *
 *		prefetch_name(&p, name, &m);
 *		if (prefetcher_wait(&x->prefetcher, &p))
 *			return;
 *		...
 *	}
 *
 * A pending load counts in client->waiting, and against the user's share of the pool. */
#ifndef ROOST_MAIL_PREFETCHER_H
#define ROOST_MAIL_PREFETCHER_H

#include "loop.h"
#include "names.h"
#include "prefetch.h"

struct client;
struct prefetch_job;

/* It must not be moved while it is pending. */
struct prefetcher {
	struct client *client;
	loop_fn *done; /* called with ARG, never from within prefetcher_wait(), and not after the client has left */
	void *arg;

	/* Private; zero at first. */
	struct prefetch_job *job;
	unsigned rounds;
};

/* End P. True: a load is pending, and DONE will be called; state the same needs again then. False: continue, because
 * everything is in memory or has been loaded too often. The view may stay open during this call. */
bool prefetcher_wait(struct prefetcher *f, struct prefetch *p);
bool prefetcher_is_pending(const struct prefetcher *f);
/* DONE is not called for a pending load. Required before F is freed. */
void prefetcher_cancel(struct prefetcher *f);

/* A source for the spelling of names that never waits. It adds missing names to P, and reports them as absent. */
struct names_source prefetcher_names_source(struct prefetch *p);
/* prefetcher_wait() for the names of mailboxes that decide how a login spells these two users. */
bool prefetcher_wait_for_login(struct prefetcher *f, struct bytes authcid, struct bytes authzid);

/* A pass over the messages UIDS[POSITIONS[0]] to UIDS[POSITIONS[COUNT - 1]], which is prefetched in windows. */
struct message_pass {
	mailbox_id_t mailbox;
	const uint32_t *uids;
	const uint32_t *positions; /* ascending or descending; NULL: 0, 1, 2 ... */
	size_t count;
	unsigned parts; /* enum prefetch_part */

	size_t ready; /* the pass may continue up to, and without, this index; 0 at first */
	uint64_t ready_ms;
};
/* prefetcher_wait() for a step that begins at index AT. Unless it returns true, PASS->ready is above AT, or COUNT. */
bool prefetcher_wait_for_pass(struct prefetcher *f, struct store_view *v, struct message_pass *pass, size_t at);

#endif
