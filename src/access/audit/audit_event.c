/* audit_event.c - each of the two rings has a queue, of which one batch at a time is being written. */
#include "audit_event.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "account_login.h"
#include "admin_role.h"
#include "alloc.h"
#include "audit_log.h"
#include "clock.h"
#include "json.h"
#include "log.h"
#include "login_channel.h"
#include "net_address.h"
#include "policy.h"
#include "registry.h"
#include "runner.h"
#include "utf8.h"

#define AUDIT_EVENT_INTERVAL_MS 1000
#define EVENTS_PER_UPDATE 25 /* each takes up to three keys */
#define MAX_EVENT_TEXT 320   /* bytes */
#define MAX_FULL_SHARES 10   /* the customers' waiting events together, in multiples of one share's limit */

struct event_queue {
	enum audit_ring ring;
	size_t share_limit;
	bool is_paced;   /* only one batch is written in each interval */
	json_t *waiting; /* entries by their text without time and count, oldest first */
	json_t *counts;  /* the number of these, by share */
	json_t *batch;   /* an array of entries; it stays until it is stored */
	uint64_t batch_ms;
	struct login_call call; /* with a login process, which writes the batch */
};

enum { ACCESS_QUEUE, FAILED_LOGIN_QUEUE, EVENT_QUEUES };

static struct {
	pthread_mutex_t lock;
	const struct config *_Atomic config; /* NULL unless the daemon is running */
	struct event_queue queues[EVENT_QUEUES];
} recorder = { .lock = PTHREAD_MUTEX_INITIALIZER,
	       .queues = { [ACCESS_QUEUE] = { .ring = AUDIT_OF_ACCESS, .share_limit = 500 },
	                   [FAILED_LOGIN_QUEUE] = {
				   .ring = AUDIT_OF_FAILED_LOGINS, .share_limit = 20, .is_paced = true } } };

/* Entries. */

static void set_event_text(json_t *object, const char *field, struct bytes text)
{
	struct buffer valid = { 0 };

	while (text.n > 0 && valid.n < MAX_EVENT_TEXT) {
		const size_t length = utf8_valid(text);
		const struct bytes character = bytes_sub(text, 0, length > 0 ? length : 1);

		buffer_add(&valid, utf8_is_printable(character) ? character : BYTES_LIT("?"));
		text = bytes_from(text, character.n);
	}
	registry_set_text(object, field, buffer_bytes(&valid));
	buffer_fini(&valid);
}

static bool is_known_user(struct registry_txn *t, const struct config *config, struct bytes name)
{
	struct account account;

	return name.n > 0 && name.n <= MAX_EVENT_TEXT && utf8_is_printable(name) &&
	       (auth_is_privileged(config, name) || login_account_find(t, config, name, &account));
}

static bool is_of_operator(struct registry_txn *t, const struct config *config, struct bytes name)
{
	struct account account;

	return (auth_is_privileged(config, name) && !auth_only_administers_domain(config, name)) ||
	       (name.n > 0 && login_account_follow(t, config, name, &account) && account_is_admin(&account));
}

static json_t *entry_of_event(const struct config *config, const struct audit_event *e)
{
	struct registry_txn *t = registry_read();
	/* People type their password into the field for the name. */
	const struct bytes caller = !e->is_failed_login || is_known_user(t, config, e->caller) ? e->caller : BYTES_NONE;
	json_t *entry = json_pack("{s:s s:s s:s s:{}}", "operation", e->operation, "summary", e->summary, "state",
	                          e->error.n > 0 ? "failed" : "succeeded", "input");
	json_t *input = json_object_get(entry, "input");

	set_event_text(entry, "caller", caller);
	set_event_text(entry, "address", net_address_host(e->address));
	set_event_text(entry, "token", e->token);
	set_event_text(entry, "error", e->error);
	set_event_text(input, "user", e->user);
	set_event_text(input, "other_user", e->other_user);
	set_event_text(input, "protocol", e->protocol);
	set_event_text(input, "detail", e->detail);
	if (!is_of_operator(t, config, caller))
		audit_set_customer(t, config, entry, caller);
	registry_end(&t);
	return entry;
}

