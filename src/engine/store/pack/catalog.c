/* catalog.c - the keys and values of the catalog's tables. */
#include "catalog.h"

#include <endian.h>
#include <string.h>

#include "cursor.h"
#include "kv_cache.h"
#include "kv_verify.h"
#include "pack_file.h"

#define WORD sizeof(uint64_t)
#define USE_WORDS 4
#define USES_AHEAD 64
#define RECOUNT "recount"

static const char *const catalog_tables[CATALOG_TABLES] = { "meta", "extent", "pack", "home", "use", "garbage" };

struct kv *catalog_open(const char *dir, size_t map_size, bool is_reader, struct fault *why)
{
	const struct kv_sum sum = { CATALOG_META, BYTES_LIT("sum"), is_reader ? 0 : KV_VERIFIED_AT_START };
	struct kv *kv;

	if (!is_reader)
		return kv_open_shared(dir, map_size, catalog_tables, CATALOG_TABLES, &sum, why);
	kv = kv_open(dir, map_size, catalog_tables, CATALOG_TABLES, true, true, why);
	if (kv != NULL && !kv_keep_sum(kv, &sum, why))
		kv_close(&kv);
	return kv;
}

/* Convert WORDS in place to big-endian, which sorts. */
static struct bytes words_of(uint64_t *words, size_t count)
{
	for (size_t i = 0; i < count; i++)
		words[i] = htobe64(words[i]);
	return bytes_make(words, count * WORD);
}
#define WORDS(...) words_of((uint64_t[]){ __VA_ARGS__ }, sizeof((uint64_t[]){ __VA_ARGS__ }) / WORD)

/* 0 beyond the end. */
static uint64_t word_at(struct bytes b, size_t number)
{
	uint64_t word = 0;

	if (b.n >= (number + 1) * WORD)
		memcpy(&word, b.p + number * WORD, WORD);
	return be64toh(word);
}

static bool seek_row(struct kv_txn *t, enum catalog_table table, struct bytes from, struct bytes *key_r,
                     struct bytes *value_r)
{
	struct kv_cursor *c = kv_seek(t, table, from, key_r, value_r);
	const bool has = c != NULL;

	kv_cursor_end(&c);
	return has;
}

uint64_t catalog_number(struct kv_txn *t, const char *name)
{
	struct bytes value;

	return kv_get(t, CATALOG_META, bytes_of(name), &value) == KV_OK ? word_at(value, 0) : 0;
}

void catalog_put_number(struct kv_txn *t, const char *name, uint64_t value)
{
	(void)kv_put(t, CATALOG_META, bytes_of(name), WORDS(value));
}

/* ---- packs ---- */

bool catalog_next_pack(struct kv_txn *t, uint64_t from, struct catalog_pack *p_r)
{
	struct bytes key, value;

	if (!seek_row(t, CATALOG_PACK, WORDS(from), &key, &value))
		return false;
	*p_r = (struct catalog_pack){ word_at(key, 0), word_at(value, 0), word_at(value, 1), word_at(value, 2) };
	return true;
}

void catalog_put_pack(struct kv_txn *t, const struct catalog_pack *p)
{
	(void)kv_put(t, CATALOG_PACK, WORDS(p->id), WORDS(p->size, p->present, p->live));
}

void catalog_remove_pack(struct kv_txn *t, uint64_t id)
{
	(void)kv_del(t, CATALOG_PACK, WORDS(id));
}

static struct catalog_pack pack_row(struct kv_txn *t, uint64_t id)
{
	struct catalog_pack p;

	return catalog_next_pack(t, id, &p) && p.id == id ? p : (struct catalog_pack){ .id = id };
}

/* ---- extents ---- */

struct bytes catalog_extent_key(uint8_t to[CATALOG_KEY_SIZE], struct pack_key at)
{
	to[0] = (uint8_t)at.stream;
	memcpy(to + 1, WORDS(at.owner, at.key).p, 2 * WORD);
	return bytes_make(to, CATALOG_KEY_SIZE);
}

