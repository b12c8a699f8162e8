/* locations_sync.c - the frontend's barrier: waiting until reads of the mailbox list and of the registry see every
 * change that the directory has acknowledged.
 *
 * A NOOP in an update session is answered after all pending changes (RFC 3656 section 4.10). Only one is in flight at a
 * time, and the callers that arrive meanwhile share the next one, so the directory's load does not grow with the
 * number of clients. While the list is still arriving, it is sent on the connection of the interim copy. If that
 * copy answers only for the registry, a second NOOP follows there. Finally, the registry's thread has to store what
 * arrived before the answer. */
#include <stdlib.h>

#include "alloc.h"
#include "interim.h"
#include "locations_private.h"
#include "registry_sync.h"
#include "test_points.h"

#define REFRESH_PATIENCE_MS 2000

struct sync_waiter {
	struct sync_waiter *next;
	struct locations *locations;
	struct loop *loop;
	loop_fn *done;
	void *arg;
	bool is_patient;
	bool *has_given_up; /* may be NULL */
};

/* Wake the waiters of LIST, which has the newest first, in the order of their arrival. The patient ones are woken only
 * if ALL is set; otherwise the others give up. */
static void release(struct sync_waiter **list, bool all)
{
	struct sync_waiter *oldest = NULL, *w;

	while ((w = *list) != NULL) {
		if (w->is_patient && !all) {
			list = &w->next;
			continue;
		}
		if (!all && w->has_given_up != NULL)
			*w->has_given_up = true;
		*list = w->next;
		w->next = oldest;
		oldest = w;
	}
	while ((w = oldest) != NULL) {
		oldest = w->next;
		loop_post(w->loop, w->done, w->arg);
		free(w);
	}
}

static void lose_patience(void *arg)
{
	struct locations_sync *sync = arg;

	sync->is_slow = true;
	release(&sync->current, false);
	release(&sync->next, false);
}

static void release_all(void *arg)
{
	struct sync_waiter *list = arg;

	release(&list, true);
}

static void ask(struct locations *p);

static void answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct locations *p = arg;

	locations_commit(p);
	/* The waiters run on other threads, perhaps before the loss of the connection is reported. */
	if (outcome == MUPDATE_OUTCOME_LOST)
		atomic_store(p->sync.asks_stream ? &p->is_followed : &p->uses_interim, false);
	timer_free(&p->sync.patience);
	p->sync.is_asking = p->sync.is_slow = false;
	interim_commit(p->interim);
	registry_sync_await(release_all, p->sync.current);
	p->sync.current = NULL;
	if (outcome == MUPDATE_OUTCOME_LOST)
		release(&p->sync.next, true);
	if (p->sync.next != NULL)
		ask(p);
}

/* The main connection has answered, so the loss of the other one is no reason to let later callers pass unasked. That
 * loss is normal: the interim copy stops whenever the registry has caught up. */
static void both_answered(void *locations, enum mupdate_outcome outcome, struct bytes text)
{
	(void)outcome;
	answered(locations, MUPDATE_OUTCOME_OK, text);
}

/* Only one NOOP counts at a time, so the list now has everything that anybody was promised by the interim copy. */
static void stream_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct locations *p = arg;

	if (p->sync.abandoned > 0) {
		p->sync.abandoned--;
		return;
	}
	locations_commit(p);
	if (outcome == MUPDATE_OUTCOME_OK && locations_is_followed(p))
		locations_caught_up(p);
	if (outcome == MUPDATE_OUTCOME_OK && interim_is_active(p->interim) &&
	    mupdate_client_send(interim_client(p->interim), "NOOP", NULL, 0, NULL, both_answered, p)) {
		test_reached("frontend.barrier_on_both_connections");
		p->sync.asks_stream = false;
		return;
	}
	answered(p, outcome, text);
}

static void ask(struct locations *p)
{
	const bool asks_stream = locations_is_followed(p) || !atomic_load(&p->uses_interim);
	struct mupdate_client *c = asks_stream ? p->client : interim_client(p->interim);

	p->sync.current = p->sync.next;
	p->sync.next = NULL;
	p->sync.asks_stream = asks_stream;
	p->sync.is_asking = c != NULL &&
	                    mupdate_client_send(c, "NOOP", NULL, 0, NULL, asks_stream ? stream_answered : answered, p);
	if (!p->sync.is_asking) {
		answered(p, MUPDATE_OUTCOME_LOST, BYTES_NONE);
		return;
	}
	p->sync.patience = timer_new(p->home, lose_patience, &p->sync);
	timer_start(p->sync.patience, REFRESH_PATIENCE_MS, 0);
}

void locations_sync_again(struct locations *p)
{
	struct sync_waiter **end = &p->sync.next;

	if (!p->sync.is_asking || !p->sync.asks_stream)
		return;
	while (*end != NULL)
		end = &(*end)->next;
	*end = p->sync.current;
	p->sync.abandoned++;
	p->sync.is_slow = false;
	timer_free(&p->sync.patience);
	ask(p);
}

static void enqueue(void *arg)
{
	struct sync_waiter *w = arg;
	struct locations *p = w->locations;

	if (p->sync.is_slow && !w->is_patient) {
		release(&w, false);
		return;
	}
	w->next = p->sync.next;
	p->sync.next = w;
	if (!p->sync.is_asking)
		ask(p);
}

static void wait_for_list(struct locations *p, loop_fn *done, void *arg, bool is_patient, bool *has_given_up)
{
	struct sync_waiter *w = must_alloc(sizeof(*w));

	*w = (struct sync_waiter){ NULL, p, loop_current(), done, arg, is_patient, has_given_up };
	if (loop_try_post(p->home, enqueue, w))
		return;
	/* The process is stopping. As after a lost connection, the caller must not take the list for complete. */
	atomic_store(&p->is_followed, false);
	atomic_store(&p->uses_interim, false);
	release(&w, true);
}

void locations_sync(struct locations *p, loop_fn *done, void *arg)
{
	wait_for_list(p, done, arg, true, NULL);
}

void locations_refresh(struct locations *p, loop_fn *done, void *arg, bool *has_given_up)
{
	wait_for_list(p, done, arg, false, has_given_up);
}
