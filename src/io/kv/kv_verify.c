/* kv_verify.c - reading a complete store to find damage, and the sum over its records. */
#include "kv_verify.h"

#include "kv_cache.h"
#include "kv_private.h"
#include "kv_record.h"

/* The stored form. It is valid only if COMMIT is the file's last one, because earlier releases do not update it. */
struct stored_sum {
	uint64_t sum, commit;
};

static bool read_sum(struct kv_txn *t, uint64_t *sum_r)
{
	const struct kv *kv = kv_of(t);
	struct bytes value;

	if (kv_has_failed(t) || kv_get(t, kv->sum.table, kv->sum.key, &value) != KV_OK ||
	    value.n != sizeof(struct stored_sum) || u64_at(value.p + sizeof(uint64_t)) != kv_last_commit(t))
		return false;
	*sum_r = u64_at(value.p);
	return true;
}

static void write_sum(struct kv_txn *t, uint64_t sum, uint64_t commit)
{
	const struct stored_sum stored = { sum, commit };

	(void)kv_put(t, kv_of(t)->sum.table, kv_of(t)->sum.key, bytes_make(&stored, sizeof(stored)));
}

void kv_update_sum(struct kv_txn *t, uint64_t change)
{
	uint64_t sum;

	if (read_sum(t, &sum))
		write_sum(t, sum + change, kv_last_commit(t) + 1);
}

uint64_t kv_summand(const struct kv *kv, size_t table, struct bytes key, struct bytes value)
{
	if (kv->sum.key.n == 0 || (table == kv->sum.table && bytes_equal(key, kv->sum.key)))
		return 0;
	return kv_record_hash(table, key, value);
}

/* The file is mapped without read-ahead, so each page would otherwise be a request of its own. */
static void load_from(struct kv_txn *t, size_t table, struct bytes key, uint64_t *bytes)
{
	const struct kv_range range = { .table = table, .from = key };

	if (*bytes >= KV_RANGE_PAGES / 4 * kv_of(t)->page_size || key.n == 0) {
		kv_load(t, &range, 1);
		*bytes = 0;
	}
}

uint64_t kv_sum_table(struct kv_txn *t, size_t table)
{
	uint64_t sum = 0, since_load = 0;
	struct bytes key, value;
	struct kv_cursor *c;

	load_from(t, table, BYTES_NONE, &since_load);
	c = kv_seek(t, table, BYTES_NONE, &key, &value);
	for (bool has = c != NULL; has; has = kv_next(c, &key, &value)) {
		sum += kv_summand(kv_of(t), table, key, value);
		since_load += NODE_HEAD + key.n + value.n;
		load_from(t, table, key, &since_load);
	}
	kv_cursor_end(&c);
	return sum;
}

/* Returns the sum of the records, after comparing it with the stored one if that is valid. */
static bool verify_in(struct kv_txn *t, uint64_t *sum_r, struct fault *why)
{
	const struct kv *kv = kv_of(t);
	uint64_t stored;

	*sum_r = 0;
	for (size_t table = 0; table < kv->table_count; table++) {
		*sum_r += kv_sum_table(t, table);
		if (kv_has_failed(t))
			return kv_is_damaged(kv, why, "the table \"%s\" is damaged", kv->names[table]);
	}
	return !read_sum(t, &stored) || stored == *sum_r ||
	       kv_is_damaged(kv, why, "is damaged: its records do not match their checksum");
}

bool kv_stored_sum(struct kv *kv, uint64_t *sum_r)
{
	struct kv_txn *t = kv_read(kv, NULL);
	const bool has = t != NULL && read_sum(t, sum_r);

	kv_end(&t);
	return has;
}

bool kv_verify(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_read(kv, NULL);
	uint64_t sum;
	bool ok;

	if (t == NULL)
		return true;
	kv_expect_damage(t);
	ok = verify_in(t, &sum, why);
	kv_end(&t);
	return ok;
}

void kv_verify_copy(struct kv *kv)
{
	struct fault why;

	if (!kv_verify(kv, &why))
		kv_damaged(kv, why.what);
}

/* If the sum cannot be stored, as on a full disk, the next opening tries again. */
static bool begin_sum(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_write(kv, NULL);
	uint64_t sum;
	bool ok;

	if (t == NULL)
		return true;
	kv_expect_damage(t);
	ok = verify_in(t, &sum, why);
	if (ok) {
		/* The commit advances it, and adds its own stamp. */
		write_sum(t, sum, kv_last_commit(t));
		(void)kv_commit(&t, NULL);
	}
	kv_end(&t);
	return ok;
}

bool kv_keep_sum(struct kv *kv, const struct kv_sum *place, struct fault *why)
{
	struct kv_txn *t = kv_read(kv, NULL);
	uint64_t sum, used, room;
	bool has_sum;

	kv->sum = *place;
	if (t == NULL)
		return true;
	kv_expect_damage(t);
	has_sum = read_sum(t, &sum);
	kv_end(&t);
	if (!has_sum && kv->fd >= 0)
		return begin_sum(kv, why);
	kv_estimate(kv, &used, &room);
	return used > place->max_bytes || kv_verify(kv, why);
}

bool kv_has_checksums(const struct kv *kv)
{
	return kv->has_checksums;
}

void kv_defer_values(struct kv *kv, size_t table)
{
	kv->defers_values[table] = true;
}

uint64_t kv_verify_part(struct kv *kv, struct kv_position *at, uint64_t max_bytes)
{
	struct kv_txn *t = kv_read(kv, NULL);
	uint64_t bytes = 0;

	while (t != NULL && at->table < kv->table_count && bytes < max_bytes) {
		const struct kv_range range = { .table = at->table, .from = buffer_bytes(&at->key) };
		struct bytes key, value;
		struct kv_cursor *c;
		bool has;

		kv_load(t, &range, 1);
		c = kv_seek(t, at->table, range.from, &key, &value);
		for (has = c != NULL; has && bytes < max_bytes; has = kv_next(c, &key, &value)) {
			(void)kv_verify_deferred(c);
			bytes += NODE_HEAD + key.n + value.n;
		}
		buffer_clear(&at->key);
		if (has)
			buffer_add(&at->key, key);
		else
			at->table++;
		kv_cursor_end(&c);
	}
	kv_end(&t);
	return bytes;
}
