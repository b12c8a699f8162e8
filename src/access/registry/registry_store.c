/* registry_store.c - three tables: the records by key, their keys by bucket, and the digests with a few counters.
 * The last one also has the index of recent records, because released versions refuse another table. */
#include "registry_store.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "alloc.h"
#include "clock.h"
#include "cursor.h"
#include "kv_copy.h"
#include "kv_erase.h"
#include "kv_verify.h"
#include "registry_offline.h"
#include "registry_shortcuts.h"
#include "registry_tables.h"

static const char *const tables[T_COUNT] = { "records", "buckets", "numbers" };

#define BUCKET_DIGITS 4 /* of a bucket's name, which also begins the keys of T_BUCKETS */
#define HIGHEST BYTES_LIT("highest")
#define COMPLETE BYTES_LIT("complete")
#define LAST_ERASURE BYTES_LIT("erased")
#define HORIZON BYTES_LIT("horizon")
#define ORIGIN BYTES_LIT("origin")
#define SWEEP BYTES_LIT("sweep") /* the key at which the sweep continues */
#define RECENT BYTES_LIT("v")    /* begins the keys of that index: then the version, big-endian, and the record's key */
/* Mupdate servers that share an etcd do not commit in the order of their versions. */
#define RECENT_MARGIN_US 2000000
/* A trial write fits into the file's free pages, so it would also succeed on a full disk or in a full map. */
#define TRIAL_ROOM (512u << 10)
/* LMDB extends a reader's map to the size of the data. This leaves room for the data to grow afterwards. */
#define READER_MAP_SIZE ((size_t)16 << 30)

static atomic_bool indexes_recent;

/* The stamps outdate the index and the shortcuts when an earlier release writes the file. KV may be NULL. */
static struct kv *with_stamps(struct kv *kv)
{
	if (kv != NULL)
		kv_stamp_commits(kv, T_NUMBERS, BYTES_LIT("stamp"));
	return kv;
}

struct kv *registry_store_open(const char *dir, size_t map_size, struct fault *why)
{
	const struct kv_sum sum = { T_NUMBERS, BYTES_LIT("sum"), UINT64_MAX };

	return with_stamps(kv_open_shared(dir, map_size, tables, T_COUNT, &sum, why));
}

struct kv *registry_store_open_reader(const char *dir, struct fault *why)
{
	return with_stamps(kv_open(dir, READER_MAP_SIZE, tables, T_COUNT, false, true, why));
}

struct kv *registry_store_open_temporary(size_t map_size, struct fault *why)
{
	return with_stamps(kv_open_temporary("registry", map_size, tables, T_COUNT, why));
}

struct kv *registry_store_open_in_memory(size_t map_size, struct fault *why)
{
	return with_stamps(kv_open_in_memory("registry", map_size, tables, T_COUNT, why));
}

static uint64_t get_number(struct kv_txn *t, struct bytes name)
{
	struct bytes value = BYTES_NONE;
	struct cursor c;
	uint64_t number;

	(void)kv_get(t, T_NUMBERS, name, &value);
	c = cursor_of(value);
	return cursor_u64le(&c, &number) ? number : 0;
}

static void put_number(struct kv_txn *t, struct bytes name, uint64_t number)
{
	uint8_t value[8];

	for (size_t i = 0; i < sizeof(value); i++)
		value[i] = (uint8_t)(number >> (8 * i));
	if (!kv_has_failed(t))
		(void)kv_put(t, T_NUMBERS, name, bytes_make(value, sizeof(value)));
}

struct registry_line registry_table_decode(struct bytes key, struct bytes stored)
{
	struct registry_line line = { .key = key };
	struct cursor c = cursor_of(stored);

	if (cursor_u64le(&c, &line.version))
		line.value = bytes_from(stored, sizeof(line.version));
	return line;
}

struct registry_line registry_table_line(struct kv_txn *t, struct bytes key)
{
	struct bytes stored;

