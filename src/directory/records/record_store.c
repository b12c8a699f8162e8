/* record_store.c - the tables that records are in. Who deleted a name last is kept for a
 * bounded number of names, the oldest is forgotten first. */
#include "record_store.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "alloc.h"
#include "buffer.h"
#include "grant_index.h"
#include "kv_copy.h"
#include "kv_verify.h"
#include "log.h"
#include "names.h"
#include "record_codec.h"
#include "record_tables.h"
#include "server_index.h"

/* So many deletions are remembered also where there is no room. */
#define DELETED_MIN 1000

static const char *const tables[TABLE_COUNT] = { "mailbox", "deleted", "deleted-order", "server", "seen" };

/* LMDB takes an empty file for a new one; to begin with no mailboxes is not to be done unasked. */
static bool has_content(const char *dir, struct fault *why)
{
	char *path = must_printf("%s/data.mdb", dir);
	struct stat file;
	bool ok = stat(path, &file) != 0 || file.st_size > 0 ||
	          fault_set(why, FAULT_OPERATOR,
	                    "%s: is empty: put a copy in its place, or remove it to begin with nothing", path);

	free(path);
	return ok;
}

/* Released versions write the records without updating what is derived from them. See kv_series(). */
#define STAMP_KEY BYTES_LIT("\002\000stamp")
#define SUM_KEY BYTES_LIT("\002\000sum")

struct kv *record_store_open(const char *dir, size_t map_size, bool is_durable, struct fault *why)
{
	const struct kv_sum sum = { TABLE_DELETED, SUM_KEY, UINT64_MAX };
	struct kv *kv;

	if (is_durable && !(kv_create(dir, map_size, tables, TABLE_COUNT, why) && has_content(dir, why)))
		return NULL;
	kv = kv_open(dir, map_size, tables, TABLE_COUNT, is_durable, false, why);
	if (kv == NULL)
		return NULL;
	kv_stamp_commits(kv, TABLE_DELETED, STAMP_KEY);
	if (!kv_keep_sum(kv, &sum, why))
		kv_close(&kv);
	return kv;
}

struct kv *record_store_open_copy(const char *dir, size_t map_size, bool *is_whole_r, struct fault *why)
{
	const struct kv_sum sum = { TABLE_DELETED, SUM_KEY, KV_VERIFIED_AT_START };

	return kv_copy_open(dir, map_size, tables, TABLE_COUNT, &sum, STAMP_KEY, is_whole_r, why);
}

static bool decode(struct bytes value, struct record *record_r)
{
	return record_decode(value, record_r) && record_r->state != RECORD_NONE;
}

struct kv *record_store_open_reader(const char *dir, size_t map_size, struct fault *why)
{
	return kv_open(dir, map_size, tables, TABLE_COUNT, false, true, why);
}

enum kv_result record_get(struct kv_txn *t, struct bytes name, struct record *record_r)
{
	struct bytes value;
	enum kv_result result = kv_get(t, TABLE_MAILBOX, name, &value);

	*record_r = (struct record){ .state = RECORD_NONE };
	if (result == KV_NOT_FOUND)
		return KV_OK;
	if (result == KV_OK && !decode(value, record_r)) {
		log_event(LOG_ERROR, "directory.record.damaged", LOG_BYTES("mbox", name));
		return KV_FAILED;
	}
	return result;
}

static enum kv_result store_record(struct kv_txn *t, struct bytes name, const struct record *record)
{
	struct buffer value = { 0 };
	enum kv_result result;

	if (record->state == RECORD_NONE) {
		result = kv_del(t, TABLE_MAILBOX, name);
		return result == KV_NOT_FOUND ? KV_OK : result;
	}
	record_encode(&value, record);
	result = kv_put(t, TABLE_MAILBOX, name, buffer_bytes(&value));
	buffer_fini(&value);
	return result;
}

enum kv_result record_put(struct kv_txn *t, struct bytes name, const struct record *record)
{
	const struct index_update update = server_index_prepare(t, name, record);
	enum kv_result result;

	grant_index_update(t, name, record);
	result = kv_is_full(t) ? KV_FULL : kv_has_failed(t) ? KV_FAILED : store_record(t, name, record);
	return result == KV_OK ? server_index_apply(t, name, &update) : result;
}