/* The entry that counts the events for which the share of ENTRY has no room. */
static json_t *overflow_entry(const json_t *entry)
{
	return json_pack("{s:s s:s s:s s:s s:{} s:O* s:O*}", "operation", "omitEvents", "summary",
	                 "Events that are not recorded", "state", "failed", "error",
	                 "there were too many events, so only their number is recorded", "input", "domain",
	                 json_object_get(entry, "domain"), "domain_id", json_object_get(entry, "domain_id"));
}

static bool names_deleted_user(struct registry_txn *t, const json_t *object, const char *field)
{
	const struct bytes name = json_get_bytes(object, field);
	struct account account;

	return name.n > 0 && !auth_is_privileged(recorder.config, name) &&
	       (!login_account_follow(t, recorder.config, name, &account) || account.state == ACCOUNT_DELETED);
}

/* A purge may have cleaned the log while ENTRY was waiting. */
static void forget_deleted_users(struct registry_txn *t, json_t *entry)
{
	json_t *input = json_object_get(entry, "input");
	const bool is_caller = names_deleted_user(t, entry, "caller");

	if (is_caller)
		(void)json_object_del(entry, "address");
	if (is_caller || names_deleted_user(t, input, "user") || names_deleted_user(t, input, "other_user")) {
		(void)json_object_del(input, "detail");
		(void)json_object_del(entry, "error");
	}
}

/* Queues. The caller holds the lock. */

static const char *share_key(const json_t *entry)
{
	return audit_share(entry) != NULL ? audit_share(entry) : "@operator";
}

static bool share_has_room(const struct event_queue *q, const json_t *entry)
{
	return json_get_number(q->counts, share_key(entry)) < q->share_limit &&
	       (audit_share(entry) == NULL || json_object_size(q->waiting) < MAX_FULL_SHARES * q->share_limit);
}

/* False: no equal entry is waiting, and MAY_ADD is false. */
static bool count_event(struct event_queue *q, json_t *entry, uint64_t count, bool may_add)
{
	char *text = json_dumps(entry, JSON_COMPACT);
	json_t *waiting = json_object_get(q->waiting, text);

	if (waiting == NULL && may_add) {
		(void)json_object_set(q->waiting, text, waiting = entry);
		registry_set_number(q->counts, share_key(entry), json_get_number(q->counts, share_key(entry)) + 1);
		registry_set_number(entry, "time", (uint64_t)clock_wall_s());
	}
	free(text);
	if (waiting == NULL)
		return false;
	registry_set_number(waiting, "finished", (uint64_t)clock_wall_s());
	registry_set_number(json_object_get(waiting, "input"), "count",
	                    json_get_number(json_object_get(waiting, "input"), "count") + count);
	return true;
}

static void fill_batch(struct event_queue *q)
{
	if (json_array_size(q->batch) == 0 && json_object_size(q->waiting) > 0)
		q->batch_ms = clock_mono_ms();
	while (json_array_size(q->batch) < EVENTS_PER_UPDATE && json_object_size(q->waiting) > 0) {
		void *oldest = json_object_iter(q->waiting);
		json_t *entry = json_object_iter_value(oldest);

		registry_set_number(q->counts, share_key(entry), json_get_number(q->counts, share_key(entry)) - 1);
		(void)json_array_append(q->batch, entry);
		(void)json_object_del(q->waiting, json_object_iter_key(oldest));
	}
}

static size_t count_unwritten(void)
{
	size_t count = 0;

	for (const struct event_queue *q = recorder.queues; q < recorder.queues + EVENT_QUEUES; q++)
		count += json_object_size(q->waiting) + json_array_size(q->batch);
	return count;
}