	return registry_table_decode(key, !kv_has_failed(t) && kv_get(t, T_RECORDS, key, &stored) == KV_OK
	                                          ? stored
	                                          : BYTES_NONE);
}

static struct bytes bucket_name(size_t bucket, char name[BUCKET_DIGITS + 1])
{
	(void)snprintf(name, BUCKET_DIGITS + 1, "%04zu", bucket % REGISTRY_BUCKETS);
	return bytes_of(name);
}

static struct bytes bucket_of_key(struct bytes key, char name[BUCKET_DIGITS + 1])
{
	return bucket_name(XXH64(key.p, key.n, 0) % REGISTRY_BUCKETS, name);
}

uint64_t registry_line_digest(const struct registry_line *line)
{
	return line->version == 0 ? 0 : XXH64(line->key.p, line->key.n, line->version);
}

void registry_index_recent(void)
{
	atomic_store(&indexes_recent, true);
}

static struct bytes recent_key(struct buffer *to, uint64_t version, struct bytes key)
{
	buffer_clear(to);
	buffer_add(to, RECENT);
	for (int shift = 56; shift >= 0; shift -= 8)
		buffer_add_u8(to, (uint8_t)(version >> shift));
	buffer_add(to, key);
	return buffer_bytes(to);
}

/* The index may lack any record, since the digests are compared afterwards. */
static void index_line(struct kv_txn *t, const struct registry_line *line, uint64_t old_version, struct buffer *scratch)
{
	struct bytes oldest, unused;

	if (!atomic_load(&indexes_recent) || kv_has_failed(t) ||
	    kv_put(t, T_NUMBERS, recent_key(scratch, line->version, line->key), BYTES_NONE) != KV_OK)
		return;
	if (old_version != 0)
		(void)kv_del(t, T_NUMBERS, recent_key(scratch, old_version, line->key));
	if (!kv_has_failed(t) && kv_count(t, T_NUMBERS) > REGISTRY_MAX_RECENT + REGISTRY_BUCKETS &&
	    kv_get_from(t, T_NUMBERS, RECENT, &oldest, &unused) == KV_OK) {
		buffer_clear(scratch);
		buffer_add(scratch, oldest);
		(void)kv_del(t, T_NUMBERS, buffer_bytes(scratch));
	}
}

static void put_line(struct kv_txn *t, const struct registry_line *line, uint64_t old_version, struct buffer *scratch)
{
	const struct registry_line old = { .key = line->key, .version = old_version };
	char name[BUCKET_DIGITS + 1];
	const struct bytes bucket = bucket_of_key(line->key, name);

	registry_index_update(t, line->key, line->value);
	put_number(t, bucket, get_number(t, bucket) ^ registry_line_digest(&old) ^ registry_line_digest(line));
	buffer_clear(scratch);
	buffer_add_u64le(scratch, line->version);
	buffer_add(scratch, line->value);
	if (kv_has_failed(t) || kv_put(t, T_RECORDS, line->key, buffer_bytes(scratch)) != KV_OK || old_version != 0)
		return;
	buffer_clear(scratch);
	buffer_add(scratch, bucket);
	buffer_add(scratch, line->key);
	(void)kv_put(t, T_BUCKETS, buffer_bytes(scratch), BYTES_NONE);
}

bool registry_store_merge(struct kv_txn *t, struct bytes batch, bool only_new, struct buffer *current)
{
	const uint64_t horizon = kv_has_failed(t) ? 0 : get_number(t, HORIZON);
	bool has_refuted = false;
	struct buffer scratch = { 0 };
	struct registry_line line;
	uint64_t highest = 0;

	while (!kv_has_failed(t) && registry_batch_next(&batch, &line) && registry_key_is_valid(line.key)) {
		const struct registry_line old = registry_table_line(t, line.key);
		const uint64_t version = old.version;

		if (version == 0 && registry_horizon_covers(horizon, &line)) {
			if (line.value.n == 0)
				continue;
			line = (struct registry_line){ .key = line.key, .version = horizon + 1 };
			has_refuted = true;
		}
		if (line.version > version) {
			registry_shortcuts_update(t, &old, &line);
			put_line(t, &line, version, &scratch);
			index_line(t, &line, version, &scratch);
			highest = line.version > highest ? line.version : highest;
		}
		if (line.version > version || (line.version == version && !only_new))
			registry_batch_add(current, &line);
	}
	if (highest > 0 && !kv_has_failed(t) && highest > get_number(t, HIGHEST))
		put_number(t, HIGHEST, highest);
	buffer_fini(&scratch);
	return has_refuted;
}