size_t record_count(struct kv_txn *t)
{
	return kv_count(t, TABLE_MAILBOX);
}

void record_cursor_open(struct kv_txn *t, struct bytes from, bool after, struct record_cursor *c_r)
{
	*c_r = (struct record_cursor){ .txn = t };
	c_r->cursor = kv_seek(t, TABLE_MAILBOX, from, &c_r->key, &c_r->value);
	c_r->has = c_r->cursor != NULL;
	if (c_r->has && after && bytes_equal(c_r->key, from))
		record_cursor_next(c_r);
}

bool record_cursor_get(struct record_cursor *c, struct bytes *name_r, struct record *record_r)
{
	if (!c->has)
		return false;
	*name_r = c->key;
	*record_r = (struct record){ .state = RECORD_NONE };
	if (!decode(c->value, record_r)) {
		log_event(LOG_ERROR, "directory.record.damaged", LOG_BYTES("mbox", c->key));
		*record_r = (struct record){ .state = RECORD_NONE };
		c->is_damaged = true;
	}
	return true;
}

void record_cursor_next(struct record_cursor *c)
{
	c->has = kv_next(c->cursor, &c->key, &c->value);
}

void record_cursor_seek(struct record_cursor *c, struct bytes prefix, uint8_t last)
{
	struct buffer from = { 0 };

	buffer_add(&from, prefix);
	buffer_add_u8(&from, last);
	c->has = kv_reseek(c->cursor, buffer_bytes(&from), &c->key, &c->value);
	buffer_fini(&from);
}

bool record_cursor_get_in_tree(struct record_cursor *c, struct bytes root, struct bytes *name_r,
                               struct record *record_r)
{
	if (c->has && c->key.n > root.n && bytes_starts(c->key, root) && c->key.p[root.n] < '.')
		record_cursor_seek(c, root, '.');
	/* The names of a domain such as user.fred.org sort among the folders of user.fred. */
	for (; c->has && bytes_starts(c->key, root); record_cursor_next(c)) {
		if (names_is_in_tree(c->key, root))
			return record_cursor_get(c, name_r, record_r);
		if (c->key.p[root.n] != '.')
			break;
	}
	return false;
}

bool record_cursor_close(struct record_cursor *c)
{
	kv_cursor_end(&c->cursor);
	c->has = false;
	return !c->is_damaged && !kv_has_failed(c->txn);
}

/* Jobs stand in "deleted" with a mark before their names: earlier versions refuse a file with a table more, and look at
 * nothing in this one that they do not ask for. Moves have a mark of their own, which no mailbox's name can hold, as
 * there are versions that know the other jobs only. */
#define MOVE_MARK 0
#define JOB_MARK 1

/* Whether a deleted NAME would stand where a job or a grant does. */
static bool is_other_key(struct bytes name)
{
	return (name.n > 0 && name.p[0] == JOB_MARK && job_is_inbox(bytes_from(name, 1))) ||
	       grants_key_name(name).n > 0;
}

/* "deleted": name -> u64 number, server. "deleted-order": the number, big-endian -> name. */
enum kv_result record_deleted_by(struct kv_txn *t, struct bytes name, struct bytes *server_r)
{
	struct bytes value;
	enum kv_result result = kv_get(t, TABLE_DELETED, name, &value);

	*server_r = BYTES_NONE;
	if (result == KV_NOT_FOUND || is_other_key(name))
		return KV_OK;
	if (result == KV_OK)
		*server_r = bytes_from(value, 8);
	return result;
}

static enum kv_result forget(struct kv_txn *t, struct bytes order_key, struct bytes name)
{
	enum kv_result result = kv_del(t, TABLE_DELETED, name);

	if (result == KV_OK || result == KV_NOT_FOUND)
		result = kv_del(t, TABLE_DELETED_ORDER, order_key);
	return result == KV_NOT_FOUND ? KV_OK : result;
}

static enum kv_result forget_oldest(struct kv_txn *t)
{
	struct bytes key, name;
	struct kv_cursor *c = kv_seek(t, TABLE_DELETED_ORDER, BYTES_NONE, &key, &name);
	struct buffer copy = { 0 };
	enum kv_result result = KV_OK;

