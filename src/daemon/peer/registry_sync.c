/* registry_sync.c - a round compares the digests. While they differ, it asks for the records that are newer than this
 * copy, then pulls the buckets that differ, and finally uploads them, since this copy has newer records there. From the
 * round's start on, the directory pushes each change. Commands: docs/internals/formats.md. */
#include "registry_sync.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "list.h"
#include "log.h"
#include "registry_link.h"

#define RETRY_MS 1000
#define DIGEST_DIGITS 16

/* Work that passes between the loop and the registry's thread. It is void once its round is over. */
struct step {
	struct list in_list;
	uint64_t round, id;
	void (*next)(struct step *s); /* on the loop; may be NULL */
	struct buffer text;
	bool has_failed;
	struct fault why;
};

static struct {
	pthread_mutex_t lock; /* guards LOOP */
	struct loop *loop;    /* NULL: stopped */

	/* The loop's own. */
	struct mupdate_client *client;
	struct timer *retry;
	uint64_t round;
	bool has_pulled, has_failed_before;
	char wanted[REGISTRY_BUCKETS];
	struct buffer position;
	struct buffer since;       /* where the recent records begin; empty once they were asked for */
	struct list waiting, sent; /* steps with requests to commit */
} sync_state = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct step *new_step(void (*next)(struct step *s), struct bytes text)
{
	struct step *s = must_calloc(1, sizeof(*s));

	s->next = next;
	buffer_add(&s->text, text);
	return s;
}

static void free_step(struct step *s)
{
	buffer_fini(&s->text);
	free(s);
}

/* Any thread. False: the client has stopped. */
static bool post(loop_fn *fn, struct step *s)
{
	bool is_running;

	(void)pthread_mutex_lock(&sync_state.lock);
	is_running = sync_state.loop != NULL;
	if (is_running)
		loop_post(sync_state.loop, fn, s);
	(void)pthread_mutex_unlock(&sync_state.lock);
	return is_running;
}

static void fail_round(struct bytes why)
{
	if (!sync_state.has_failed_before)
		log_event(LOG_WARNING, "registry.sync.failed", LOG_BYTES("why", why));
	sync_state.has_failed_before = true;
	sync_state.round++;
	registry_set_state(REGISTRY_DETACHED);
	timer_start(sync_state.retry, RETRY_MS, 0);
}

static void run_step(void *arg)
{
	struct step *s = arg;

	if (s->round == sync_state.round && s->has_failed)
		fail_round(bytes_of(s->why.what));
	else if (s->round == sync_state.round && s->next != NULL)
		s->next(s);
	free_step(s);
}

static void on_merged(void *arg, const struct fault *why)
{
	struct step *s = arg;

	s->has_failed = why != NULL;
	if (why != NULL)
		s->why = *why;
	if ((why == NULL && s->next == NULL) || !post(run_step, s))
		free_step(s);
}

/* Merge BATCH, and call NEXT with TEXT when it and all earlier batches are stored. */
static void merge(struct bytes batch, void (*next)(struct step *s), struct bytes text)
{
	struct step *s = new_step(next, text);

	s->round = sync_state.round;
	registry_merge(batch, on_merged, s);
}

static void on_answer(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct step *s = arg;

	if (outcome == MUPDATE_OUTCOME_LOST) {
		free_step(s);
		return;
	}
	buffer_add(&s->text, text);
	if (outcome != MUPDATE_OUTCOME_OK)
		s->has_failed = !fault_set(&s->why, FAULT_TRANSIENT, "the mupdate server: %.*s", BYTES_FMT(text));
	run_step(s);
}

/* NEXT gets the text of the OK. */
static void send_command(const char *command, const struct bytes *args, size_t count, void (*next)(struct step *s))
{
	struct step *s = new_step(next, BYTES_NONE);

	s->round = sync_state.round;
	if (!mupdate_client_send(sync_state.client, command, args, count, NULL, on_answer, s))
		free_step(s);
}

/* A round. */

static void ask_for_digests(void);

static void become_current(struct step *s)
{
	(void)s;
	sync_state.has_failed_before = false;
	registry_set_state(REGISTRY_CURRENT);
}

