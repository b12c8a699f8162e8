/* prefetcher.c - a job owns its misses, so a prefetcher can abandon it at any time. */
#include "prefetcher.h"

#include <stdlib.h>

#include "alloc.h"
#include "mail_client.h"
#include "pool.h"

/* Messages. Large windows need fewer requests, because neighbouring pages are read together. */
#define WINDOW_OF_RECORDS 16384
#define WINDOW_OF_PARTS 2048
/* A slow client can leave a window unread until it is evicted. */
#define WINDOW_AGE_MS 1000

struct prefetch_job {
	struct prefetcher *owner; /* NULL: it was cancelled. Not used by the thread */
	struct pool_job *running;
	struct prefetch_misses *misses;
};

/* loop_fn on a pool thread. */
static void prefetch_job_run(void *arg)
{
	prefetch_load(((struct prefetch_job *)arg)->misses);
}

/* client_worked_fn. */
static void prefetch_job_ended(struct client *c, void *arg)
{
	struct prefetch_job *j = arg;
	struct prefetcher *f = j->owner;

	prefetch_free(&j->misses);
	free(j);
	if (f == NULL)
		return;
	f->job = NULL;
	if (c != NULL)
		f->done(f->arg);
}

bool prefetcher_wait(struct prefetcher *f, struct prefetch *p)
{
	struct prefetch_misses *misses = prefetch_end(p, &f->rounds);

	if (f->job != NULL || misses == NULL) {
		prefetch_free(&misses);
		return f->job != NULL;
	}
	f->job = must_alloc(sizeof(*f->job));
	*f->job = (struct prefetch_job){ .owner = f, .misses = misses };
	f->job->running = client_read(f->client, prefetch_job_run, prefetch_job_ended, f->job);
	return true;
}

bool prefetcher_is_pending(const struct prefetcher *f)
{
	return f->job != NULL;
}

void prefetcher_cancel(struct prefetcher *f)
{
	if (f->job == NULL)
		return;
	f->job->owner = NULL;
	pool_cancel(f->job->running);
	f->job = NULL;
}

static bool first_in_memory(void *arg, struct bytes prefix, struct buffer *name)
{
	struct prefetch *p = arg;

	return prefetch_first_name(p, prefix) && mail_first_mailbox(p->view, prefix, name);
}

struct names_source prefetcher_names_source(struct prefetch *p)
{
	return (struct names_source){ .first = first_in_memory, .arg = p };
}

bool prefetcher_wait_for_login(struct prefetcher *f, struct bytes authcid, struct bytes authzid)
{
	const struct mail_server *server = f->client->shard->server;
	struct prefetch p = { .view = store_set_view(server->stores, NULL) };
	const struct names_source source = prefetcher_names_source(&p);
	struct names names = mail_names(server, BYTES_NONE, false);
	struct buffer spelled = { 0 };
	bool waits;

	if (p.view == NULL)
		return false;
	names.source = &source;
	names_spell_user(&names, authcid, &spelled);
	if (authzid.n > 0 && !bytes_equal(authzid, authcid))
		names_spell_user(&names, authzid, &spelled);
	waits = prefetcher_wait(f, &p);
	store_view_close(&p.view);
	buffer_fini(&spelled);
	return waits;
}

static size_t position_in_pass(const struct message_pass *pass, size_t index)
{
	return pass->positions != NULL ? pass->positions[index] : index;
}

/* Neighbours in the list of UIDs are one range, whatever was expunged between them. */
static void prefetch_window(struct prefetch *p, const struct message_pass *pass, size_t from, size_t to)
{
	struct prefetch_uids scattered = { .prefetch = p, .mailbox = pass->mailbox, .parts = pass->parts };

	while (from < to) {
		size_t low = position_in_pass(pass, from++), high = low;

		if (pass->positions == NULL) {
			high = to - 1;
			from = to;
		}
		for (; from < to && pass->positions[from] == high + 1; from++)
			high++;
		for (; from < to && pass->positions[from] + 1 == low; from++)
			low--;
		if (low == high)
			prefetch_uids_add(&scattered, pass->uids[low]);
		else
			(void)prefetch_messages(p, pass->mailbox,
			                        (struct uid_range){ pass->uids[low], pass->uids[high] }, pass->parts);
	}
	prefetch_uids_end(&scattered);
}

bool prefetcher_wait_for_pass(struct prefetcher *f, struct store_view *v, struct message_pass *pass, size_t at)
{
	const uint64_t now = loop_now_ms(f->client->shard->loop);
	const size_t window = (pass->parts & ~(unsigned)PREFETCH_ATTRIBUTES) == 0 ? WINDOW_OF_RECORDS : WINDOW_OF_PARTS;
	const size_t end = pass->count - at < window ? pass->count : at + window;
	struct prefetch p = { .view = v };

	if (f->job == NULL && at < pass->ready && now - pass->ready_ms < WINDOW_AGE_MS)
		return false;
	pass->ready = 0;
	prefetch_window(&p, pass, at, end);
	if (prefetcher_wait(f, &p))
		return true;
	pass->ready = end;
	pass->ready_ms = now;
	return false;
}
