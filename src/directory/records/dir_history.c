/* dir_history.c - entries are keyed by their place. What is stored of a mark or a source is tied to kv_series(), so it
 * stops matching when a release that keeps no history has written the file. */
#include "dir_history.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>

#include "clock.h"
#include "cursor.h"
#include "record_tables.h"

#define ENTRY_PREFIX "\002\000history"
#define ENTRY_PREFIX_SIZE (sizeof(ENTRY_PREFIX) - 1)
#define SOURCE_KEY BYTES_LIT("\002\000source")
/* The limit while the disk is full. */
#define TIGHT_ENTRIES 100
#define RUN_DIGITS 16

enum { ENTRY_MARK, ENTRY_NAME };

struct entry_key {
	uint8_t bytes[ENTRY_PREFIX_SIZE + 16];
};

/* Set before the threads that write begin. */
static uint64_t own_run;

static struct bytes key_of(struct history_place place, struct entry_key *key)
{
	memcpy(key->bytes, ENTRY_PREFIX, ENTRY_PREFIX_SIZE);
	(void)bytes_write_be(key->bytes + ENTRY_PREFIX_SIZE, place.number, 8);
	(void)bytes_write_be(key->bytes + ENTRY_PREFIX_SIZE + 8, place.serial, 8);
	return bytes_make(key->bytes, sizeof(key->bytes));
}

static struct history_place place_of(struct bytes key)
{
	struct history_place place = { 0 };

	if (key.n != sizeof(struct entry_key) || !bytes_starts(key, BYTES_LIT(ENTRY_PREFIX)))
		return place;
	place.number = bytes_read_be(bytes_sub(key, ENTRY_PREFIX_SIZE, 8));
	place.serial = bytes_read_be(bytes_sub(key, ENTRY_PREFIX_SIZE + 8, 8));
	return place;
}

/* The first entry whose number is at least NUMBER. */
static struct history_place first_from(struct kv_txn *t, uint64_t number, struct bytes *value_r)
{
	struct entry_key from;
	struct bytes key;

	if (kv_has_failed(t) ||
	    kv_get_from(t, TABLE_DELETED, key_of((struct history_place){ number, 0 }, &from), &key, value_r) != KV_OK)
		return (struct history_place){ 0 };
	return place_of(key);
}

static struct history_place last_entry(struct kv_txn *t, struct bytes *value_r)
{
	const struct history_place beyond = { UINT64_MAX, UINT64_MAX };
	struct entry_key before;
	struct bytes key;

	if (kv_has_failed(t) || kv_before(t, TABLE_DELETED, key_of(beyond, &before), &key, value_r) != KV_OK)
		return (struct history_place){ 0 };
	return place_of(key);
}

static struct history_mark mark_of(struct kv_txn *t, struct history_place place, struct bytes value)
{
	struct cursor c = cursor_of(value);
	uint8_t kind;
	uint64_t run;

	if (place.serial == 0 || !cursor_u8(&c, &kind) || kind != ENTRY_MARK || !cursor_u64le(&c, &run))
		return (struct history_mark){ 0 };
	return (struct history_mark){ place.number, run ^ kv_series(t) };
}

struct history_place history_end(struct kv_txn *t)
{
	struct bytes value;

	return last_entry(t, &value);
}

struct history_mark history_head(struct kv_txn *t)
{
	struct bytes value = BYTES_NONE;
	const struct history_place place = last_entry(t, &value);

	return mark_of(t, place, value);
}

struct history_mark history_find(struct kv_txn *t, uint64_t number, struct history_place *place_r)
{
	struct bytes value = BYTES_NONE;
	const struct history_place place = first_from(t, number, &value);

	if (place_r != NULL)
		*place_r = place;
	return place.number == number ? mark_of(t, place, value) : (struct history_mark){ 0 };
}

/* Remove the oldest entry if its serial is at most SERIAL. */
static bool remove_oldest(struct kv_txn *t, uint64_t serial)
{
	struct entry_key key;
	struct bytes value;
	const struct history_place first = first_from(t, 0, &value);

	return first.serial > 0 && first.serial <= serial && kv_del(t, TABLE_DELETED, key_of(first, &key)) == KV_OK;
}

void history_clear(struct kv_txn *t)
{
	while (remove_oldest(t, UINT64_MAX))
		continue;
}

static uint64_t max_entries(struct kv_txn *t)
{
	const size_t mailboxes = kv_count(t, TABLE_MAILBOX);

	if (kv_is_tight(t))
		return TIGHT_ENTRIES;
	if (mailboxes < HISTORY_MIN_ENTRIES)
		return HISTORY_MIN_ENTRIES;
	return mailboxes < HISTORY_MAX_ENTRIES ? mailboxes : HISTORY_MAX_ENTRIES;
}

