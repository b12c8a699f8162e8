/* dir_etcd_registry.c - a value in etcd is the version, a tab, and the record. A transaction expects etcd to have what
 * the copy has. If etcd is newer, the copy catches up and the request is refused. If it is older, as after its restore,
 * the transaction is repeated on what it has. */
#include "dir_etcd_registry.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "completion.h"
#include "dir_etcd.h"
#include "forgetting.h"
#include "list.h"
#include "map.h"
#include "registry_link.h"
#include "thread.h"

#define MAX_ATTEMPTS 8
#define RETRY_MS 2000
#define UPLOAD_BYTES (128u << 10)

struct task {
	struct list in_queue;
	uint64_t id;  /* 0: an offer */
	bool forgets; /* TEXT has tombstones to delete instead */
	struct buffer text;
};

static struct {
	struct etcd *etcd;
	struct bytes prefix;
	pthread_t thread;

	/* The watcher's own. */
	struct buffer noted;
	uint64_t listed_digest;
	bool is_listing; /* otherwise a deletion would not end, because an earlier release undoes it */

	pthread_mutex_t lock; /* guards the rest */
	pthread_cond_t wake;
	struct list queue;
	bool is_running;
	bool needs_upload; /* etcd may lack any record of the copy */
	bool is_uploading;
} shared = { .lock = PTHREAD_MUTEX_INITIALIZER };

struct merging {
	struct completion done;
	bool ok;
	struct fault *why;
};

static void on_merged(void *arg, const struct fault *why)
{
	struct merging *m = arg;

	m->ok = why == NULL;
	if (why != NULL && m->why != NULL)
		*m->why = *why;
	completion_signal(&m->done);
}

static bool merge_now(struct bytes batch, struct fault *why)
{
	struct merging m = { .why = why };

	completion_init(&m.done);
	registry_merge(batch, on_merged, &m);
	completion_wait(&m.done);
	return m.ok;
}

/* Append the line of a record that etcd has, unless it is damaged. */
static void add_stored(struct buffer *batch, struct bytes key, struct bytes value)
{
	const size_t start = batch->n;

	buffer_add(batch, key);
	buffer_add_u8(batch, '\t');
	buffer_add(batch, value);
	buffer_add_u8(batch, '\n');
	if (!registry_batch_check(bytes_from(buffer_bytes(batch), start), false, NULL))
		batch->n = start;
}

/* Writing. */

/* One transaction, with its retries. */
struct attempt {
	struct bytes expected; /* a batch with every key involved, as the copy has it */
	struct bytes changes;  /* a batch of the records to store */
	struct map found;      /* struct buffer by key: what etcd has reported */
	bool has_compared;
	struct buffer newer; /* records of etcd that the copy lacks */
};

static void forget_found(struct attempt *a)
{
	MAP_EACH (entry, &a->found) {
		buffer_fini(entry.value);
		free(entry.value);
	}
	map_fini(&a->found);
}

static void on_found(void *arg, struct bytes key, struct bytes value)
{
	struct attempt *a = arg;
	struct buffer *copy = must_calloc(1, sizeof(*copy));

	buffer_add(copy, value);
	(void)map_put(&a->found, bytes_from(key, shared.prefix.n + sizeof(DIR_ETCD_REGISTRY) - 1), copy);
}

void dir_etcd_registry_encode(struct buffer *to, const struct registry_line *line)
{
	buffer_add_u64(to, line->version);
	buffer_add_u8(to, '\t');
	buffer_add(to, line->value);
}

static void encode(const struct registry_line *line, struct buffer *key, struct buffer *value)
{
	buffer_clear(key);
	buffer_add(key, shared.prefix);
	buffer_add_str(key, DIR_ETCD_REGISTRY);
	buffer_add(key, line->key);
	buffer_clear(value);
	dir_etcd_registry_encode(value, line);
}

static uint64_t found_version(const struct attempt *a, struct bytes key)
{
	const struct buffer *found = map_get(&a->found, key);
	const struct bytes value = found != NULL ? buffer_bytes(found) : BYTES_NONE;
	uint64_t version;

	return bytes_to_u64(bytes_sub(value, 0, bytes_find(value, '\t')), INT64_MAX, &version) ? version : 0;
}

