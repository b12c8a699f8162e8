/* conversion_copy.c - a hash of each value in etcd is kept in memory, so that an update only walks the local store.
 *
 * Each transaction replaces the value of the key `converting`, and requires the previous one. A transaction that
 * arrives late, or that belongs to another run, therefore changes nothing. */
#include "conversion_copy.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "dir_etcd_private.h"
#include "dir_etcd_registry.h"
#include "dir_etcd_scan.h"
#include "record_codec.h"
#include "record_store.h"
#include "registry.h"
#include "registry_batch.h"
#include "registry_offline.h"
#include "thread.h"

#define STEP_KEY "converting"
#define COPY_TXN_KEYS 100
#define COPY_TXN_BYTES (256u << 10)
#define COPY_PATIENCE_MS 30000
#define COPY_RETRY_MS 200

struct copied_value {
	uint64_t hash;
	unsigned update; /* the last one that has found the key in the store */
};

struct conversion_copy {
	const struct config *config;
	struct etcd *etcd;
	struct bytes prefix;
	struct arena arena;
	struct map copied; /* struct copied_value by key, without the prefix */
	unsigned update;

	int64_t run;
	uint64_t steps;
	struct buffer step; /* the value of STEP_KEY; empty before the first transaction */
	bool is_step_done;
	struct etcd_txn txn;

	struct buffer key, value; /* scratch */
	bool has_failed;
	struct fault why;
};

static struct bytes full_key(struct conversion_copy *c, const char *table, struct bytes name)
{
	buffer_clear(&c->key);
	buffer_add(&c->key, c->prefix);
	buffer_add_str(&c->key, table);
	buffer_add(&c->key, name);
	return buffer_bytes(&c->key);
}

static void note_committed(void *arg, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	*(bool *)arg = true;
}

bool conversion_is_committed(const struct config *c, struct etcd *etcd, bool *is_committed_r, struct fault *why)
{
	struct buffer key = { 0 };
	int64_t revision = 0;
	bool more, ok;

	*is_committed_r = false;
	buffer_addf(&key, "%s" DIR_ETCD_CONVERTED, config_string(c, "etcd_prefix"));
	ok = etcd_range(etcd, buffer_bytes(&key), BYTES_NONE, 1, &revision, note_committed, is_committed_r, &more,
	                why) == ETCD_OK;
	buffer_fini(&key);
	return ok;
}

/* Transactions. */

static void compare_step(void *arg, struct bytes key, struct bytes value)
{
	struct conversion_copy *c = arg;

	if (bytes_ends(key, BYTES_LIT(STEP_KEY)))
		c->is_step_done = bytes_equal(value, buffer_bytes(&c->step));
}

static void send_step(struct conversion_copy *c)
{
	const uint64_t deadline = clock_mono_ms() + COPY_PATIENCE_MS;
	enum etcd_result result;
	int64_t revision;

	etcd_txn_if_absent(&c->txn, full_key(c, DIR_ETCD_CONVERTED, BYTES_NONE));
	if (c->steps > 0)
		etcd_txn_if_equal(&c->txn, full_key(c, STEP_KEY, BYTES_NONE), buffer_bytes(&c->step));
	buffer_clear(&c->step);
	buffer_addf(&c->step, "%" PRId64 " %d %" PRIu64, c->run, (int)getpid(), ++c->steps);
	etcd_txn_put(&c->txn, full_key(c, STEP_KEY, BYTES_NONE), buffer_bytes(&c->step), 0);
	c->is_step_done = false;
	while ((result = etcd_txn_do(c->etcd, &c->txn, &revision, compare_step, c, &c->why)) == ETCD_UNKNOWN &&
	       clock_mono_ms() < deadline)
		thread_sleep_us(COPY_RETRY_MS * 1000);
	etcd_txn_fini(&c->txn);
	if (result == ETCD_DIFFERS && !c->is_step_done)
		(void)fault_set(&c->why, FAULT_OPERATOR,
		                "another conversion or an import has written to etcd meanwhile");
	c->has_failed = result != ETCD_OK && !c->is_step_done;
}

static void send_if_full(struct conversion_copy *c)
{
	if (c->txn.write_count >= COPY_TXN_KEYS || c->txn.writes.n >= COPY_TXN_BYTES)
		send_step(c);
}

static bool copy_result(const struct conversion_copy *c, struct fault *why)
{
	if (c->has_failed)
		*why = c->why;
	return !c->has_failed;
}

/* What etcd has. */

static struct copied_value *new_copied_value(struct conversion_copy *c, struct bytes key, struct bytes value)
{
	struct copied_value *v = arena_alloc(&c->arena, sizeof(*v));

	*v = (struct copied_value){ .hash = map_hash(value) };
	(void)map_put(&c->copied, key, v);
	return v;
}

static void note_copied(void *arg, struct bytes key, struct bytes value)
{
	struct conversion_copy *c = arg;

	(void)new_copied_value(c, bytes_from(key, c->prefix.n), value);
}

static void read_copied(struct conversion_copy *c)
{
	struct etcd_scan scan = { .prefix = c->prefix, .fn = note_copied, .arg = c };

	while (!scan.is_done && !c->has_failed)
		c->has_failed = etcd_scan_page(c->etcd, &scan, &c->why) != ETCD_OK;
	etcd_scan_fini(&scan);
}

struct conversion_copy *conversion_copy_begin(const struct config *config, struct etcd *etcd, struct fault *why)
{
	struct conversion_copy *c = must_calloc(1, sizeof(*c));