/* The directory has answered, but a push that came before may still fail. */
static void on_synced(struct step *s)
{
	(void)s;
	merge(BYTES_NONE, become_current, BYTES_NONE);
}

static void end_round(struct step *s)
{
	(void)s;
	send_command("XREGSYNCED", NULL, 0, on_synced);
}

static void upload_page(struct step *s)
{
	struct registry_txn *t = registry_read();
	struct buffer batch = { 0 };
	const bool ok = registry_export_buckets(t, bytes_make(sync_state.wanted, REGISTRY_BUCKETS),
	                                        &sync_state.position, &batch);
	const struct bytes page = buffer_bytes(&batch);

	(void)s;
	registry_end(&t);
	if (ok)
		send_command("XREGOFFER", &page, 1, sync_state.position.n > 0 ? upload_page : end_round);
	else
		fail_round(BYTES_LIT("this daemon's registry cannot be read"));
	buffer_fini(&batch);
}

static void pull_page(struct step *s);

static void on_pulled_all(struct step *s)
{
	(void)s;
	sync_state.has_pulled = sync_state.since.n == 0;
	buffer_clear(&sync_state.since);
	ask_for_digests();
}

/* The answer is the next position, a line feed, and the records. */
static void on_page(struct step *s)
{
	const struct bytes text = buffer_bytes(&s->text);
	const size_t end = bytes_find(text, '\n');

	merge(bytes_from(text, end + 1), end > 0 ? pull_page : on_pulled_all, bytes_sub(text, 0, end));
}

static void pull_page(struct step *s)
{
	const struct bytes args[] = { bytes_make(sync_state.wanted, REGISTRY_BUCKETS),
		                      s != NULL ? buffer_bytes(&s->text) : BYTES_NONE };
	const struct bytes since = buffer_bytes(s != NULL ? &s->text : &sync_state.since);

	if (sync_state.since.n > 0)
		send_command("XREGSINCE", &since, 1, on_page);
	else
		send_command("XREGPULL", args, 2, on_page);
}

/* THEIRS has 16 hexadecimal digits for each bucket. False: the copy cannot be read. */
static bool find_differences(struct bytes theirs)
{
	struct registry_txn *t = registry_read();
	uint64_t digests[REGISTRY_BUCKETS];
	const bool ok = registry_digests(t, digests);

	registry_end(&t);
	for (size_t i = 0; i < REGISTRY_BUCKETS; i++) {
		const struct bytes digits = bytes_sub(theirs, i * DIGEST_DIGITS, DIGEST_DIGITS);
		uint64_t digest = 0;

		for (size_t k = 0; k < digits.n; k++)
			digest = digest << 4 | ((uint64_t)ascii_hex_value(digits.p[k]) & 15);
		sync_state.wanted[i] = digest == digests[i] ? '0' : '1';
	}
	return ok;
}

static void compare(struct step *s)
{
	buffer_clear(&sync_state.position);
	if (!find_differences(buffer_bytes(&s->text)))
		fail_round(BYTES_LIT("this daemon's registry cannot be read"));
	else if (memchr(sync_state.wanted, '1', REGISTRY_BUCKETS) == NULL)
		end_round(NULL);
	else if (!sync_state.has_pulled)
		pull_page(NULL);
	else
		upload_page(NULL);
}

static void on_digests(struct step *s)
{
	merge(BYTES_NONE, compare, buffer_bytes(&s->text));
}

static void ask_for_digests(void)
{
	send_command("XREGFOLLOW", NULL, 0, on_digests);
}

static bool has_registry(void)
{
	return sync_state.client != NULL && mupdate_client_is_up(sync_state.client) &&
	       mupdate_client_level(sync_state.client) >= REGISTRY_LEVEL;
}

static void begin_round(void *unused)
{
	(void)unused;
	sync_state.round++;
	sync_state.has_pulled = false;
	buffer_clear(&sync_state.since);
	if (!has_registry())
		return;
	if (mupdate_client_can_resume(sync_state.client)) {
		struct registry_txn *t = registry_read();

		registry_recent_position(t, &sync_state.since);
		registry_end(&t);
	}
	ask_for_digests();
}

static void acknowledge(struct step *s)
{
	const struct bytes number = buffer_bytes(&s->text);

	send_command("XREGACK", &number, 1, NULL);
}

