/* registry_sync.c - a round compares the digests. While they differ, it asks for the records that are newer than this
 * copy, then pulls the buckets that differ, and finally uploads them, since this copy has newer records there. From the
 * round's start on, the directory pushes each change. Commands: docs/internals/formats.md. */
#include "registry_sync.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "conn.h"
#include "list.h"
#include "log.h"
#include "registry_link.h"
#include "registry_position.h"
#include "registry_requests.h"
#include "test_points.h"

#define RETRY_MS 1000
#define MAX_AHEAD_RETRY_MS 16000
#define DIGEST_DIGITS 16
/* After this time, a daemon may confirm changes that it has not stored, because it is behind until it has. */
#define CONFIRM_MS 2000
/* Timers and the clock round to milliseconds separately. */
#define TIMER_SLACK_MS 5

static_assert(CONFIRM_MS >= COPY_MAX_LAG_MS, "a copy is behind before it confirms what it lacks");

/* Work that passes between the loop and the registry's thread. It is void once its round is over. */
struct step {
	uint64_t round;
	uint64_t received_ms;         /* of a pushed batch */
	void (*next)(struct step *s); /* on the loop; may be NULL */
	struct buffer text;
	bool has_failed;
	struct fault why;
};

/* Waits until the registry's thread has stored everything before it, or until its deadline. */
struct marker {
	struct list in_list;
	struct timer *deadline;
	bool is_queued; /* the registry's thread has it */
	bool is_answered;
	/* Of registry_sync_await(). */
	loop_fn *done;
	void *arg;
	/* Of an XREGASK, without DONE. */
	uint64_t connection;
	struct buffer number;
};

static struct {
	pthread_mutex_t lock;       /* guards LOOP */
	struct loop *loop;          /* NULL: stopped */
	atomic_uint ahead_retry_ms; /* 0 unless the directory has refused this copy's newer records */