	if (c == NULL)
		return kv_has_failed(t) ? KV_FAILED : KV_OK;
	buffer_add(&copy, key);
	buffer_add(&copy, name);
	kv_cursor_end(&c);
	result = forget(t, bytes_sub(buffer_bytes(&copy), 0, 8), bytes_from(buffer_bytes(&copy), 8));
	buffer_fini(&copy);
	return result;
}

enum kv_result record_note_deleted(struct kv_txn *t, struct bytes name, struct bytes server)
{
	static const uint8_t last[9] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff };
	struct bytes key, old;
	uint64_t number = 1;
	uint8_t order[8], old_order[8];
	struct buffer value = { 0 };
	enum kv_result result = kv_get(t, TABLE_DELETED, name, &old);

	if (is_other_key(name))
		return KV_OK;
	if (result == KV_OK && old.n >= 8) {
		for (size_t i = 0; i < 8; i++)
			old_order[i] = old.p[i];
		result = forget(t, bytes_make(old_order, 8), name);
	}
	if (result != KV_OK && result != KV_NOT_FOUND)
		return result;
	result = kv_before(t, TABLE_DELETED_ORDER, bytes_make(last, sizeof(last)), &key, &old);
	if (result != KV_OK && result != KV_NOT_FOUND)
		return result;
	if (result == KV_OK)
		number = bytes_read_be(key) + 1;
	(void)bytes_write_be(order, number, sizeof(order));
	buffer_add(&value, bytes_make(order, 8));
	buffer_add(&value, server);
	result = kv_put(t, TABLE_DELETED, name, buffer_bytes(&value));
	if (result == KV_OK)
		result = kv_put(t, TABLE_DELETED_ORDER, bytes_make(order, 8), name);
	if (result == KV_OK && kv_count(t, TABLE_DELETED_ORDER) > RECORD_DELETED_MAX)
		result = forget_oldest(t);
	/* Where there is no room, memory must not take what the deletion gives. */
	for (int i = 0; i < 2 && result == KV_OK && kv_is_tight(t) && kv_count(t, TABLE_DELETED_ORDER) > DELETED_MIN;
	     i++)
		result = forget_oldest(t);
	buffer_fini(&value);
	return result;
}

enum kv_result record_forget_deleted(struct kv_txn *t, struct bytes name)
{
	struct bytes value;
	uint8_t order[8];
	enum kv_result result = kv_get(t, TABLE_DELETED, name, &value);

	if (result == KV_NOT_FOUND || is_other_key(name) || (result == KV_OK && value.n < 8))
		return KV_OK;
	for (size_t i = 0; result == KV_OK && i < 8; i++)
		order[i] = value.p[i];
	return result == KV_OK ? forget(t, bytes_make(order, 8), name) : result;
}

enum kv_result record_mark_seen(struct kv_txn *t, struct bytes name)
{
	return kv_put(t, TABLE_SEEN, name, BYTES_NONE);
}

bool record_was_seen(struct kv_txn *t, struct bytes name)
{
	struct bytes value;

	return kv_get(t, TABLE_SEEN, name, &value) == KV_OK;
}

enum kv_result record_clear_seen(struct kv_txn *t)
{
	return kv_clear(t, TABLE_SEEN);
}

enum kv_result term_get(struct kv_txn *t, struct bytes server, struct term *term_r)
{
	struct bytes value;
	enum kv_result result = kv_get(t, TABLE_SERVER, server, &value);

	*term_r = (struct term){ 0 };
	if (result == KV_NOT_FOUND)
		return KV_OK;
	if (result == KV_OK && !term_decode(value, term_r)) {
		log_event(LOG_ERROR, "directory.server.damaged", LOG_BYTES("server", server));
		return KV_FAILED;
	}
	return result;
}

enum kv_result term_put(struct kv_txn *t, struct bytes server, const struct term *term)
{
	struct buffer value = { 0 };
	enum kv_result result;

	term_encode(&value, term);
	result = kv_put(t, TABLE_SERVER, server, buffer_bytes(&value));
	buffer_fini(&value);
	return result;
}