/* Copies drop a tombstone at different times, and those of earlier releases never do. */
static bool is_as_expected(struct kv_txn *t, const struct registry_line *expected)
{
	const struct registry_line own = registry_table_line(t, expected->key);

	return own.version == expected->version ||
	       (own.value.n == 0 && registry_horizon_covers(get_number(t, HORIZON), &own) &&
	        registry_horizon_covers(get_number(t, HORIZON), expected));
}

bool registry_store_stamp(struct kv_txn *t, struct bytes request, struct buffer *batch)
{
	const uint64_t now = (uint64_t)clock_wall_us(), next = get_number(t, HIGHEST) + 1;
	const size_t start = batch->n;
	struct registry_line line;

	while (registry_batch_next(&request, &line)) {
		if (!is_as_expected(t, &line)) {
			batch->n = start;
			return false;
		}
		line.version = now > next ? now : next;
		if (!bytes_equal_str(line.value, REGISTRY_UNCHANGED))
			registry_batch_add(batch, &line);
	}
	return true;
}

struct registry_horizon registry_store_horizon(struct kv_txn *t)
{
	const uint64_t version = get_number(t, HORIZON);
	const uint64_t site = registry_table_line(t, BYTES_LIT(SITE_RECORDS SITE_ID_RECORD)).version;

	return (struct registry_horizon){ version, version != 0 ? get_number(t, ORIGIN) : site, site };
}

void registry_store_raise_horizon(struct kv_txn *t, struct registry_horizon h)
{
	if (kv_has_failed(t) || h.version <= get_number(t, HORIZON))
		return;
	/* New records must be newer than refutations, whatever the clock shows. */
	if (get_number(t, HIGHEST) <= h.version)
		put_number(t, HIGHEST, h.version + 1);
	put_number(t, HORIZON, h.version);
	put_number(t, ORIGIN, h.origin);
	if (!kv_has_failed(t))
		(void)kv_put(t, T_NUMBERS, SWEEP, BYTES_NONE);
}

static void delete_key(struct kv_txn *t, enum registry_table table, struct bytes key)
{
	if (!kv_has_failed(t))
		(void)kv_del(t, table, key);
}

static void drop_tombstone(struct kv_txn *t, const struct registry_line *line, struct buffer *scratch)
{
	char name[BUCKET_DIGITS + 1];
	const struct bytes bucket = bucket_of_key(line->key, name);

	put_number(t, bucket, get_number(t, bucket) ^ registry_line_digest(line));
	delete_key(t, T_RECORDS, line->key);
	delete_key(t, T_NUMBERS, recent_key(scratch, line->version, line->key));
	buffer_clear(scratch);
	buffer_add(scratch, bucket);
	buffer_add(scratch, line->key);
	delete_key(t, T_BUCKETS, buffer_bytes(scratch));
}

bool registry_store_needs_sweep(struct kv_txn *t)
{
	struct bytes unused;

	return kv_get(t, T_NUMBERS, SWEEP, &unused) == KV_OK;
}