/* An offer writes nothing before etcd has turned out to differ. */
static void build(const struct attempt *a, bool is_offer, struct etcd_txn *txn)
{
	struct buffer key = { 0 }, value = { 0 };
	struct registry_line line;

	for (struct bytes rest = a->expected; registry_batch_next(&rest, &line);) {
		const struct buffer *found = map_get(&a->found, line.key);

		encode(&line, &key, &value);
		if (a->has_compared ? found == NULL : line.version == 0)
			etcd_txn_if_absent(txn, buffer_bytes(&key));
		else
			etcd_txn_if_equal(txn, buffer_bytes(&key), buffer_bytes(found != NULL ? found : &value));
	}
	for (struct bytes rest = a->changes; (a->has_compared || !is_offer) && registry_batch_next(&rest, &line);) {
		encode(&line, &key, &value);
		if (found_version(a, line.key) < line.version)
			etcd_txn_put(txn, buffer_bytes(&key), buffer_bytes(&value), 0);
	}
	buffer_fini(&key);
	buffer_fini(&value);
}

/* Whether etcd has a tombstone for KEY that the copy would ignore. */
static bool has_found_forgotten(const struct attempt *a, struct bytes key)
{
	const struct bytes value = buffer_bytes(map_get(&a->found, key));
	const struct registry_line line = { .key = key, .version = found_version(a, key) };

	return bytes_find(value, '\t') + 1 == value.n && registry_horizon_covers(registry_own_horizon().version, &line);
}

static void collect_newer(struct attempt *a)
{
	struct registry_line line;

	for (struct bytes rest = a->expected; registry_batch_next(&rest, &line);) {
		if (found_version(a, line.key) > line.version &&
		    !(line.version == 0 && has_found_forgotten(a, line.key)))
			add_stored(&a->newer, line.key, buffer_bytes(map_get(&a->found, line.key)));
	}
}

/* False with WHY, a FAULT_TAKEN if etcd has newer records than an update expects. */
static bool write_through(struct bytes expected, struct bytes changes, bool is_offer, struct fault *why)
{
	struct attempt a = { .expected = expected, .changes = changes };
	enum etcd_result result = ETCD_DIFFERS;
	bool ok;

	for (int i = 0; i < MAX_ATTEMPTS && result == ETCD_DIFFERS && (is_offer || a.newer.n == 0); i++) {
		struct etcd_txn txn = { 0 };
		int64_t revision;

		build(&a, is_offer, &txn);
		forget_found(&a);
		result = etcd_txn_do(shared.etcd, &txn, &revision, on_found, &a, why);
		etcd_txn_fini(&txn);
		a.has_compared = true;
		if (result == ETCD_DIFFERS)
			collect_newer(&a);
	}
	if (result == ETCD_OK)
		buffer_add(&a.newer, changes);
	if (result == ETCD_OK || result == ETCD_DIFFERS)
		ok = merge_now(buffer_bytes(&a.newer), why) &&
		     (result == ETCD_OK || fault_set(why, FAULT_TAKEN, "a record has changed meanwhile"));
	else
		ok = fault_context(why, "the directory's store");
	forget_found(&a);
	buffer_fini(&a.newer);
	return ok;
}

static bool is_ahead_of_etcd(void)
{
	bool is_ahead;

	(void)pthread_mutex_lock(&shared.lock);
	is_ahead = shared.needs_upload || shared.is_uploading;
	(void)pthread_mutex_unlock(&shared.lock);
	return is_ahead;
}

static void run_commit(const struct task *task)
{
	struct registry_txn *t = registry_read();
	struct buffer expected = { 0 }, changes = { 0 };
	struct registry_line line;
	struct fault why;
	bool ok = registry_stamp(t, buffer_bytes(&task->text), &changes) ||
	          fault_set(&why, FAULT_TAKEN, "a record has changed meanwhile");

	for (struct bytes rest = buffer_bytes(&task->text); ok && registry_batch_next(&rest, &line);) {
		/* Other mupdate servers conclude from a daemon's answer that they have its records. */
		if (bytes_starts(line.key, BYTES_LIT(FORGETTING_ANSWER_RECORDS)) && is_ahead_of_etcd())
			ok = fault_set(&why, FAULT_TRANSIENT, "etcd does not have all records yet");
		if (!registry_export_record(t, line.key, &expected))
			registry_batch_add(&expected, &(struct registry_line){ .key = line.key });
	}
	registry_end(&t);
	ok = ok && write_through(buffer_bytes(&expected), buffer_bytes(&changes), false, &why);
	registry_answer(task->id, ok ? NULL : &why);
	buffer_fini(&expected);
	buffer_fini(&changes);
}

