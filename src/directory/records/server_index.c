/* server_index.c - two kinds of entries, both sorted by server and name.
 *
 * A run is a sequence of adjacent records on one server, usually one user's mailboxes. Only its first name has an
 * entry, so most changes of a record leave these entries alone.
 *
 * A range holds the count and the digest of a server's records from its first name to that of the next range. It is
 * split when it has grown too large, and removed when it is empty.
 *
 * A failed access marks the transaction, so the static functions return no errors. */
#include "server_index.h"

#include <string.h>
#include <xxhash.h>

#include "grant_index.h"
#include "list_index.h"
#include "location.h"
#include "record_codec.h"
#include "record_tables.h"

#define STATE_KEY SERVER_INDEX_KEY
#define KEY_HEAD (STATE_KEY.n + 1 + sizeof(uint64_t))
/* Longer names are cut in the key of a run, and never begin a range. */
#define KEY_NAME_MAX 490
/* Records of a new range. It is split when it has more than twice as many. */
#define RANGE_RECORDS 256

enum entry_kind { ENTRY_RANGE = 'd', ENTRY_RUN = 'r' };
/* Releases without list_index.h use 1 and 2, so each rebuilds the index of the other. */
enum phase { PHASE_OUTDATED, PHASE_BUILDING = 3, PHASE_COMPLETE };

struct key {
	uint8_t p[KV_KEY_MAX];
	size_t n;
};

struct state {
	enum phase phase;
	struct key next; /* while building: the names before this one are indexed */
};

struct range {
	struct key key;
	uint64_t count;
	struct list_digest digest;
};

static struct bytes key_bytes(const struct key *key)
{
	return bytes_make(key->p, key->n);
}

static void key_add(struct key *key, struct bytes more)
{
	more = bytes_sub(more, 0, sizeof(key->p) - key->n);
	if (more.n > 0)
		memcpy(key->p + key->n, more.p, more.n);
	key->n += more.n;
}

static void key_set(struct key *key, struct bytes value)
{
	key->n = 0;
	key_add(key, value);
}

static struct bytes make_key(struct key *key, enum entry_kind kind, uint64_t server, struct bytes name)
{
	key_set(key, STATE_KEY);
	key->p[key->n++] = (uint8_t)kind;
	key_add(key, bytes_make(&server, sizeof(server)));
	key_add(key, bytes_sub(name, 0, KEY_NAME_MAX));
	return key_bytes(key);
}

/* Whether FOUND has the kind and the server of KEY. */
static bool is_sibling(struct bytes found, const struct key *key)
{
	return bytes_starts(found, bytes_make(key->p, KEY_HEAD));
}

static void put_entry(struct kv_txn *t, struct bytes key, struct bytes value)
{
	if (!kv_has_failed(t))
		(void)(value.n > 0 ? kv_put(t, TABLE_DELETED, key, value) : kv_del(t, TABLE_DELETED, key));
}

static enum kv_result result_of(const struct kv_txn *t)
{
	return kv_is_full(t) ? KV_FULL : kv_has_failed(t) ? KV_FAILED : KV_OK;
}

/* The state. */

static void get_state(struct kv_txn *t, struct state *state_r)
{
	struct bytes value = BYTES_NONE;
	struct cursor c;
	uint64_t series;
	uint8_t phase;

	if (!kv_has_failed(t))
		(void)kv_get(t, TABLE_DELETED, STATE_KEY, &value);
	c = cursor_of(value);
	if (!cursor_u64le(&c, &series) || !cursor_u8(&c, &phase) || phase < PHASE_BUILDING || phase > PHASE_COMPLETE ||
	    series != kv_series(t))
		phase = PHASE_OUTDATED;
	state_r->phase = (enum phase)phase;
	key_set(&state_r->next, phase == PHASE_BUILDING ? cursor_rest(&c) : BYTES_NONE);
}

static void put_state(struct kv_txn *t, enum phase phase, struct bytes next)
{
	struct buffer value = { 0 };

	buffer_add_u64le(&value, kv_series(t));
	buffer_add_u8(&value, (uint8_t)phase);
	buffer_add(&value, next);
	put_entry(t, STATE_KEY, buffer_bytes(&value));
	buffer_fini(&value);
}