	/* The loop's own. */
	struct mupdate_client *client;
	struct timer *retry;
	uint64_t round, connection;
	uint64_t pushed_ms;  /* when the last change arrived */
	struct list markers; /* in the order of the registry's queue */
	bool is_connected, has_pulled, has_failed_before;
	uint64_t synced_round;                /* the last one that has ended */
	struct registry_horizon ours, theirs; /* at the last comparison */
	bool knows_horizons;                  /* the directory does */
	char wanted[REGISTRY_BUCKETS];
	struct buffer position;
	struct buffer since; /* where the recent records begin; empty once they were asked for */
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
static bool post(loop_fn *fn, void *arg)
{
	bool is_running;

	(void)pthread_mutex_lock(&sync_state.lock);
	is_running = sync_state.loop != NULL;
	if (is_running)
		loop_post(sync_state.loop, fn, arg);
	(void)pthread_mutex_unlock(&sync_state.lock);
	return is_running;
}

bool registry_sync_is_ahead(void)
{
	return sync_state.ahead_retry_ms != 0;
}

static void fail_round(struct bytes why)
{
	if (!sync_state.has_failed_before)
		log_event(LOG_WARNING, "registry.sync.failed", LOG_BYTES("why", why));
	sync_state.has_failed_before = true;
	sync_state.round++;
	registry_set_state(REGISTRY_DETACHED);
	timer_start(sync_state.retry, registry_sync_is_ahead() ? sync_state.ahead_retry_ms : RETRY_MS, 0);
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
	if (s->has_failed && bytes_starts(text, BYTES_LIT(REGISTRY_AHEAD)) &&
	    sync_state.ahead_retry_ms < MAX_AHEAD_RETRY_MS)
		sync_state.ahead_retry_ms += RETRY_MS;
	if (s->has_failed && s->round == sync_state.round && registry_age()->needs_comparison)
		copy_age_unreachable(registry_age());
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

/* Markers. */

static void answer_marker(struct marker *m)
{
	const struct bytes number = buffer_bytes(&m->number);

	assert(m->done != NULL || m->connection != sync_state.connection || !registry_age()->needs_comparison ||
	       registry_age()->is_in_debt || m->is_answered);
	timer_free(&m->deadline);
	if (m->is_answered)
		return;
	m->is_answered = true;
	if (m->done != NULL)
		m->done(m->arg);
	else if (m->connection == sync_state.connection)
		send_command("XREGACK", &number, 1, NULL);
}

static void free_marker(struct marker *m)
{
	list_remove(&m->in_list);
	timer_free(&m->deadline);
	buffer_fini(&m->number);
	free(m);
}

/* A confirmation also waits for the comparison, which brings the changes from before this connection. */
static void settle_markers(void)
{
	LIST_EACH(node, &sync_state.markers)
	{
		struct marker *m = LIST_OBJECT(node, struct marker, in_list);

		if (m->is_queued)
			continue;
		if (m->done != NULL || m->connection != sync_state.connection || !registry_age()->needs_comparison)
			answer_marker(m);
		if (m->is_answered)
			free_marker(m);
	}
}

static void pass_marker(void *step)
{
	LIST_EACH(node, &sync_state.markers)
	{
		struct marker *m = LIST_OBJECT(node, struct marker, in_list);

		if (m->is_queued) {
			m->is_queued = false;
			break;
		}
	}
	free_step(step);
	settle_markers();
}

static void on_marker_reached(void *step, const struct fault *why)
{
	(void)why; /* an earlier batch reports its own failure */
	if (!post(pass_marker, step))
		free_step(step);
}

/* A backend's other reads have no stand-in, so it confirms only what it has stored. The exception is a full disk, which
 * commands must be able to relieve. */
static void expire_marker(void *arg)
{
	struct marker *m = arg;
	struct copy_age *age = registry_age();

	if (m->done == NULL && !registry_has_stand_in() && !registry_is_stuck())
		return;
	if (m->done == NULL && m->connection == sync_state.connection && age->needs_comparison)
		copy_age_missed(age, true);
	test_reached("registry.marker_expired");
	answer_marker(m);
	settle_markers();
}

/* A copy that has stored everything does not wake its thread. */
static void add_marker(struct marker *m, uint64_t deadline_ms)
{
	m->is_queued = registry_age()->unstored > 0;
	m->deadline = timer_new(sync_state.loop, expire_marker, m);
	timer_start(m->deadline, deadline_ms, CONFIRM_MS);
	list_push(&sync_state.markers, &m->in_list);
	if (m->is_queued)
		registry_merge(BYTES_NONE, on_marker_reached, new_step(NULL, BYTES_NONE));
	else
		settle_markers();
}

void registry_sync_await(loop_fn *done, void *arg)
{
	const uint64_t now_ms = clock_mono_ms(), behind_ms = sync_state.pushed_ms + COPY_MAX_LAG_MS;
	struct marker *m;

	if (sync_state.client == NULL || registry_age()->unstored == 0 || now_ms >= behind_ms) {
		done(arg);
		return;
	}
	m = must_calloc(1, sizeof(*m));
	assert(done != NULL);
	m->done = done;
	m->arg = arg;
	add_marker(m, behind_ms - now_ms + TIMER_SLACK_MS);
}

static void confirm_changes(struct bytes number)
{
	struct marker *m = must_calloc(1, sizeof(*m));

	m->connection = sync_state.connection;
	buffer_add(&m->number, number);
	add_marker(m, CONFIRM_MS);
}

/* Whether a change was confirmed that the registry's thread has not reached yet. */
static bool has_confirmed_early(void)
{
	LIST_EACH(node, &sync_state.markers)
	{
		const struct marker *m = LIST_OBJECT(node, struct marker, in_list);

		if (m->done == NULL && m->is_answered)
			return true;
	}
	return false;
}

/* Pushed changes. */

/* The batch counts as unstored until the copy is known to lack it. */
static void drop_push(void *arg)
{
	struct step *s = arg;

	copy_age_missed(registry_age(), has_confirmed_early());
	copy_age_stored(registry_age(), s->received_ms);
	run_step(s);
}

static void on_push_merged(void *arg, const struct fault *why)
{
	struct step *s = arg;

	s->has_failed = why != NULL;
	if (why != NULL)
		s->why = *why;
	else
		copy_age_stored(registry_age(), s->received_ms);
	if (why == NULL || !post(drop_push, s))
		free_step(s);
}

/* The copy has stored all that the directory had sent before its horizon. */
static void adopt_pushed_horizon(struct step *s)
{
	if (sync_state.synced_round == sync_state.round)
		registry_raise_horizon(registry_horizon_parse(buffer_bytes(&s->text)), NULL, NULL);
}

void registry_sync_pushed(const struct mupdate_line *line)
{
	if (bytes_equal_str(line->word, "XREG") && line->count == 1) {
		struct step *s = new_step(NULL, BYTES_NONE);

		s->round = sync_state.round;
		s->received_ms = sync_state.pushed_ms = clock_mono_ms();
		/* First, because a stalled thread may hold the lock of its queue. */
		copy_age_received(registry_age(), s->received_ms);
		registry_merge(line->args[0], on_push_merged, s);
	} else if (bytes_equal_str(line->word, "XREGASK") && line->count == 1) {
		confirm_changes(line->args[0]);
	} else if (bytes_equal_str(line->word, "XREGHORIZON") && line->count == 1) {
		merge(BYTES_NONE, adopt_pushed_horizon, line->args[0]);
	}
}

/* A round. */

static void ask_for_digests(void);

static void note_compared(void)
{
	copy_age_connected(registry_age());
	copy_age_compared(registry_age());
	settle_markers();
}

static void become_current(struct step *s)
{
	if (sync_state.theirs.version > sync_state.ours.version) {
		note_compared();
		registry_raise_horizon(sync_state.theirs, NULL, NULL);
	}
	sync_state.synced_round = s->round;
	sync_state.has_failed_before = false;
	sync_state.ahead_retry_ms = 0;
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
	struct buffer ours = { 0 };

	(void)s;
	registry_horizon_write(&ours, sync_state.ours);
	send_command("XREGSYNCED", (struct bytes[]){ buffer_bytes(&ours) }, sync_state.knows_horizons, on_synced);
	buffer_fini(&ours);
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

	sync_state.ours = registry_horizon_in(t);
	sync_state.theirs = registry_horizon_parse(bytes_from(theirs, REGISTRY_HORIZON_OFFSET));
	sync_state.knows_horizons = theirs.n > REGISTRY_HORIZON_OFFSET;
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
	bool differs;

	buffer_clear(&sync_state.position);
	if (!find_differences(buffer_bytes(&s->text))) {
		fail_round(BYTES_LIT("this daemon's registry cannot be read"));
		return;
	}
	if (registry_horizons_conflict(sync_state.ours, sync_state.theirs)) {
		fail_round(BYTES_LIT("this daemon's registry belongs to another site than the mupdate server's"));
		return;
	}
	differs = memchr(sync_state.wanted, '1', REGISTRY_BUCKETS) != NULL;
	if (differs && !sync_state.has_pulled) {
		pull_page(NULL);
		return;
	}
	/* Otherwise the copy may have removed records until the directory has refuted them. */
	if (sync_state.theirs.version <= sync_state.ours.version)
		note_compared();
	if (differs)
		upload_page(NULL);
	else
		end_round(NULL);
}

static void on_digests(struct step *s)
{
	merge(BYTES_NONE, compare, buffer_bytes(&s->text));
}

static void ask_for_digests(void)
{
	send_command("XREGFOLLOW", NULL, 0, on_digests);
}

static void begin_round(void *unused)
{
	(void)unused;
	sync_state.round++;
	sync_state.has_pulled = false;
	buffer_clear(&sync_state.since);
	if (!registry_requests_have_server())
		return;
	if (mupdate_client_can_resume(sync_state.client)) {
		struct registry_txn *t = registry_read();

		registry_recent_position(t, &sync_state.since);
		registry_end(&t);
	}
	ask_for_digests();
}

/* Updates and offers. */

static void commit(uint64_t id, struct bytes text)
{
	struct registry_request *request = registry_request_new(id, text);

	if (!post(registry_requests_send, request))
		registry_request_refuse(request, BYTES_LIT("the daemon is stopping"));
}

/* Without a connection, the next round uploads the records. */
static void send_offer(void *arg)
{
	struct step *s = arg;
	const struct bytes batch = buffer_bytes(&s->text);

	if (registry_requests_have_server())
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
	registry_requests_use(c);
	list_init(&sync_state.markers);
	copy_age_missed(registry_age(), false);
	copy_age_connecting(registry_age(), clock_mono_ms());
	set_loop(l);
	registry_set_link(&link);
}

void registry_sync_connected(void)
{
	registry_requests_note_level();
	if (registry_requests_have_server()) {
		copy_age_missed(registry_age(), false);
		copy_age_connected(registry_age());
	} else {
		copy_age_unreachable(registry_age());
		copy_age_compared(registry_age());
	}
	/* The loss of a directory without a registry is no reason to wait. */
	sync_state.is_connected = registry_requests_have_server();
	registry_set_state(registry_requests_have_server() ? REGISTRY_LOADING : REGISTRY_CURRENT);
	begin_round(NULL);
}

void registry_sync_disconnected(bool is_down)
{
	if (is_down)
		copy_age_unreachable(registry_age());
	else if (sync_state.is_connected)
		copy_age_connecting(registry_age(), clock_mono_ms());
	sync_state.is_connected = false;
	sync_state.round++;
	sync_state.connection++;
	timer_stop(sync_state.retry);
	registry_set_state(REGISTRY_DETACHED);
	settle_markers();
}

/* A running client renews its lease, or gives the connection up, within five quarters of its patience. So the lease
 * ends only if the process or its loop has been stalled. */
static uint64_t lease_end_from(uint64_t start_ms)
{
	return start_ms + conn_daemon_patience() * 3 / 2;
}

void registry_sync_answered(uint64_t sent_ms)
{
	registry_position_answered(sent_ms);
	copy_age_renew_lease(registry_age(), lease_end_from(sent_ms));
}

/* A directory whose disk is stalled answers nothing that follows a write, but still pushes every change. */
void registry_sync_heard(void)
{
	const uint64_t now_ms = clock_mono_ms();

	copy_age_extend_lease(registry_age(), now_ms, lease_end_from(now_ms));
}

void registry_sync_stop(void)
{
	registry_sync_disconnected(true);
	set_loop(NULL);
	LIST_EACH(node, &sync_state.markers)
	{
		struct marker *m = LIST_OBJECT(node, struct marker, in_list);

		answer_marker(m);
		free_marker(m);
	}
	sync_state.client = NULL;
	registry_requests_use(NULL);
	timer_free(&sync_state.retry);
	buffer_fini(&sync_state.position);
	buffer_fini(&sync_state.since);
}