void registry_store_sweep(struct kv_txn *t, size_t count, struct buffer *dropped)
{
	const uint64_t horizon = get_number(t, HORIZON);
	struct buffer scratch = { 0 };
	struct registry_line line;
	struct bytes key, stored;
	struct kv_cursor *c = kv_get(t, T_NUMBERS, SWEEP, &key) == KV_OK ? kv_seek(t, T_RECORDS, key, &key, &stored)
	                                                                 : NULL;
	bool has_more = c != NULL;

	for (; has_more && count > 0; count--, has_more = kv_next(c, &key, &stored)) {
		line = registry_table_decode(key, stored);
		if (line.value.n == 0 && registry_horizon_covers(horizon, &line))
			registry_batch_add(dropped, &line);
	}
	buffer_add(&scratch, has_more ? key : BYTES_NONE);
	kv_cursor_end(&c);
	if (has_more)
		(void)kv_put(t, T_NUMBERS, SWEEP, buffer_bytes(&scratch));
	else
		delete_key(t, T_NUMBERS, SWEEP);
	for (struct bytes rest = buffer_bytes(dropped); !kv_has_failed(t) && registry_batch_next(&rest, &line);)
		drop_tombstone(t, &line, &scratch);
	buffer_fini(&scratch);
}

uint64_t registry_store_highest(struct kv_txn *t)
{
	return get_number(t, HIGHEST);
}

bool registry_store_is_complete(struct kv_txn *t)
{
	return get_number(t, COMPLETE) != 0;
}

void registry_store_set_complete(struct kv_txn *t)
{
	put_number(t, COMPLETE, 1);
}

bool registry_store_try_write(struct kv *kv)
{
	struct fault why;
	struct kv_txn *t;
	uint64_t used, room;

	kv_estimate(kv, &used, &room);
	if (room < TRIAL_ROOM || (t = kv_write(kv, &why)) == NULL)
		return false;
	put_number(t, LAST_ERASURE, registry_store_last_erasure(t));
	return kv_commit(&t, &why);
}

uint64_t registry_store_wanted_erasure(struct kv_txn *t)
{
	return registry_table_line(t, BYTES_LIT(REGISTRY_ERASURE_KEY)).version;
}

uint64_t registry_store_last_erasure(struct kv_txn *t)
{
	return get_number(t, LAST_ERASURE);
}

bool registry_store_erase(struct kv *kv, uint64_t version, const atomic_bool *is_stopping, struct fault *why)
{
	struct kv_txn *t;

	if (!kv_erase_shared(kv, is_stopping, why) || (t = kv_write(kv, why)) == NULL)
		return false;
	put_number(t, LAST_ERASURE, version);
	return kv_commit(&t, why);
}

size_t registry_store_count(struct kv_txn *t)
{
	return kv_count(t, T_RECORDS);
}

char *registry_directory(const char *configdirectory, const char *role)
{
	return must_printf("%s/registry-%s", configdirectory, role);
}

bool registry_read_offline(const char *directory, registry_update_fn *fn, void *arg, struct fault *why)
{
	struct registry_view v = { .kv = registry_store_open_reader(directory, why) };
	struct registry_txn *t = registry_txn_new(&registry_store_source, &v);
	const bool ok = v.kv != NULL && fn(arg, t, why) && !registry_has_failed(t, why);

	registry_end(&t);
	kv_end(&v.txn);
	kv_close(&v.kv);
	return ok;
}

struct registry_horizon registry_horizon_in(struct registry_txn *t)
{
	struct kv_txn *txn = registry_view_tables(t);

	return txn != NULL ? registry_store_horizon(txn) : (struct registry_horizon){ 0 };
}

bool registry_stamp(struct registry_txn *t, struct bytes request, struct buffer *batch)
{
	struct kv_txn *txn = registry_view_tables(t);

	return txn != NULL && registry_store_stamp(txn, request, batch) && !kv_has_failed(txn);
}

bool registry_digests(struct registry_txn *t, uint64_t digests_r[REGISTRY_BUCKETS])
{
	struct kv_txn *txn = registry_view_tables(t);
	struct bytes name, value;
	struct kv_cursor *c = txn != NULL ? kv_seek(txn, T_NUMBERS, BYTES_NONE, &name, &value) : NULL;
	uint64_t bucket;

	memset(digests_r, 0, REGISTRY_BUCKETS * sizeof(digests_r[0]));
	for (bool has = c != NULL; has && bytes_to_u64(name, REGISTRY_BUCKETS - 1, &bucket);
	     has = kv_next(c, &name, &value))
		digests_r[bucket] = registry_table_decode(name, value).version;
	kv_cursor_end(&c);
	return txn != NULL && !kv_has_failed(txn);
}