static bool is_indexed(const struct state *state, struct bytes name)
{
	return state->phase == PHASE_COMPLETE || bytes_compare(name, key_bytes(&state->next)) < 0;
}

bool server_index_is_complete(struct kv_txn *t)
{
	struct state state;

	get_state(t, &state);
	return state.phase == PHASE_COMPLETE;
}

/* Records. */

/* Two servers with one hash would only have their rows compared more often. */
static uint64_t hash_server(struct bytes server)
{
	uint8_t lower[255];

	server = bytes_sub(server, 0, sizeof(lower));
	bytes_lower(lower, server);
	return XXH64(lower, server.n, 0) | 1;
}

static struct indexed_record summarize(struct bytes name, const struct record *record)
{
	const struct location at = location_of(record->location);

	if (record->state == RECORD_NONE)
		return (struct indexed_record){ 0 };
	return (struct indexed_record){ hash_server(at.server), list_digest_of(name, record->state == RECORD_ACTIVE,
		                                                               at.partition, record->acl) };
}

/* A damaged record is on no server. Whoever needs it reports the damage. */
static struct indexed_record summarize_stored(struct bytes name, struct bytes value)
{
	struct record record;

	return record_decode(value, &record) ? summarize(name, &record) : (struct indexed_record){ 0 };
}

static void change_lists(struct kv_txn *t, struct bytes name, struct bytes value, bool adds)
{
	struct record record;

	if (record_decode(value, &record))
		list_index_change(t, name, &record, adds);
}

static uint64_t server_of(struct bytes value)
{
	struct record record;

	return record_decode(value, &record) && record.state != RECORD_NONE
	               ? hash_server(location_of(record.location).server)
	               : 0;
}

static uint64_t server_before(struct kv_txn *t, struct bytes name)
{
	struct bytes key, value;

	return name.n > 0 && !kv_has_failed(t) && kv_before(t, TABLE_MAILBOX, name, &key, &value) == KV_OK
	               ? server_of(value)
	               : 0;
}

/* Runs. */

/* The value is the number of runs that begin there, which can exceed 1 only if their names were cut. */
static void count_run(struct kv_txn *t, uint64_t server, struct bytes name, int difference)
{
	struct bytes value = BYTES_NONE;
	int64_t count = 0;
	struct key key;

	if (server == 0 || difference == 0 || kv_has_failed(t))
		return;
	if (kv_get(t, TABLE_DELETED, make_key(&key, ENTRY_RUN, server, name), &value) == KV_OK &&
	    value.n == sizeof(count))
		memcpy(&count, value.p, sizeof(count));
	count += difference;
	put_entry(t, key_bytes(&key), count > 0 ? bytes_make(&count, sizeof(count)) : BYTES_NONE);
}

/* The record NAME has changed its server. That also decides whether the next record begins a run. */
static void update_runs(struct kv_txn *t, struct bytes name, uint64_t before, uint64_t after)
{
	const uint64_t previous = server_before(t, name);
	struct record_cursor c;
	struct state state;

	count_run(t, before, name, before != previous ? -1 : 0);
	count_run(t, after, name, after != previous ? 1 : 0);
	get_state(t, &state);
	if (kv_has_failed(t))
		return;
	record_cursor_open(t, name, true, &c);
	if (c.has && is_indexed(&state, c.key)) {
		const uint64_t next = server_of(c.value);

		count_run(t, next, c.key,
		          (next != (after != 0 ? after : previous)) - (next != (before != 0 ? before : previous)));
	}
	(void)record_cursor_close(&c);
}

static void advance(struct record_cursor *c, uint64_t server)
{
	struct bytes found, value, next;
	struct state state;
	struct key key;

	if (server_of(c->value) == server) {
		record_cursor_next(c);
		return;
	}
	get_state(c->txn, &state);
	next = key_bytes(&state.next);
	if (is_indexed(&state, c->key)) {
		if (kv_get_from(c->txn, TABLE_DELETED, make_key(&key, ENTRY_RUN, server, c->key), &found, &value) ==
		            KV_OK &&
		    is_sibling(found, &key)) {
			next = bytes_from(found, KEY_HEAD);
		} else if (state.phase == PHASE_COMPLETE) {
			c->has = false;
			return;
		}
	}
	if (bytes_compare(next, c->key) > 0)
		c->has = kv_reseek(c->cursor, next, &c->key, &c->value);
	else
		record_cursor_next(c);
}

