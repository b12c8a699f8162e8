/* kv.c - transactions and what is done in them: LMDB's calls with their errors taken care of in one place. */
#include "file.h"
#include "kv_private.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <unistd.h>

#include "alloc.h"
#include "buffer.h"
#include "clock.h"
#include "kv_page.h"
#include "kv_record.h"
#include "log.h"

#define CACHE_LINE 64
#define LONG_VALUE_BYTES (12u << 10)
/* A result beside LMDB's own. */
#define BAD_RECORD (MDB_KEYEXIST - 1)

struct kv_txn {
	struct kv *kv;
	MDB_txn *txn;
	bool has_failed, is_full, is_writing, has_changes, expects_damage;
	uint64_t reads;       /* added to total_reads at the end */
	uint64_t sum_change;  /* kv_keep_sum() */
	struct buffer stored; /* a value with its checksums, on its way to LMDB */
	/* By table, the value that a read transaction has verified last. Neighbouring lookups often share a record. */
	const void *verified[KV_TABLES_MAX];
	/* By table; NULL: not opened. kv_get_from() and all accesses of a write transaction use them. LMDB looks at the
	 * cursor's page first, so keys that are accessed in order are found without a search from the root. */
	MDB_cursor *at[KV_TABLES_MAX];
};

struct kv_cursor {
	struct kv_txn *txn;
	size_t table;
	MDB_cursor *cursor;
	uintptr_t page;     /* the one that it stood in at last */
	MDB_val key, value; /* the record at which it stands, in the stored form */
	size_t passed;      /* the number of records up to that one, if it has visited them all; otherwise 0 */
};

static _Atomic uint64_t total_reads;

uint64_t kv_total_reads(void)
{
	return total_reads;
}

static MDB_val val_of(struct bytes b)
{
	return (MDB_val){ b.n, (void *)(uintptr_t)b.p };
}

static struct bytes bytes_of_val(MDB_val v)
{
	return bytes_make(v.mv_data, v.mv_size);
}

static enum kv_result kv_result_of(struct kv_txn *t, int rc)
{
	const char *text;

	if (rc == 0)
		return KV_OK;
	if (rc == MDB_NOTFOUND)
		return KV_NOT_FOUND;
	t->has_failed = true;
	if (t->expects_damage)
		return KV_FAILED;
	text = rc == BAD_RECORD ? "a record has a wrong checksum, or is out of place" : mdb_strerror(rc);
	if (t->kv->is_copy && (rc == MDB_CORRUPTED || rc == MDB_PAGE_NOTFOUND || rc == BAD_RECORD))
		kv_damaged(t->kv, text);
	log_event(LOG_ERROR, "kv.access.failed", LOG_STR("dir", t->kv->dir), LOG_STR("why", text));
	/* A quota on the daemon's user is a full disk, too. */
	t->is_full = rc == MDB_MAP_FULL || rc == MDB_TXN_FULL || rc == ENOSPC || rc == EDQUOT;
	if (t->is_full)
		return KV_FULL;
	assert(rc != MDB_BAD_VALSIZE && rc != EINVAL);
	return KV_FAILED;
}

/* Whether V, lent by LMDB, is where it can be: outside of the map (what this transaction wrote), or in a page of its
 * kind that carries its own number. A page that is anything else is not what LMDB has written there. */
static inline bool is_sound(const struct kv *kv, MDB_val v)
{
	size_t at = (uintptr_t)v.mv_data - (uintptr_t)kv->base, number, found;
	const uint8_t *page;
	uint16_t flags;

	/* What is empty may stand at its page's end. */
	if (kv->base == NULL || v.mv_size == 0 || at >= kv->map_size)
		return true;
	number = at >> __builtin_ctzl(kv->page_size); /* a power of two; dividing is slow */
	page = kv->base + number * kv->page_size;
	memcpy(&found, page, sizeof(found));
	memcpy(&flags, page + 10, sizeof(flags));
	if (found != number || flags != ((at & (kv->page_size - 1)) == PAGE_HEAD ? PAGE_OVERFLOW : PAGE_LEAF))
		return false;
	return v.mv_size <= kv->map_size - at;
}

static int check_key(const struct kv *kv, size_t table, MDB_val k, MDB_val v)
{
	return !kv->has_checksums || kv_key_is_intact(table, bytes_of_val(k), bytes_of_val(v)) ? 0 : BAD_RECORD;
}