void registry_sync_pushed(const struct mupdate_line *line)
{
	if (bytes_equal_str(line->word, "XREG") && line->count == 1)
		merge(line->args[0], NULL, BYTES_NONE);
	else if (bytes_equal_str(line->word, "XREGASK") && line->count == 1)
		merge(BYTES_NONE, acknowledge, line->args[0]);
}

/* Updates and offers. */

static void refuse(struct step *s, enum fault_kind kind, struct bytes text)
{
	(void)fault_set(&s->why, kind, "%.*s", BYTES_FMT(text));
	registry_answer(s->id, &s->why);
	free_step(s);
}

static void send_requests(void);

/* An OK has one line for each request. */
static void on_committed(void *unused, enum mupdate_outcome outcome, struct bytes text)
{
	struct list *m;

	(void)unused;
	while ((m = list_shift(&sync_state.sent)) != NULL) {
		struct step *s = LIST_OBJECT(m, struct step, in_list);

		if (outcome != MUPDATE_OUTCOME_OK) {
			refuse(s, FAULT_TRANSIENT, text);
			continue;
		}
		registry_answer(s->id, registry_result_next(&text, &s->why) ? NULL : &s->why);
		free_step(s);
	}
	send_requests();
}

static void send_requests(void)
{
	struct bytes requests[MUPDATE_ARGS_MAX];
	size_t count = 0, size = 0;
	struct list *m;

	while (!has_registry() && (m = list_shift(&sync_state.waiting)) != NULL)
		refuse(LIST_OBJECT(m, struct step, in_list), FAULT_TRANSIENT,
		       BYTES_LIT("no mupdate server with a registry is connected"));
	if (!list_is_empty(&sync_state.sent))
		return;
	while (count < MUPDATE_ARGS_MAX && size < REGISTRY_PAGE_BYTES &&
	       (m = list_shift(&sync_state.waiting)) != NULL) {
		list_push(&sync_state.sent, m);
		requests[count] = buffer_bytes(&LIST_OBJECT(m, struct step, in_list)->text);
		size += requests[count++].n;
	}
	if (count > 0)
		(void)mupdate_client_send(sync_state.client, "XREGPUT", requests, count, NULL, on_committed, NULL);
}

static void queue_request(void *arg)
{
	struct step *s = arg;

	list_push(&sync_state.waiting, &s->in_list);
	send_requests();
}

static void commit(uint64_t id, struct bytes request)
{
	struct step *s = new_step(NULL, request);

	s->id = id;
	if (!post(queue_request, s))
		refuse(s, FAULT_TRANSIENT, BYTES_LIT("the daemon is stopping"));
}

/* Without a connection, the next round uploads the records. */
static void send_offer(void *arg)
{
	struct step *s = arg;
	const struct bytes batch = buffer_bytes(&s->text);

	if (has_registry())
		send_command("XREGOFFER", &batch, 1, NULL);
	free_step(s);
}

static void offer(struct bytes batch)
{
	struct step *s = new_step(NULL, batch);

	if (!post(send_offer, s))
		free_step(s);
}

/* Life. */

static void set_loop(struct loop *l)
{
	(void)pthread_mutex_lock(&sync_state.lock);
	sync_state.loop = l;
	(void)pthread_mutex_unlock(&sync_state.lock);
}

void registry_sync_start(struct mupdate_client *c, struct loop *l)
{
	static const struct registry_link link = { .commit = commit, .offer = offer };

	sync_state.client = c;
	sync_state.retry = timer_new(l, begin_round, NULL);
	list_init(&sync_state.waiting);
	list_init(&sync_state.sent);
	set_loop(l);
	registry_set_link(&link);
}

void registry_sync_connected(void)
{
	registry_set_state(has_registry() ? REGISTRY_LOADING : REGISTRY_CURRENT);
	begin_round(NULL);
}

void registry_sync_disconnected(void)
{
	sync_state.round++;
	timer_stop(sync_state.retry);
	registry_set_state(REGISTRY_DETACHED);
}

void registry_sync_stop(void)
{
	registry_sync_disconnected();
	set_loop(NULL);
	sync_state.client = NULL;
	timer_free(&sync_state.retry);
	buffer_fini(&sync_state.position);
	buffer_fini(&sync_state.since);
}