	c->config = config;
	c->etcd = etcd;
	c->prefix = bytes_of(config_string(config, "etcd_prefix"));
	c->run = clock_wall_us();
	send_step(c);
	read_copied(c);
	if (!copy_result(c, why))
		conversion_copy_free(&c);
	return c;
}

/* What the store has. */

/* Copy c->value, and clear it. */
static void copy_value(struct conversion_copy *c, const char *table, struct bytes name)
{
	const struct bytes key = full_key(c, table, name), value = buffer_bytes(&c->value);
	struct copied_value *v = map_get(&c->copied, bytes_from(key, c->prefix.n));
	const bool differs = v == NULL || v->hash != map_hash(value);

	if (v == NULL)
		v = new_copied_value(c, bytes_from(key, c->prefix.n), value);
	*v = (struct copied_value){ map_hash(value), c->update };
	if (differs && !c->has_failed) {
		etcd_txn_put(&c->txn, key, value, 0);
		send_if_full(c);
	}
	buffer_clear(&c->value);
}

static void copy_term(void *arg, struct bytes server, const struct term *term)
{
	struct conversion_copy *c = arg;

	/* The writer expects no key for such a record (dir_etcd_write.c). */
	if (term->epoch == 0 && !term->is_awaited)
		return;
	term_encode(&c->value, term);
	copy_value(c, "server/", server);
}

static void copy_job(void *arg, const struct job *job)
{
	struct conversion_copy *c = arg;
	struct bytes scopes[2];

	for (size_t i = 0, count = job_scopes(job, scopes); i < count; i++) {
		job_encode(&c->value, job);
		copy_value(c, job_is_move(job) ? "move/" : "job/", scopes[i]);
	}
}

static bool copy_mailboxes(struct conversion_copy *c, struct kv_txn *t, size_t *count_r)
{
	struct record_cursor at;
	struct bytes name;
	struct record r;

	*count_r = 0;
	record_cursor_open(t, BYTES_NONE, false, &at);
	for (; !c->has_failed && record_cursor_get(&at, &name, &r) && r.state != RECORD_NONE; record_cursor_next(&at)) {
		record_encode(&c->value, &r);
		copy_value(c, "mailbox/", name);
		++*count_r;
	}
	return record_cursor_close(&at) && (c->has_failed || *count_r == record_count(t));
}

static bool copy_store(struct conversion_copy *c, struct kv *store, size_t *mailboxes_r, struct fault *why)
{
	struct kv_txn *t = kv_read(store, why);
	struct bytes frontends;
	bool ok;

	if (t == NULL)
		return false;
	ok = copy_mailboxes(c, t, mailboxes_r) && term_each(t, copy_term, c) && job_each(t, copy_job, c) &&
	     frontends_get(t, &frontends) == KV_OK;
	if (ok && frontends.n > 0) {
		buffer_add(&c->value, frontends);
		copy_value(c, DIR_ETCD_FRONTENDS, BYTES_NONE);
	}
	kv_end(&t);
	return ok || fault_set(why, FAULT_OPERATOR, "the directory is damaged; restore it before the conversion");
}

static bool copy_registry(void *arg, struct registry_txn *t, struct fault *why)
{
	struct conversion_copy *c = arg;
	struct buffer batch = { 0 }, last = { 0 };
	struct registry_line line;

	(void)why;
	for (bool more = true; more && !c->has_failed; buffer_clear(&batch)) {
		more = registry_export(t, BYTES_NONE, buffer_bytes(&last), COPY_TXN_BYTES, &batch, &last);
		for (struct bytes rest = buffer_bytes(&batch); registry_batch_next(&rest, &line);) {
			dir_etcd_registry_encode(&c->value, &line);
			copy_value(c, DIR_ETCD_REGISTRY, line.key);
		}
	}
	buffer_fini(&batch);
	buffer_fini(&last);
	return true;
}

/* Records of servers and of the registry are never deleted. */
static bool can_disappear(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT("mailbox/")) || bytes_starts(key, BYTES_LIT("job/")) ||
	       bytes_starts(key, BYTES_LIT("move/")) || bytes_equal_str(key, DIR_ETCD_FRONTENDS);
}

static void delete_leftovers(struct conversion_copy *c)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (!c->has_failed && map_next(&c->copied, &it, &key, &value)) {
		if (((struct copied_value *)value)->update == c->update || !can_disappear(key))
			continue;
		etcd_txn_delete(&c->txn, full_key(c, "", key));
		(void)map_take(&c->copied, key);
		send_if_full(c);
	}
}

bool conversion_copy_update(struct conversion_copy *c, struct kv *store, size_t *mailboxes_r, struct fault *why)
{
	char *registry = registry_directory(config_string(c->config, "configdirectory"), "mupdate");
	bool ok;

	c->update++;
	buffer_clear(&c->value);
	ok = copy_store(c, store, mailboxes_r, why) && registry_read_offline(registry, copy_registry, c, why);
	free(registry);
	if (!ok)
		return false;
	delete_leftovers(c);
	if (!c->has_failed)
		send_step(c);
	return copy_result(c, why);
}

bool conversion_copy_commit(struct conversion_copy *c, struct fault *why)
{
	etcd_txn_put(&c->txn, full_key(c, DIR_ETCD_CONVERTED, BYTES_NONE), BYTES_LIT("1"), 0);
	send_step(c);
	return copy_result(c, why);
}

void conversion_copy_free(struct conversion_copy **copy)
{
	struct conversion_copy *c = *copy;

	if (c == NULL)
		return;
	*copy = NULL;
	etcd_txn_fini(&c->txn);
	map_fini(&c->copied);
	buffer_fini(&c->step);
	buffer_fini(&c->key);
	buffer_fini(&c->value);
	arena_fini(&c->arena);
	free(c);
}