/* The file is mapped without read-ahead, so a cold value would be read page by page. */
static void request_long_value(MDB_val v)
{
	const uintptr_t offset = (uintptr_t)v.mv_data % (uintptr_t)sysconf(_SC_PAGESIZE);

	(void)madvise((void *)((uintptr_t)v.mv_data - offset), v.mv_size + offset, MADV_WILLNEED);
}

/* The key has been checked. */
static int check_stored_value(struct kv_txn *t, size_t table, MDB_val k, MDB_val v)
{
	if (v.mv_size > LONG_VALUE_BYTES && t->kv->defers_values[table])
		request_long_value(v);
	if (!t->kv->has_checksums || t->verified[table] == v.mv_data)
		return 0;
	if (!kv_value_is_intact(table, bytes_of_val(k), bytes_of_val(v)))
		return BAD_RECORD;
	if (!t->is_writing)
		t->verified[table] = v.mv_data;
	return 0;
}

static struct bytes value_of_stored(const struct kv *kv, MDB_val v)
{
	return kv->has_checksums ? bytes_from(bytes_of_val(v), KV_CHECKSUMS_SIZE) : bytes_of_val(v);
}

static int check_order(const struct kv *kv, MDB_val lower, MDB_val higher)
{
	return !kv->has_checksums || bytes_compare(bytes_of_val(lower), bytes_of_val(higher)) < 0 ? 0 : BAD_RECORD;
}

static int cursor_step(const struct kv *kv, size_t table, MDB_cursor *c, MDB_val *k, MDB_val *v, MDB_cursor_op op)
{
	int rc;

	/* Of a page that says that it holds keys alone LMDB sets no value. */
	*v = (MDB_val){ 0 };
	KV_CALL(kv, rc, mdb_cursor_get(c, k, v, op));
	if (rc != 0)
		return rc;
	return k->mv_size == 0 || !is_sound(kv, *k) || !is_sound(kv, *v) ? MDB_CORRUPTED : check_key(kv, table, *k, *v);
}

/* A search for WANTED has ended at another key, FOUND. If a damaged key has misled it, then that key is one of the two
 * around WANTED, or these are on the wrong side of it. C is moved back and forth. */
static int check_gap(const struct kv *kv, size_t table, MDB_cursor *c, MDB_val wanted, MDB_val found)
{
	MDB_val k, v;
	int rc;

	if (!kv->has_checksums || bytes_equal(bytes_of_val(wanted), bytes_of_val(found)))
		return 0;
	if ((rc = check_order(kv, wanted, found)) != 0)
		return rc;
	rc = cursor_step(kv, table, c, &k, &v, MDB_PREV);
	if (rc == 0 && (rc = check_order(kv, k, wanted)) != 0)
		return rc;
	if (rc == 0 || rc == MDB_NOTFOUND)
		KV_CALL(kv, rc, mdb_cursor_get(c, &k, &v, rc == 0 ? MDB_NEXT : MDB_FIRST));
	return rc;
}

static int cursor_begin(struct kv_txn *t, size_t table, MDB_cursor **c_r)
{
	int rc;

	KV_CALL(t->kv, rc, mdb_cursor_open(t->txn, t->kv->dbi[table], c_r));
	return rc;
}

static int writer_at(struct kv_txn *t, size_t table, MDB_cursor **c_r)
{
	int rc = t->at[table] != NULL ? 0 : cursor_begin(t, table, &t->at[table]);

	*c_r = t->at[table];
	return rc;
}

static void close_cursors(struct kv_txn *t)
{
	for (size_t i = 0; i < t->kv->table_count; i++) {
		if (t->at[i] != NULL)
			mdb_cursor_close(t->at[i]);
	}
}

/* Nothing is there by what LMDB found: that counts only where its neighbours, and so the page that it would be in, are
 * sound, and an end where there are entries is one behind an entry. */