void server_index_next(struct record_cursor *c, struct bytes server)
{
	if (server.n == 0)
		record_cursor_next(c);
	else
		advance(c, hash_server(server));
}

/* Ranges. */

static void decode_range(struct bytes value, struct range *range_r)
{
	struct cursor c = cursor_of(value);

	if (!cursor_u64le(&c, &range_r->count) || !cursor_u64le(&c, &range_r->digest.records) ||
	    !cursor_u64le(&c, &range_r->digest.partitions)) {
		range_r->count = 0;
		range_r->digest = (struct list_digest){ 0 };
	}
}

/* The range that contains NAME. If there is none, it is an empty one that begins before all names. */
static void find_range(struct kv_txn *t, uint64_t server, struct bytes name, struct range *range_r)
{
	struct bytes found, value;

	(void)make_key(&range_r->key, ENTRY_RANGE, server, name);
	key_add(&range_r->key, BYTES_LIT("\0"));
	if (!kv_has_failed(t) && kv_before(t, TABLE_DELETED, key_bytes(&range_r->key), &found, &value) == KV_OK &&
	    is_sibling(found, &range_r->key)) {
		key_set(&range_r->key, found);
		decode_range(value, range_r);
	} else {
		range_r->key.n = KEY_HEAD;
		decode_range(BYTES_NONE, range_r);
	}
}

static void put_range(struct kv_txn *t, const struct range *range)
{
	const uint64_t value[] = { range->count, range->digest.records, range->digest.partitions };

	put_entry(t, key_bytes(&range->key), range->count > 0 ? bytes_make(value, sizeof(value)) : BYTES_NONE);
}

/* Store the first RANGE_RECORDS records of RANGE as a range of their own. RANGE keeps the rest. */
static void split_range(struct kv_txn *t, uint64_t server, struct range *range)
{
	struct range front = { .key = range->key };
	struct record_cursor c;

	record_cursor_open(t, bytes_from(key_bytes(&front.key), KEY_HEAD), false, &c);
	for (; c.has && front.count < 2 * RANGE_RECORDS; advance(&c, server)) {
		const struct indexed_record record = summarize_stored(c.key, c.value);

		if (record.server != server)
			continue;
		if (front.count >= RANGE_RECORDS && c.key.n <= KEY_NAME_MAX) {
			(void)make_key(&range->key, ENTRY_RANGE, server, c.key);
			range->count -= front.count;
			list_digest_subtract(&range->digest, front.digest);
			put_range(t, &front);
			break;
		}
		front.count++;
		list_digest_add(&front.digest, record.digest);
	}
	(void)record_cursor_close(&c);
}

/* The stored record NAME is AFTER already. */
static void update_range(struct kv_txn *t, uint64_t server, struct bytes name, const struct index_update *update)
{
	struct range range;

	if (server == 0)
		return;
	find_range(t, server, name, &range);
	if (update->before.server == server && range.count > 0) {
		range.count--;
		list_digest_subtract(&range.digest, update->before.digest);
	}
	if (update->after.server == server) {
		range.count++;
		list_digest_add(&range.digest, update->after.digest);
	}
	if (range.count > 2 * RANGE_RECORDS && !kv_has_failed(t))
		split_range(t, server, &range);
	put_range(t, &range);
}

bool server_index_digest(struct kv_txn *t, struct bytes server, struct list_digest *digest_r)
{
	struct bytes found, value;
	struct range range;
	struct kv_cursor *c = kv_seek(t, TABLE_DELETED,
	                              make_key(&range.key, ENTRY_RANGE, hash_server(server), BYTES_NONE), &found,
	                              &value);

	*digest_r = (struct list_digest){ 0 };
	for (bool has = c != NULL; has && is_sibling(found, &range.key); has = kv_next(c, &found, &value)) {
		decode_range(value, &range);
		list_digest_add(digest_r, range.digest);
	}
	kv_cursor_end(&c);
	return !kv_has_failed(t);
}