void registry_recent_position(struct registry_txn *t, struct buffer *position)
{
	struct kv_txn *txn = registry_view_tables(t);
	const uint64_t highest = txn != NULL ? get_number(txn, HIGHEST) : 0;

	buffer_clear(position);
	if (highest > 0)
		buffer_add_u64(position, highest > RECENT_MARGIN_US ? highest - RECENT_MARGIN_US : 0);
}

/* A position is a version, and optionally a space and a key. A malformed one stands for the beginning. */
bool registry_export_recent(struct registry_txn *t, struct buffer *position, struct buffer *batch)
{
	const struct bytes from = buffer_bytes(position);
	const size_t space = bytes_find(from, ' ');
	struct kv_txn *txn = registry_view_tables(t);
	struct buffer scratch = { 0 };
	struct bytes key, unused;
	struct kv_cursor *c;
	uint64_t version;

	if (txn == NULL)
		return false;
	if (!bytes_to_u64(bytes_sub(from, 0, space), UINT64_MAX, &version))
		version = 0;
	c = kv_seek(txn, T_NUMBERS, recent_key(&scratch, version, bytes_from(from, space + 1)), &key, &unused);
	buffer_clear(position);
	for (bool has = c != NULL; has && position->n == 0; has = kv_next(c, &key, &unused)) {
		const struct registry_line line = registry_table_line(txn, bytes_from(key, RECENT.n + sizeof(version)));

		if (!bytes_equal(key, recent_key(&scratch, line.version, line.key)))
			continue; /* a released version has changed the record */
		if (batch->n < REGISTRY_PAGE_BYTES)
			registry_batch_add(batch, &line);
		else
			buffer_addf(position, "%llu %.*s", (unsigned long long)line.version, BYTES_FMT(line.key));
	}
	kv_cursor_end(&c);
	buffer_fini(&scratch);
	return !kv_has_failed(txn);
}

/* Move C to the first key of a wanted bucket, unless *KEY is one. */
static bool skip_to_wanted(struct kv_cursor *c, struct bytes wanted, struct bytes *key)
{
	char name[BUCKET_DIGITS + 1];
	struct bytes unused;
	uint64_t bucket;

	while (bytes_to_u64(bytes_sub(*key, 0, BUCKET_DIGITS), REGISTRY_BUCKETS - 1, &bucket)) {
		const size_t next = bucket + bytes_find(bytes_from(wanted, bucket), '1');

		if (next >= wanted.n || next >= REGISTRY_BUCKETS)
			return false;
		if (next == bucket)
			return true;
		if (!kv_reseek(c, bucket_name(next, name), key, &unused))
			return false;
	}
	return false;
}

bool registry_export_buckets(struct registry_txn *t, struct bytes wanted, struct buffer *position, struct buffer *batch)
{
	struct kv_txn *txn = registry_view_tables(t);
	struct bytes key, unused;
	struct kv_cursor *c = NULL;

	if (txn == NULL)
		return false;
	c = kv_seek(txn, T_BUCKETS, bytes_sub(buffer_bytes(position), 0, KV_KEY_MAX), &key, &unused);
	buffer_clear(position);
	for (bool has = c != NULL; has && skip_to_wanted(c, wanted, &key); has = kv_next(c, &key, &unused)) {
		const struct registry_line line = registry_table_line(txn, bytes_from(key, BUCKET_DIGITS));

		if (batch->n >= REGISTRY_PAGE_BYTES) {
			buffer_add(position, key);
			break;
		}
		registry_batch_add(batch, &line);
	}
	kv_cursor_end(&c);
	return !kv_has_failed(txn);
}