static int confirm_absent(struct kv_txn *t, size_t table, MDB_val key)
{
	MDB_val k = key, v;
	MDB_cursor *c;
	MDB_stat stat;
	int rc = cursor_begin(t, table, &c);

	if (rc != 0)
		return rc;
	rc = cursor_step(t->kv, table, c, &k, &v, key.mv_size == 0 ? MDB_FIRST : MDB_SET_RANGE);
	if (rc == 0 && (rc = check_order(t->kv, key, k)) == 0)
		rc = cursor_step(t->kv, table, c, &k, &v, MDB_PREV);
	else if (rc == MDB_NOTFOUND)
		rc = cursor_step(t->kv, table, c, &k, &v, MDB_LAST);
	if (rc == 0)
		rc = check_order(t->kv, k, key);
	if (rc == MDB_NOTFOUND && mdb_cursor_get(c, &k, &v, MDB_FIRST) == MDB_NOTFOUND &&
	    mdb_stat(t->txn, t->kv->dbi[table], &stat) == 0 && stat.ms_entries > 0)
		rc = MDB_CORRUPTED;
	mdb_cursor_close(c);
	return rc == 0 ? MDB_NOTFOUND : rc;
}

bool kv_sync(struct kv *kv, struct fault *why)
{
	int rc;

	KV_CALL(kv, rc, mdb_env_sync(kv->env, 1));
	return rc == 0 || fault_set(why, FAULT_OPERATOR, "%s/data.mdb: sync: %s", kv->dir, mdb_strerror(rc));
}

static struct kv_txn *begin_txn(struct kv *kv, unsigned flags, struct fault *why)
{
	struct kv_txn *t = must_calloc(1, sizeof(*t));
	int rc;

	KV_CALL(kv, rc, mdb_txn_begin(kv->env, NULL, flags, &t->txn));
	t->kv = kv;
	t->is_writing = (flags & MDB_RDONLY) == 0;
	/* LMDB could not write its head and will do nothing any more. */
	if (rc == MDB_PANIC)
		kv_damaged(kv, mdb_strerror(rc));
	if (rc != 0) {
		(void)fault_set(why, FAULT_OPERATOR, "%s/data.mdb: cannot begin: %s", kv->dir, mdb_strerror(rc));
		free(t);
		return NULL;
	}
	return t;
}

struct kv_txn *kv_read(struct kv *kv, struct fault *why)
{
	return begin_txn(kv, MDB_RDONLY, why);
}

struct kv_txn *kv_write(struct kv *kv, struct fault *why)
{
	struct kv_txn *t;
	int dead;

	/* A process that has ended while it read a shared copy would keep all replaced pages from being reused. */
	if (kv->is_copy && kv->is_durable)
		(void)mdb_reader_check(kv->env, &dead);
	(void)pthread_mutex_lock(&kv->turnstile);
	(void)pthread_mutex_lock(&kv->write_lock);
	(void)pthread_mutex_unlock(&kv->turnstile);
	if (atomic_load(&kv->has_holes))
		kv_back_holes(kv);
	t = begin_txn(kv, 0, why);
	if (t == NULL)
		(void)pthread_mutex_unlock(&kv->write_lock);
	return t;
}

static void free_txn(struct kv_txn **t)
{
	total_reads += (*t)->reads;
	if ((*t)->is_writing)
		(void)pthread_mutex_unlock(&(*t)->kv->write_lock);
	buffer_fini(&(*t)->stored);
	free(*t);
	*t = NULL;
}

/* LMDB reports a short write as EIO, which would send the operator after a broken disk. */
static int cause_of_write_error(const struct kv *kv, int rc)
{
	return rc == EIO && file_space(kv->dir).available == 0 ? ENOSPC : rc;
}

void kv_stamp_commits(struct kv *kv, size_t table, struct bytes key)
{
	uint64_t random = 0;

	(void)!getrandom(&random, sizeof(random), GRND_NONBLOCK);
	kv->stamp.table = table;
	kv->stamp.key = key;
	kv->stamp.next_series = random ^ (uint64_t)clock_wall_us();
}

void kv_expect_damage(struct kv_txn *t)
{
	t->expects_damage = true;
}

uint64_t kv_last_commit(const struct kv_txn *t)
{
	return mdb_txn_id(t->txn) - (t->is_writing ? 1 : 0);
}

/* A stamp is the id of the series, and the number of its last commit. */
uint64_t kv_series(struct kv_txn *t)
{
	const uint64_t last_commit = kv_last_commit(t);
	struct bytes stamp;

	if (!t->has_failed && kv_get(t, t->kv->stamp.table, t->kv->stamp.key, &stamp) == KV_OK &&
	    stamp.n == 2 * sizeof(uint64_t) && u64_at(stamp.p + sizeof(uint64_t)) == last_commit)
		return u64_at(stamp.p);
	/* Another process can break a series of a shared file more than once. */
	return t->kv->stamp.next_series + last_commit;
}