/* Frees VALUE. Two old entries may go for each new one, so that the history follows a limit that shrinks. */
static void append(struct kv_txn *t, struct history_place place, struct buffer *value)
{
	const uint64_t limit = max_entries(t);
	struct entry_key key;

	if (!kv_has_failed(t) && kv_put(t, TABLE_DELETED, key_of(place, &key), buffer_bytes(value)) == KV_OK &&
	    place.serial > limit && remove_oldest(t, place.serial - limit))
		(void)remove_oldest(t, place.serial - limit);
	buffer_fini(value);
}

void history_add(struct kv_txn *t, struct bytes name)
{
	const struct history_place last = history_end(t);
	struct buffer value = { 0 };

	if (last.serial == 0)
		return;
	buffer_add_u8(&value, ENTRY_NAME);
	buffer_add(&value, name);
	append(t, (struct history_place){ last.number, last.serial + 1 }, &value);
}

void history_add_mark(struct kv_txn *t, struct history_mark mark)
{
	const struct history_place last = history_end(t);
	struct buffer value = { 0 };

	if (mark.number <= last.number)
		history_clear(t);
	buffer_add_u8(&value, ENTRY_MARK);
	buffer_add_u64le(&value, mark.run ^ kv_series(t));
	append(t, (struct history_place){ mark.number, last.serial + 1 }, &value);
}

static void add_own_mark(struct kv_txn *t)
{
	history_add_mark(t, (struct history_mark){ history_end(t).number + 1, own_run });
}

void history_seal(struct kv_txn *t)
{
	if (history_head(t).number == 0)
		add_own_mark(t);
}

void history_begin_run(struct kv *kv)
{
	struct fault why;
	struct kv_txn *t = kv_write(kv, &why);

	(void)!getrandom(&own_run, sizeof(own_run), GRND_NONBLOCK);
	own_run ^= (uint64_t)clock_wall_us();
	if (t == NULL)
		return;
	add_own_mark(t);
	(void)kv_commit(&t, &why);
}

enum history_result history_walk(struct kv_txn *t, struct history_place *at, history_fn *fn, void *arg)
{
	struct entry_key from;
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, TABLE_DELETED, key_of(*at, &from), &key, &value);
	const struct history_place found = c != NULL ? place_of(key) : (struct history_place){ 0 };
	enum history_result result = HISTORY_END;

	if (at->serial == 0 ? history_end(t).serial != 0 : found.serial != at->serial || found.number != at->number)
		result = HISTORY_GONE;
	while (result == HISTORY_END && at->serial != 0 && kv_next(c, &key, &value)) {
		const struct history_place place = place_of(key);

		if (place.serial == 0)
			break;
		if (place.serial != at->serial + 1 || value.n < 2)
			result = HISTORY_GONE;
		else if (fn(arg, place, value.p[0] == ENTRY_NAME ? bytes_from(value, 1) : BYTES_NONE))
			*at = place;
		else
			result = HISTORY_STOPPED;
	}
	kv_cursor_end(&c);
	return kv_has_failed(t) ? HISTORY_GONE : result;
}

static void write_mark(struct buffer *to, struct history_mark mark)
{
	buffer_addf(to, "%016" PRIx64 "-%" PRIu64, mark.run, mark.number);
}

void history_position_write(struct buffer *to, struct history_position position)
{
	if (position.done.number == 0 || position.seen.number == 0)
		return;
	write_mark(to, position.done);
	if (position.seen.number != position.done.number) {
		buffer_add_u8(to, ',');
		write_mark(to, position.seen);
	}
}

static bool read_mark(struct bytes text, struct history_mark *mark_r)
{
	uint8_t run[RUN_DIGITS / 2];

	if (bytes_find(text, '-') != RUN_DIGITS || !bytes_read_hex(bytes_sub(text, 0, RUN_DIGITS), run, sizeof(run)))
		return false;
	mark_r->run = bytes_read_be(bytes_make(run, sizeof(run)));
	return bytes_to_u64(bytes_from(text, RUN_DIGITS + 1), INT64_MAX, &mark_r->number) && mark_r->number > 0;
}

bool history_position_read(struct bytes text, struct history_position *position_r)
{
	const size_t comma = bytes_find(text, ',');

	return read_mark(bytes_sub(text, 0, comma), &position_r->done) &&
	       read_mark(comma < text.n ? bytes_from(text, comma + 1) : text, &position_r->seen) &&
	       position_r->done.number <= position_r->seen.number;
}

struct bytes history_source(struct kv_txn *t)
{
	return kv_get_in_series(t, TABLE_DELETED, SOURCE_KEY);
}

void history_set_source(struct kv_txn *t, struct bytes source)
{
	kv_put_in_series(t, TABLE_DELETED, SOURCE_KEY, source);
}