static struct pack_key end_of_row(struct bytes key)
{
	const struct bytes words = bytes_from(key, 1);

	return (struct pack_key){ (enum pack_stream)key.p[0], word_at(words, 0), word_at(words, 1) };
}

bool catalog_seek(struct kv_txn *t, struct pack_key at, struct pack_key *end_r, struct bytes *description_r)
{
	uint8_t room[CATALOG_KEY_SIZE];
	struct bytes key;

	if (!seek_row(t, CATALOG_EXTENT, catalog_extent_key(room, at), &key, description_r))
		return false;
	*end_r = end_of_row(key);
	return end_r->stream == at.stream;
}

bool catalog_step_over(struct pack_key *at, struct pack_key end)
{
	*at = end;
	return ++at->key != 0 || ++at->owner != 0;
}

enum kv_result catalog_extent(struct kv_txn *t, struct pack_key at, struct extent *e_r)
{
	struct bytes description;
	struct pack_key end;

	*e_r = (struct extent){ 0 };
	if (!catalog_seek(t, at, &end, &description) || end.owner != at.owner)
		return kv_has_failed(t) ? KV_FAILED : KV_NOT_FOUND;
	return extent_read(description, e_r) ? KV_OK : KV_FAILED;
}

bool catalog_end_before(struct kv_txn *t, struct pack_key at, struct pack_key *end_r)
{
	uint8_t room[CATALOG_KEY_SIZE];
	struct bytes key, description;

	if (kv_before(t, CATALOG_EXTENT, catalog_extent_key(room, at), &key, &description) != KV_OK)
		return false;
	*end_r = end_of_row(key);
	return end_r->stream == at.stream && end_r->owner == at.owner;
}

enum kv_result catalog_extent_before(struct kv_txn *t, struct pack_key at, struct extent *e_r)
{
	struct pack_key end;

	*e_r = (struct extent){ 0 };
	return catalog_end_before(t, at, &end) ? catalog_extent(t, end, e_r) : KV_NOT_FOUND;
}

void catalog_drop_description(struct kv_txn *t, struct pack_key at)
{
	uint8_t room[CATALOG_KEY_SIZE];
	struct bytes description;
	struct pack_key end;

	if (catalog_seek(t, at, &end, &description))
		(void)kv_del(t, CATALOG_EXTENT, catalog_extent_key(room, end));
	catalog_put_number(t, RECOUNT, 1);
}

bool catalog_recount_summaries(struct kv_txn *t)
{
	struct catalog_pack p = { .id = PACK_FIRST_SUMMARY - 1 };
	struct pack_key at = { .stream = PACK_SUMMARIES }, end;
	struct bytes description;
	struct extent e;

	if (catalog_number(t, RECOUNT) == 0)
		return false;
	while (catalog_next_pack(t, p.id + 1, &p)) {
		p.live = 0;
		catalog_put_pack(t, &p);
	}
	for (bool has = true; has && catalog_seek(t, at, &end, &description); has = catalog_step_over(&at, end)) {
		if (extent_read(description, &e)) {
			p = pack_row(t, e.pack);
			p.live += e.stored;
			catalog_put_pack(t, &p);
			extent_fini(&e);
		} else {
			catalog_drop_description(t, end);
		}
	}
	catalog_put_number(t, RECOUNT, 0);
	return true;
}

static bool load_row(struct kv_txn *t, enum catalog_table table, struct bytes key, bool may_wait)
{
	const struct kv_range range = { .table = table, .from = key, .to = key, .is_seek = table == CATALOG_EXTENT };

	if (may_wait)
		kv_load(t, &range, 1);
	return may_wait || kv_probe(t, &range, NULL);
}

bool catalog_load_extent(struct kv_txn *t, struct pack_key at, bool may_wait)
{
	uint8_t room[CATALOG_KEY_SIZE];

	return load_row(t, CATALOG_EXTENT, catalog_extent_key(room, at), may_wait);
}

static struct pack_key attachment_of(const struct extent_use *use)
{
	return (struct pack_key){ PACK_ATTACHMENTS, use->attachment.owner, use->attachment.key };
}