void kv_put_in_series(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	struct buffer stored = { 0 };

	buffer_add_u64le(&stored, kv_series(t));
	buffer_add(&stored, value);
	if (!t->has_failed)
		(void)kv_put(t, table, key, buffer_bytes(&stored));
	buffer_fini(&stored);
}

struct bytes kv_get_in_series(struct kv_txn *t, size_t table, struct bytes key)
{
	const uint64_t series = kv_series(t);
	struct bytes stored;

	if (kv_get(t, table, key, &stored) != KV_OK || stored.n < sizeof(series) || u64_at(stored.p) != series)
		return BYTES_NONE;
	return bytes_from(stored, sizeof(series));
}

static void put_stamp(struct kv_txn *t)
{
	const uint64_t stamp[2] = { kv_series(t), mdb_txn_id(t->txn) };

	if (!t->has_failed)
		(void)kv_put(t, t->kv->stamp.table, t->kv->stamp.key, bytes_make(stamp, sizeof(stamp)));
}

bool kv_commit(struct kv_txn **t, struct fault *why)
{
	struct kv *kv = (*t)->kv;
	int rc = MDB_BAD_TXN;

	if ((*t)->has_changes && kv->stamp.key.n > 0)
		put_stamp(*t);
	if ((*t)->has_changes && kv->sum.key.n > 0)
		kv_update_sum(*t, (*t)->sum_change);
	close_cursors(*t);
	if ((*t)->has_failed)
		mdb_txn_abort((*t)->txn);
	else
		KV_CALL(kv, rc, mdb_txn_commit((*t)->txn));
	free_txn(t);
	if (rc > 0) /* the system's error, not LMDB's */
		return fault_errno(why, FAULT_OPERATOR, cause_of_write_error(kv, rc), "%s/data.mdb: cannot commit",
		                   kv->dir);
	return rc == 0 || fault_set(why, FAULT_OPERATOR, "%s/data.mdb: cannot commit: %s", kv->dir, mdb_strerror(rc));
}

void kv_end(struct kv_txn **t)
{
	if (*t == NULL)
		return;
	close_cursors(*t);
	mdb_txn_abort((*t)->txn);
	free_txn(t);
}

struct kv *kv_of(const struct kv_txn *t)
{
	return t->kv;
}

bool kv_table_record(struct kv_txn *t, size_t table, struct database *d_r)
{
	MDB_val k = val_of(bytes_of(t->kv->names[table])), v = { 0 };
	int rc;

	KV_CALL(t->kv, rc, mdb_get(t->txn, t->kv->names_dbi, &k, &v));
	if (rc != 0 || v.mv_size != DATABASE_SIZE)
		return false;
	*d_r = database_at(v.mv_data);
	return true;
}

bool kv_has_failed(const struct kv_txn *t)
{
	return t->has_failed;
}

bool kv_is_full(const struct kv_txn *t)
{
	return t->is_full;
}

enum kv_result kv_get(struct kv_txn *t, size_t table, struct bytes key, struct bytes *value_r)
{
	MDB_val k = val_of(key), v = { 0 };
	enum kv_result result;
	MDB_cursor *c;
	int rc;

	if (key.n == 0 || key.n > KV_KEY_MAX || t->kv->is_missing[table])
		return KV_NOT_FOUND;
	t->reads++;
	if (!t->is_writing)
		KV_CALL(t->kv, rc, mdb_get(t->txn, t->kv->dbi[table], &k, &v));
	else if ((rc = writer_at(t, table, &c)) == 0)
		KV_CALL(t->kv, rc, mdb_cursor_get(c, &k, &v, MDB_SET));
	if (rc == 0 && !is_sound(t->kv, v))
		rc = MDB_CORRUPTED;
	if (rc == 0 && (rc = check_key(t->kv, table, k, v)) == 0)
		rc = check_stored_value(t, table, k, v);
	if (rc == MDB_NOTFOUND)
		rc = confirm_absent(t, table, k);
	result = kv_result_of(t, rc);
	if (result == KV_OK)
		*value_r = value_of_stored(t->kv, v);
	return result;
}

enum kv_result kv_get_from(struct kv_txn *t, size_t table, struct bytes key, struct bytes *key_r, struct bytes *value_r)
{
	MDB_val k = val_of(key), v = { 0 };
	MDB_cursor *c;
	int rc;