static bool upload(struct bytes batch)
{
	struct registry_line line;
	struct fault why;

	while (batch.n > 0) {
		struct bytes rest = batch, part;

		for (size_t i = 0; i < REGISTRY_MAX_KEYS && batch.n - rest.n < UPLOAD_BYTES; i++)
			(void)registry_batch_next(&rest, &line);
		part = bytes_sub(batch, 0, batch.n - rest.n);
		if (part.n == 0 || !write_through(part, part, true, &why))
			return false;
		batch = rest;
	}
	return true;
}

/* Upload the next page of the copy. LAST is empty afterwards if that was the last one, or it has failed. */
static bool upload_page(struct buffer *last)
{
	struct registry_txn *t = registry_read();
	struct buffer batch = { 0 };
	const bool has_more = registry_export(t, BYTES_NONE, buffer_bytes(last), UPLOAD_BYTES, &batch, last);
	bool ok = !registry_has_failed(t, NULL);

	registry_end(&t);
	ok = ok && upload(buffer_bytes(&batch));
	if (!ok || !has_more)
		buffer_clear(last);
	buffer_fini(&batch);
	return ok;
}

/* Delete the first tombstones of *BATCH, unless they have changed. The next list of all keys finds any that remain. */
static bool delete_tombstones(struct bytes *batch)
{
	struct buffer key = { 0 }, value = { 0 };
	const struct bytes all = *batch;
	enum etcd_result result = ETCD_DIFFERS;
	struct attempt a = { 0 };

	for (int i = 0; i < MAX_ATTEMPTS && result == ETCD_DIFFERS; i++) {
		struct etcd_txn txn = { 0 };
		struct registry_line line;
		struct fault why;
		int64_t revision;

		*batch = all;
		for (size_t k = 0; k < REGISTRY_MAX_KEYS && registry_batch_next(batch, &line); k++) {
			if (i > 0 && found_version(&a, line.key) != line.version)
				continue;
			encode(&line, &key, &value);
			etcd_txn_if_equal(&txn, buffer_bytes(&key), buffer_bytes(&value));
			etcd_txn_delete(&txn, buffer_bytes(&key));
		}
		forget_found(&a);
		result = txn.write_count > 0 ? etcd_txn_do(shared.etcd, &txn, &revision, on_found, &a, &why) : ETCD_OK;
		etcd_txn_fini(&txn);
	}
	forget_found(&a);
	buffer_fini(&key);
	buffer_fini(&value);
	return result == ETCD_OK;
}

/* The rest is queued again, so that updates do not wait for all of it. */
static void run_deletion(const struct task *task)
{
	struct bytes rest = buffer_bytes(&task->text);

	if (delete_tombstones(&rest))
		dir_etcd_registry_forget(rest);
}

static void free_task(struct task *task)
{
	buffer_fini(&task->text);
	free(task);
}

/* Tasks go before the pages of an upload. The lock is held except during the work. */
static void *run(void *unused)
{
	struct buffer last = { 0 };
	uint64_t upload_at_ms = 0;

	(void)unused;
	(void)pthread_mutex_lock(&shared.lock);
	while (shared.is_running) {
		struct list *m = list_shift(&shared.queue);
		struct task *task = m != NULL ? LIST_OBJECT(m, struct task, in_queue) : NULL;
		bool ok = true;

		if (task == NULL && last.n == 0) {
			const struct timespec until = clock_deadline(RETRY_MS);

			if (!shared.needs_upload || clock_mono_ms() < upload_at_ms) {
				(void)pthread_cond_timedwait(&shared.wake, &shared.lock, &until);
				continue;
			}
			shared.needs_upload = false;
			shared.is_uploading = true;
		}
		(void)pthread_mutex_unlock(&shared.lock);
		if (task == NULL)
			ok = upload_page(&last);
		else if (task->forgets)
			run_deletion(task);
		else if (task->id == 0)
			ok = upload(buffer_bytes(&task->text));
		else
			run_commit(task);
		if (task != NULL)
			free_task(task);
		(void)pthread_mutex_lock(&shared.lock);
		shared.is_uploading = last.n > 0;
		if (!ok) {
			shared.needs_upload = true;
			upload_at_ms = clock_mono_ms() + RETRY_MS;
		}
	}
	(void)pthread_mutex_unlock(&shared.lock);
	buffer_fini(&last);
	return NULL;
}