void catalog_load_uses(struct kv_txn *t, const struct extent *e, size_t at)
{
	uint8_t keys[USES_AHEAD][CATALOG_KEY_SIZE];
	struct kv_range ranges[USES_AHEAD];
	size_t n = 0;

	if (at == 0 || at >= e->use_count || catalog_load_extent(t, attachment_of(&e->uses[at]), false) ||
	    !catalog_load_extent(t, attachment_of(&e->uses[at - 1]), false))
		return;
	for (; n < USES_AHEAD && at + n < e->use_count; n++) {
		const struct bytes key = catalog_extent_key(keys[n], attachment_of(&e->uses[at + n]));

		ranges[n] = (struct kv_range){ .table = CATALOG_EXTENT, .from = key, .to = key };
	}
	kv_load(t, ranges, n);
}

bool catalog_load_home(struct kv_txn *t, lsn_t body, bool may_wait)
{
	return load_row(t, CATALOG_HOME, WORDS(body), may_wait);
}

bool catalog_is_current(struct kv_txn *t, const struct extent *e)
{
	struct extent now;
	const enum kv_result r = catalog_extent(t, (struct pack_key){ e->stream, e->owner, e->last }, &now);
	/* In doubt its bytes are kept. */
	const bool is_current = r == KV_FAILED || (r == KV_OK && now.pack == e->pack && now.offset == e->offset);

	extent_fini(&now);
	return is_current;
}

static struct bytes use_key(uint64_t to[USE_WORDS], struct attachment_id id, uint64_t owner, uint64_t key)
{
	memcpy(to, (uint64_t[]){ id.owner, id.key, owner, key }, USE_WORDS * WORD);
	return words_of(to, USE_WORDS);
}

void catalog_remove_extent(struct kv_txn *t, const struct extent *e)
{
	struct catalog_pack p = pack_row(t, e->pack);
	uint8_t room[CATALOG_KEY_SIZE];
	uint64_t use[USE_WORDS];

	(void)kv_del(t, CATALOG_EXTENT, catalog_extent_key(room, (struct pack_key){ e->stream, e->owner, e->last }));
	for (size_t i = 0; i < e->use_count; i++)
		(void)kv_del(t, CATALOG_USE, use_key(use, e->uses[i].attachment, e->owner, e->uses[i].key));
	p.live -= e->stored < p.live ? e->stored : p.live;
	catalog_put_pack(t, &p);
}

void catalog_add_extent(struct kv_txn *t, const struct extent *e)
{
	struct buffer description = { 0 };
	uint8_t room[CATALOG_KEY_SIZE];
	uint64_t use[USE_WORDS];
	struct catalog_pack p;
	struct extent old;

	while (catalog_extent(t, (struct pack_key){ e->stream, e->owner, e->first }, &old) == KV_OK &&
	       old.first <= e->last && !kv_has_failed(t)) {
		catalog_remove_extent(t, &old);
		extent_fini(&old);
	}
	extent_fini(&old);
	extent_write(&description, e);
	(void)kv_put(t, CATALOG_EXTENT, catalog_extent_key(room, (struct pack_key){ e->stream, e->owner, e->last }),
	             buffer_bytes(&description));
	buffer_fini(&description);
	for (size_t i = 0; i < e->use_count; i++)
		(void)kv_put(t, CATALOG_USE, use_key(use, e->uses[i].attachment, e->owner, e->uses[i].key), BYTES_NONE);
	p = pack_row(t, e->pack);
	p.size += e->stored;
	p.present += e->stored;
	p.live += e->stored;
	catalog_put_pack(t, &p);
}

bool catalog_next_user(struct kv_txn *t, struct attachment_id id, struct pack_key *at)
{
	uint64_t use[USE_WORDS];
	struct bytes key, value;

	if (!seek_row(t, CATALOG_USE, use_key(use, id, at->owner, at->key), &key, &value))
		return false;
	*at = (struct pack_key){ PACK_MESSAGES, word_at(key, 2), word_at(key, 3) };
	return word_at(key, 0) == id.owner && word_at(key, 1) == id.key;
}