	assert(key.n > 0 && key.n <= KV_KEY_MAX);
	if (t->kv->is_missing[table])
		return KV_NOT_FOUND;
	rc = writer_at(t, table, &c);
	if (rc == 0)
		rc = cursor_step(t->kv, table, c, &k, &v, MDB_SET_RANGE);
	if (rc == 0 && (rc = check_gap(t->kv, table, c, val_of(key), k)) == 0)
		rc = check_stored_value(t, table, k, v);
	if (rc == MDB_NOTFOUND)
		rc = confirm_absent(t, table, val_of(key));
	*key_r = bytes_of_val(k);
	*value_r = value_of_stored(t->kv, v);
	return kv_result_of(t, rc);
}

/* Take the record with KEY out of the sum, if there is one. */
static int subtract_record(struct kv_txn *t, size_t table, MDB_cursor *c, struct bytes key)
{
	MDB_val k = val_of(key), v = { 0 };
	int rc;

	KV_CALL(t->kv, rc, mdb_cursor_get(c, &k, &v, MDB_SET));
	if (rc == 0)
		t->sum_change -= kv_summand(t->kv, table, key, bytes_of_val(v));
	return rc;
}

static enum kv_result put_with(struct kv_txn *t, size_t table, struct bytes key, struct bytes value, unsigned flags)
{
	MDB_val k = val_of(key), v = val_of(value);
	MDB_cursor *c;
	int rc = writer_at(t, table, &c);

	assert(key.n > 0 && key.n <= KV_KEY_MAX);
	if (t->kv->has_checksums)
		v = val_of(kv_record_write(&t->stored, table, key, value));
	if (rc == 0 && t->kv->sum.key.n > 0) {
		(void)subtract_record(t, table, c, key);
		t->sum_change += kv_summand(t->kv, table, key, value);
	}
	if (rc == 0)
		KV_CALL(t->kv, rc, mdb_cursor_put(c, &k, &v, flags));
	t->has_changes = true;
	return kv_result_of(t, rc);
}

enum kv_result kv_put(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	return put_with(t, table, key, value, 0);
}

enum kv_result kv_put_last(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	return put_with(t, table, key, value, MDB_APPEND);
}

enum kv_result kv_del(struct kv_txn *t, size_t table, struct bytes key)
{
	MDB_cursor *c;
	int rc;

	if (key.n == 0 || key.n > KV_KEY_MAX)
		return KV_NOT_FOUND;
	rc = writer_at(t, table, &c);
	if (rc == 0)
		rc = subtract_record(t, table, c, key);
	if (rc == 0)
		KV_CALL(t->kv, rc, mdb_cursor_del(c, 0));
	else if (rc == MDB_NOTFOUND && t->kv->has_checksums)
		rc = confirm_absent(t, table, val_of(key));
	t->has_changes = t->has_changes || rc == 0;
	return kv_result_of(t, rc);
}

size_t kv_count(struct kv_txn *t, size_t table)
{
	MDB_stat stat;

	if (t->kv->is_missing[table])
		return 0;
	return mdb_stat(t->txn, t->kv->dbi[table], &stat) == 0 ? stat.ms_entries : 0;
}

enum kv_result kv_clear(struct kv_txn *t, size_t table)
{
	int rc;

	if (t->kv->sum.key.n > 0)
		t->sum_change -= kv_sum_table(t, table);
	KV_CALL(t->kv, rc, mdb_drop(t->txn, t->kv->dbi[table], 0));
	t->has_changes = true;
	return kv_result_of(t, rc);
}

static bool is_deferred(const struct kv_cursor *c)
{
	return c->txn->kv->defers_values[c->table] && c->passed == 0;
}

/* Checksums do not reveal records that a damaged page hides or repeats, but their order and their number do. A write
 * transaction may have changed both since the last step. */
static int step_forward(struct kv_cursor *c, MDB_val *k, MDB_val *v)
{
	struct kv_txn *t = c->txn;
	const int rc = cursor_step(t->kv, c->table, c->cursor, k, v, MDB_NEXT);

	if (t->is_writing || !t->kv->has_checksums)
		return rc;
	if (rc == MDB_NOTFOUND && c->passed != 0 && c->passed != kv_count(t, c->table))
		return BAD_RECORD;
	c->passed += rc == 0 && c->passed != 0;
	return rc == 0 ? check_order(t->kv, c->key, *k) : rc;
}