bool server_index_write_ranges(struct kv_txn *t, struct bytes server, struct bytes from, size_t max, struct buffer *to)
{
	struct bytes found, value;
	struct kv_cursor *c;
	struct range range;
	bool has;

	find_range(t, hash_server(server), from, &range);
	key_add(&range.key, BYTES_LIT("\0"));
	c = kv_seek(t, TABLE_DELETED, key_bytes(&range.key), &found, &value);
	has = c != NULL;
	for (size_t n = 0; n < max; n++) {
		has = has && is_sibling(found, &range.key);
		digest_range_write(to, &(struct digest_range){ range.digest,
		                                               has ? bytes_from(found, KEY_HEAD) : BYTES_NONE });
		if (!has)
			break;
		decode_range(value, &range);
		has = kv_next(c, &found, &value);
	}
	kv_cursor_end(&c);
	return !kv_has_failed(t);
}

/* Changes. */

struct index_update server_index_prepare(struct kv_txn *t, struct bytes name, const struct record *record)
{
	struct index_update update = { 0 };
	struct state state;
	struct bytes value;

	get_state(t, &state);
	update.is_needed = is_indexed(&state, name);
	if (!update.is_needed)
		return update;
	update.after = summarize(name, record);
	if (kv_get(t, TABLE_MAILBOX, name, &value) == KV_OK) {
		update.before = summarize_stored(name, value);
		change_lists(t, name, value, false);
	}
	list_index_change(t, name, record, true);
	return update;
}

enum kv_result server_index_apply(struct kv_txn *t, struct bytes name, const struct index_update *update)
{
	if (!update->is_needed)
		return KV_OK;
	if (update->before.server != update->after.server) {
		update_runs(t, name, update->before.server, update->after.server);
		update_range(t, update->before.server, name, update);
	}
	update_range(t, update->after.server, name, update);
	return result_of(t);
}

/* Building. */

/* Remove up to MAX entries of an outdated index. Returns whether none is left. */
static bool clear_entries(struct kv_txn *t, size_t max)
{
	struct bytes found, value;
	struct key key;

	for (size_t n = 0; n < max && !kv_has_failed(t); n++) {
		if (kv_get_from(t, TABLE_DELETED, STATE_KEY, &found, &value) != KV_OK ||
		    !bytes_starts(found, STATE_KEY))
			return true;
		key_set(&key, found);
		put_entry(t, key_bytes(&key), BYTES_NONE);
	}
	return false;
}

/* Add the records of SERVER at C, up to MAX, to its last range or to a new one. Returns their number. */
static size_t append_records(struct record_cursor *c, uint64_t server, size_t max)
{
	struct range range;
	size_t n = 0;

	find_range(c->txn, server, c->key, &range);
	if (range.count >= RANGE_RECORDS && c->key.n <= KEY_NAME_MAX) {
		(void)make_key(&range.key, ENTRY_RANGE, server, c->key);
		decode_range(BYTES_NONE, &range);
	}
	for (; c->has && n < max && n < RANGE_RECORDS; n++, record_cursor_next(c)) {
		const struct indexed_record record = summarize_stored(c->key, c->value);

		if (record.server != server)
			break;
		grant_index_add(c);
		change_lists(c->txn, c->key, c->value, true);
		range.count++;
		list_digest_add(&range.digest, record.digest);
	}
	if (server != 0)
		put_range(c->txn, &range);
	return n;
}

enum kv_result server_index_build(struct kv_txn *t, size_t max)
{
	struct record_cursor c;
	struct state state;
	uint64_t previous;

	get_state(t, &state);
	if (state.phase == PHASE_COMPLETE || (state.phase == PHASE_OUTDATED && !clear_entries(t, max)) ||
	    kv_has_failed(t))
		return result_of(t);
	previous = server_before(t, key_bytes(&state.next));
	record_cursor_open(t, key_bytes(&state.next), false, &c);
	while (c.has && max > 0 && !kv_has_failed(t)) {
		const uint64_t server = server_of(c.value);

		count_run(t, server, c.key, server != previous ? 1 : 0);
		max -= append_records(&c, server, max);
		previous = server;
	}
	put_state(t, c.has ? PHASE_BUILDING : PHASE_COMPLETE, c.has ? c.key : BYTES_NONE);
	(void)record_cursor_close(&c);
	return result_of(t);
}