static void record_event(const struct audit_event *event, uint64_t count)
{
	struct event_queue *q = &recorder.queues[event->is_failed_login ? FAILED_LOGIN_QUEUE : ACCESS_QUEUE];
	const struct config *config = recorder.config;
	json_t *entry;

	if (config == NULL)
		return;
	entry = entry_of_event(config, event);
	(void)pthread_mutex_lock(&recorder.lock);
	if (recorder.config != NULL && !count_event(q, entry, count, share_has_room(q, entry))) {
		json_t *overflow = overflow_entry(entry);

		if (login_channel_is_used()) /* the login process finds the domain by the caller */
			set_event_text(overflow, "caller", json_get_bytes(entry, "caller"));
		(void)count_event(q, overflow, count, true);
		json_decref(overflow);
	}
	runner_wake(&audit_job, AUDIT_EVENT_INTERVAL_MS);
	json_decref(entry);
	(void)pthread_mutex_unlock(&recorder.lock);
}

void audit_event(const struct audit_event *event)
{
	record_event(event, 1);
}

/* A frontend that has a login process cannot write the log. It sends each entry as a line with its count and its texts,
 * separated by tabs. */

static void write_relayed_entry(const json_t *entry, struct buffer *to)
{
	const json_t *input = json_object_get(entry, "input");

	buffer_add_u64(to, json_get_number(input, "count"));
	buffer_addf(to, "\t%s\t%s\t%s\t%s\t%s", json_get_text(entry, "operation"), json_get_text(entry, "summary"),
	            json_get_text(entry, "caller"), json_get_text(entry, "address"), json_get_text(entry, "error"));
	buffer_addf(to, "\t%s\t%s\t%s\t%s\n", json_get_text(input, "user"), json_get_text(input, "other_user"),
	            json_get_text(input, "protocol"), json_get_text(input, "detail"));
}

static void record_relayed_entry(struct bytes line, bool is_failed_login)
{
	const struct bytes number = bytes_cut(&line, '\t');
	struct audit_event e = { .is_failed_login = is_failed_login };
	json_t *labels = json_object();
	char *peer;
	uint64_t count;

	set_event_text(labels, "operation", bytes_cut(&line, '\t'));
	set_event_text(labels, "summary", bytes_cut(&line, '\t'));
	e.operation = json_get_text(labels, "operation");
	e.summary = json_get_text(labels, "summary");
	e.caller = bytes_cut(&line, '\t');
	e.address = bytes_cut(&line, '\t');
	peer = must_printf("[%.*s]:0", BYTES_FMT(e.address));
	e.address = bytes_of(peer);
	e.error = bytes_cut(&line, '\t');
	e.user = bytes_cut(&line, '\t');
	e.other_user = bytes_cut(&line, '\t');
	e.protocol = bytes_cut(&line, '\t');
	e.detail = line;
	if (bytes_to_u64(number, UINT32_MAX, &count))
		record_event(&e, count);
	json_decref(labels);
	free(peer);
}

void audit_events_receive(const struct login_message *m)
{
	for (struct bytes rest = m->data; rest.n > 0;)
		record_relayed_entry(bytes_cut(&rest, '\n'), m->code != 0);
}

/* Writing. */

static bool append_batch(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct event_queue *q = arg;
	char id[AUDIT_ID_SIZE];

	for (size_t i = 0; i < json_array_size(q->batch) && accounts_are_kept(t); i++) {
		audit_append(t, q->ring, json_array_get(q->batch, i), id);
		forget_deleted_users(t, audit_edit(t, id));
	}
	return !registry_has_failed(t, why);
}

static void end_batch(void *arg, const struct fault *why)
{
	struct event_queue *q = arg;

	(void)pthread_mutex_lock(&recorder.lock);
	if (why == NULL)
		(void)json_array_clear(q->batch);
	if (!q->is_paced && json_object_size(q->waiting) >= EVENTS_PER_UPDATE)
		runner_wake_now(&audit_job);
	(void)pthread_mutex_unlock(&recorder.lock);
}