static bool cursor_get(struct kv_cursor *c, struct bytes key, MDB_cursor_op op, struct bytes *key_r,
                       struct bytes *value_r)
{
	const struct kv *kv = c->txn->kv;
	MDB_val k = val_of(key), v;
	int rc = op == MDB_NEXT ? step_forward(c, &k, &v) : cursor_step(kv, c->table, c->cursor, &k, &v, op);

	c->txn->reads++;
	if (op != MDB_NEXT)
		c->passed = op == MDB_FIRST;
	if (rc == 0 && op == MDB_SET_RANGE)
		rc = check_gap(kv, c->table, c->cursor, val_of(key), k);
	if (rc == MDB_NOTFOUND && (op == MDB_SET_RANGE || op == MDB_FIRST))
		rc = confirm_absent(c->txn, c->table, val_of(key));
	if (rc == 0) {
		c->key = k;
		c->value = v;
		rc = is_deferred(c) ? 0 : check_stored_value(c->txn, c->table, k, v);
	}
	if (kv_result_of(c->txn, rc) != KV_OK)
		return false;
	*key_r = bytes_of_val(k);
	*value_r = value_of_stored(kv, v);
	return true;
}

bool kv_verify_deferred(struct kv_cursor *c)
{
	return !is_deferred(c) || kv_result_of(c->txn, check_stored_value(c->txn, c->table, c->key, c->value)) == KV_OK;
}

/* What follows one another in a table is mostly in pages that follow one another, too. A walk waits for memory more
 * than for anything else: so the page behind the one that is entered is asked for before anybody looks at it. If it is
 * none, that is nothing. */
static void read_ahead(struct kv_cursor *c, struct bytes value)
{
	size_t size = c->txn->kv->page_size;
	uintptr_t page = (uintptr_t)value.p & ~(size - 1);

	if (page == c->page)
		return;
	c->page = page;
	for (size_t i = 0; i < size; i += CACHE_LINE)
		__builtin_prefetch((const void *)(page + size + i));
}

bool kv_next(struct kv_cursor *c, struct bytes *key_r, struct bytes *value_r)
{
	bool has = cursor_get(c, BYTES_NONE, MDB_NEXT, key_r, value_r);

	if (has)
		read_ahead(c, *value_r);
	return has;
}

bool kv_reseek(struct kv_cursor *c, struct bytes key, struct bytes *key_r, struct bytes *value_r)
{
	struct bytes at = bytes_sub(key, 0, KV_KEY_MAX);

	if (!cursor_get(c, at, at.n == 0 ? MDB_FIRST : MDB_SET_RANGE, key_r, value_r))
		return false;
	/* Of a KEY longer than any there can be, its own beginning is before it. */
	return at.n == key.n || !bytes_equal(*key_r, at) || kv_next(c, key_r, value_r);
}

struct kv_cursor *kv_seek(struct kv_txn *t, size_t table, struct bytes key, struct bytes *key_r, struct bytes *value_r)
{
	struct kv_cursor *c;

	if (t->kv->is_missing[table])
		return NULL;
	c = must_calloc(1, sizeof(*c));
	c->txn = t;
	c->table = table;
	if (kv_result_of(t, cursor_begin(t, table, &c->cursor)) != KV_OK) {
		free(c);
		return NULL;
	}
	if (!kv_reseek(c, key, key_r, value_r))
		kv_cursor_end(&c);
	return c;
}

void kv_cursor_end(struct kv_cursor **c)
{
	if (*c == NULL)
		return;
	mdb_cursor_close((*c)->cursor);
	free(*c);
	*c = NULL;
}

enum kv_result kv_before(struct kv_txn *t, size_t table, struct bytes key, struct bytes *key_r, struct bytes *value_r)
{
	struct kv_cursor c = { .txn = t, .table = table };
	enum kv_result result;
	bool found;

	if (t->kv->is_missing[table])
		return KV_NOT_FOUND;
	result = kv_result_of(t, cursor_begin(t, table, &c.cursor));
	if (result != KV_OK)
		return result;
	if (kv_reseek(&c, key, key_r, value_r))
		found = cursor_get(&c, BYTES_NONE, MDB_PREV, key_r, value_r);
	else
		found = cursor_get(&c, BYTES_NONE, MDB_LAST, key_r, value_r);
	mdb_cursor_close(c.cursor);
	if (t->has_failed)
		return KV_FAILED;
	return found ? KV_OK : KV_NOT_FOUND;
}