bool term_each(struct kv_txn *t, term_each_fn *fn, void *arg)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, TABLE_SERVER, BYTES_NONE, &key, &value);
	bool has = c != NULL, ok = true;

	for (; has; has = kv_next(c, &key, &value)) {
		struct term term = { 0 };

		if (term_decode(value, &term)) {
			fn(arg, key, &term);
		} else {
			log_event(LOG_ERROR, "directory.server.damaged", LOG_BYTES("server", key));
			ok = false;
		}
	}
	kv_cursor_end(&c);
	return ok && !kv_has_failed(t);
}

/* In "deleted", for the same reason as the jobs. It sorts after them, and its NUL is in no mailbox's name. */
#define FRONTENDS_KEY BYTES_LIT("\002\000frontends")

enum kv_result frontends_get(struct kv_txn *t, struct bytes *list_r)
{
	const enum kv_result result = kv_get(t, TABLE_DELETED, FRONTENDS_KEY, list_r);

	if (result != KV_NOT_FOUND)
		return result;
	*list_r = BYTES_NONE;
	return KV_OK;
}

enum kv_result frontends_put(struct kv_txn *t, struct bytes list)
{
	const enum kv_result result = list.n > 0 ? kv_put(t, TABLE_DELETED, FRONTENDS_KEY, list)
	                                         : kv_del(t, TABLE_DELETED, FRONTENDS_KEY);

	return result == KV_NOT_FOUND ? KV_OK : result;
}

static struct bytes job_key(struct buffer *to, uint8_t mark, struct bytes scope)
{
	buffer_clear(to);
	buffer_add_u8(to, mark);
	buffer_add(to, scope);
	return buffer_bytes(to);
}

static bool read_job(struct bytes key, struct bytes value, struct job *job_r)
{
	if (job_decode(value, job_r))
		return true;
	log_event(LOG_ERROR, "directory.record.damaged", LOG_BYTES("mbox", key));
	return false;
}

enum kv_result job_get(struct kv_txn *t, struct bytes scope, struct job *job_r)
{
	struct buffer key = { 0 };
	struct bytes value;
	enum kv_result result = kv_get(t, TABLE_DELETED, job_key(&key, MOVE_MARK, scope), &value);

	if (result == KV_NOT_FOUND && job_is_inbox(scope))
		result = kv_get(t, TABLE_DELETED, job_key(&key, JOB_MARK, scope), &value);
	*job_r = (struct job){ .id = BYTES_NONE };
	if (result == KV_OK && !read_job(scope, value, job_r))
		result = KV_FAILED;
	buffer_fini(&key);
	return result == KV_NOT_FOUND ? KV_OK : result;
}

static enum kv_result remove_job(struct kv_txn *t, struct bytes scope)
{
	struct buffer key = { 0 };
	enum kv_result result = kv_del(t, TABLE_DELETED, job_key(&key, MOVE_MARK, scope));

	if ((result == KV_OK || result == KV_NOT_FOUND) && job_is_inbox(scope))
		result = kv_del(t, TABLE_DELETED, job_key(&key, JOB_MARK, scope));
	buffer_fini(&key);
	return result == KV_NOT_FOUND ? KV_OK : result;
}

enum kv_result job_put(struct kv_txn *t, struct bytes scope, const struct job *job)
{
	struct buffer key = { 0 }, value = { 0 };
	enum kv_result result;

	if (job->id.n == 0)
		return remove_job(t, scope);
	job_encode(&value, job);
	result = kv_put(t, TABLE_DELETED, job_key(&key, job_is_move(job) ? MOVE_MARK : JOB_MARK, scope),
	                buffer_bytes(&value));
	buffer_fini(&key);
	buffer_fini(&value);
	return result;
}

bool job_each(struct kv_txn *t, job_each_fn *fn, void *arg)
{
	struct bytes key, value, scopes[2];
	struct kv_cursor *c = kv_seek(t, TABLE_DELETED, BYTES_NONE, &key, &value);
	bool has = c != NULL, ok = true;

	for (; has && key.n > 0 && key.p[0] <= JOB_MARK; has = kv_next(c, &key, &value)) {
		struct job job;

		if (!read_job(bytes_from(key, 1), value, &job)) {
			ok = false;
			continue;
		}
		(void)job_scopes(&job, scopes);
		if (bytes_equal(scopes[0], bytes_from(key, 1)))
			fn(arg, &job);
	}
	kv_cursor_end(&c);
	return ok && !kv_has_failed(t);
}