static void end_relayed_batch(void *queue, const struct login_message *answer)
{
	if (answer != NULL)
		end_batch(queue, NULL);
	else
		runner_fail(&audit_job, NULL); /* a silent login process has its own report */
	runner_release(&audit_job);
}

static void relay_batch(struct event_queue *q)
{
	struct buffer lines = { 0 };

	for (size_t i = 0; i < json_array_size(q->batch); i++)
		write_relayed_entry(json_array_get(q->batch, i), &lines);
	q->call = (struct login_call){ .answered = end_relayed_batch, .arg = q };
	runner_hold(&audit_job);
	login_call_send(&q->call, (struct login_message){ .kind = WIRE_AUDIT,
	                                                  .code = q->ring == AUDIT_OF_FAILED_LOGINS,
	                                                  .data = buffer_bytes(&lines) });
	buffer_fini(&lines);
}

static void write_batch(struct event_queue *q)
{
	bool starts;

	(void)pthread_mutex_lock(&recorder.lock);
	if (!q->is_paced || clock_mono_ms() >= q->batch_ms + AUDIT_EVENT_INTERVAL_MS)
		fill_batch(q);
	starts = json_array_size(q->batch) > 0;
	if (json_object_size(q->waiting) > 0)
		runner_wake(&audit_job, AUDIT_EVENT_INTERVAL_MS);
	(void)pthread_mutex_unlock(&recorder.lock);
	if (starts && login_channel_is_used())
		relay_batch(q);
	else if (starts)
		runner_update(&audit_job, append_batch, end_batch, q);
}

static void write_audit_events(struct runner_job *job)
{
	for (struct event_queue *q = recorder.queues; q < recorder.queues + EVENT_QUEUES; q++)
		write_batch(q);
}

static void start_recorder(struct runner_job *job)
{
	(void)pthread_mutex_lock(&recorder.lock);
	for (struct event_queue *q = recorder.queues; q < recorder.queues + EVENT_QUEUES; q++) {
		q->waiting = json_object();
		q->counts = json_object();
		q->batch = json_array();
	}
	recorder.config = job->config;
	(void)pthread_mutex_unlock(&recorder.lock);
}

static void stop_recorder(struct runner_job *job)
{
	(void)pthread_mutex_lock(&recorder.lock);
	if (count_unwritten() > 0)
		log_event(LOG_INFO, "audit.events.unrecorded", LOG_U64("entries", count_unwritten()));
	for (struct event_queue *q = recorder.queues; q < recorder.queues + EVENT_QUEUES; q++) {
		login_call_cancel(&q->call);
		json_decref(q->waiting);
		json_decref(q->counts);
		json_decref(q->batch);
		q->waiting = q->counts = q->batch = NULL;
	}
	recorder.config = NULL;
	(void)pthread_mutex_unlock(&recorder.lock);
}

struct runner_job audit_job = {
	.name = "audit-events",
	.processes = RUNS_EVERYWHERE,
	.run = write_audit_events,
	.start = start_recorder,
	.stop = stop_recorder,
	.keeps_retry_pause = true,
};

void audit_events_json(struct buffer *to)
{
	uint64_t now_ms, oldest_ms;

	(void)pthread_mutex_lock(&recorder.lock);
	now_ms = oldest_ms = clock_mono_ms();
	for (const struct event_queue *q = recorder.queues; q < recorder.queues + EVENT_QUEUES; q++) {
		if (json_array_size(q->batch) > 0 && q->batch_ms < oldest_ms)
			oldest_ms = q->batch_ms;
	}
	json_key(to, "audit_events");
	buffer_add_u8(to, '{');
	json_key_u64(to, "waiting", count_unwritten());
	json_key_u64(to, "failing_s", (now_ms - oldest_ms) / 1000);
	buffer_add_u8(to, '}');
	(void)pthread_mutex_unlock(&recorder.lock);
}