static void queue_task(uint64_t id, bool forgets, struct bytes text)
{
	struct task *task = must_calloc(1, sizeof(*task));

	task->id = id;
	task->forgets = forgets;
	buffer_add(&task->text, text);
	(void)pthread_mutex_lock(&shared.lock);
	list_push(&shared.queue, &task->in_queue);
	(void)pthread_cond_signal(&shared.wake);
	(void)pthread_mutex_unlock(&shared.lock);
}

void dir_etcd_registry_commit(uint64_t id, struct bytes request)
{
	queue_task(id, false, request);
}

void dir_etcd_registry_forget(struct bytes batch)
{
	if (batch.n > 0)
		queue_task(0, true, batch);
}

void dir_etcd_registry_offer(struct bytes batch)
{
	dir_etcd_registry_commit(0, batch);
}

/* Watching. */

/* Another mupdate server may reach a horizon before this one. */
static bool may_be_forgotten(struct bytes key)
{
	struct registry_txn *t = registry_read();
	const struct registry_line line = { .key = key, .version = registry_version(t, "", key) };
	const bool may = registry_peek(t, "", key) == NULL && registry_horizon_covers(forgetting_proposal(t), &line);

	registry_end(&t);
	return may;
}

void dir_etcd_registry_note(struct bytes key, const struct bytes *value)
{
	if (value != NULL) {
		add_stored(&shared.noted, key, *value);
		return;
	}
	if (may_be_forgotten(key))
		return;
	(void)pthread_mutex_lock(&shared.lock);
	shared.needs_upload = true;
	(void)pthread_mutex_unlock(&shared.lock);
}

bool dir_etcd_registry_flush(struct fault *why)
{
	const bool ok = shared.noted.n == 0 || merge_now(buffer_bytes(&shared.noted), why);
	const uint64_t horizon = shared.noted.n > 0 ? registry_own_horizon().version : 0;
	struct buffer forgotten = { 0 };
	struct registry_line line;

	for (struct bytes rest = buffer_bytes(&shared.noted); registry_batch_next(&rest, &line);) {
		if (line.value.n == 0 && registry_horizon_covers(horizon, &line))
			registry_batch_add(&forgotten, &line);
		else
			shared.listed_digest ^= registry_line_digest(&line);
	}
	if (shared.is_listing && ok)
		dir_etcd_registry_forget(buffer_bytes(&forgotten));
	buffer_fini(&forgotten);
	buffer_fini(&shared.noted);
	return ok;
}

void dir_etcd_registry_begin_list(void)
{
	buffer_fini(&shared.noted);
	shared.listed_digest = 0;
	shared.is_listing = true;
}

static uint64_t copy_digest(void)
{
	struct registry_txn *t = registry_read();
	uint64_t digests[REGISTRY_BUCKETS], all = 0;

	(void)registry_digests(t, digests);
	registry_end(&t);
	for (size_t i = 0; i < REGISTRY_BUCKETS; i++)
		all ^= digests[i];
	return all;
}

uint64_t dir_etcd_registry_digest(void)
{
	return is_ahead_of_etcd() ? 0 : copy_digest();
}

void dir_etcd_registry_end_list(void)
{
	const bool differs = copy_digest() != shared.listed_digest;

	shared.is_listing = false;
	(void)pthread_mutex_lock(&shared.lock);
	shared.needs_upload = shared.needs_upload || differs;
	(void)pthread_cond_signal(&shared.wake);
	(void)pthread_mutex_unlock(&shared.lock);
}

/* Life. */

bool dir_etcd_registry_start(const struct config *c, struct fault *why)
{
	shared.etcd = dir_etcd_client(c, why);
	if (shared.etcd == NULL)
		return false;
	shared.prefix = bytes_of(config_string(c, "etcd_prefix"));
	list_init(&shared.queue);
	thread_cond_init(&shared.wake);
	shared.is_running = true;
	if (thread_start(&shared.thread, "etcd-registry", run, NULL, why))
		return true;
	etcd_close(&shared.etcd);
	return false;
}

void dir_etcd_registry_stop(void)
{
	struct list *m;

	if (shared.etcd == NULL)
		return;
	(void)pthread_mutex_lock(&shared.lock);
	shared.is_running = false;
	(void)pthread_cond_signal(&shared.wake);
	(void)pthread_mutex_unlock(&shared.lock);
	(void)pthread_join(shared.thread, NULL);
	while ((m = list_shift(&shared.queue)) != NULL)
		free_task(LIST_OBJECT(m, struct task, in_queue));
	buffer_fini(&shared.noted);
	(void)pthread_cond_destroy(&shared.wake);
	etcd_close(&shared.etcd);
}