bool catalog_is_used(struct kv_txn *t, struct attachment_id id)
{
	return catalog_next_user(t, id, &(struct pack_key){ 0 });
}

bool catalog_is_used_by(struct kv_txn *t, struct attachment_id id, struct pack_key at)
{
	uint64_t use[USE_WORDS];
	struct bytes value;

	return kv_get(t, CATALOG_USE, use_key(use, id, at.owner, at.key), &value) == KV_OK;
}

/* ---- bodies ---- */

#define HOME_IS_PACKED 1
#define HOME_IS_RELEASED 2

bool catalog_home(struct kv_txn *t, lsn_t body, struct catalog_home *h_r)
{
	struct bytes value;
	struct cursor c;
	uint8_t flags;

	*h_r = (struct catalog_home){ 0 };
	if (kv_get(t, CATALOG_HOME, WORDS(body), &value) != KV_OK)
		return false;
	c = cursor_of(value);
	if (!cursor_varint(&c, &h_r->owner) || !cursor_u8(&c, &flags))
		return false;
	h_r->is_packed = (flags & HOME_IS_PACKED) != 0;
	h_r->is_released = (flags & HOME_IS_RELEASED) != 0;
	return cursor_u32le(&c, &h_r->structure_hash);
}

void catalog_add_garbage(struct kv_txn *t, uint64_t owner, lsn_t body)
{
	(void)kv_put(t, CATALOG_GARBAGE, WORDS(owner, body), BYTES_NONE);
}

void catalog_put_home(struct kv_txn *t, lsn_t body, const struct catalog_home *h)
{
	struct buffer value = { 0 };
	struct catalog_home old;

	if (catalog_home(t, body, &old) && old.is_packed && old.owner != h->owner)
		catalog_add_garbage(t, old.owner, body);
	if (h->is_packed)
		catalog_forget_garbage(t, (struct pack_key){ PACK_MESSAGES, h->owner, body });
	buffer_add_varint(&value, h->owner);
	buffer_add_u8(&value, (uint8_t)((h->is_packed ? HOME_IS_PACKED : 0) |
	                                (h->is_released || old.is_released ? HOME_IS_RELEASED : 0)));
	buffer_add_u32le(&value, h->structure_hash);
	(void)kv_put(t, CATALOG_HOME, WORDS(body), buffer_bytes(&value));
	buffer_fini(&value);
}

lsn_t catalog_next_home(struct kv_txn *t, lsn_t from)
{
	struct bytes key, value;

	return seek_row(t, CATALOG_HOME, WORDS(from), &key, &value) ? word_at(key, 0) : 0;
}

void catalog_discard(struct kv_txn *t, lsn_t body)
{
	struct catalog_home h;

	if (catalog_home(t, body, &h) && h.is_packed)
		catalog_add_garbage(t, h.owner, body);
	(void)kv_del(t, CATALOG_HOME, WORDS(body));
}

bool catalog_next_garbage(struct kv_txn *t, struct pack_key *at)
{
	struct bytes key, value;

	if (!seek_row(t, CATALOG_GARBAGE, WORDS(at->owner, at->key), &key, &value))
		return false;
	*at = (struct pack_key){ PACK_MESSAGES, word_at(key, 0), word_at(key, 1) };
	return true;
}

size_t catalog_count_garbage(struct kv_txn *t)
{
	return kv_count(t, CATALOG_GARBAGE);
}

bool catalog_is_garbage(struct kv_txn *t, struct pack_key at)
{
	struct bytes value;

	return kv_get(t, CATALOG_GARBAGE, WORDS(at.owner, at.key), &value) == KV_OK;
}

void catalog_forget_garbage(struct kv_txn *t, struct pack_key at)
{
	if (catalog_count_garbage(t) > 0)
		(void)kv_del(t, CATALOG_GARBAGE, WORDS(at.owner, at.key));
}
