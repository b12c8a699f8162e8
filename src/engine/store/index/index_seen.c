/* index_seen.c - the table "seen". Keys: u64 mailbox, user, NUL: how many messages he has seen, and his last modseq;
 * the same and u32 first UID: a block, as runs of UIDs that have the same. So what one reader has stands together, one
 * message read costs one small record, and a folder that was read as a whole takes some bytes for each block. */
#include "index_seen.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "buffer.h"
#include "cursor.h"
#include "imap_flags.h"
#include "index_attribute.h"
#include "index_mentions.h"
#include "index_tables.h"

#define SHARED_SEEN "/shared/vendor/cmu/cyrus-imapd/sharedseen"

/* ---- keys and values ---- */

/* Of the reader's own record; 0: that cannot be a key. */
static size_t key_reader(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, struct bytes user)
{
	size_t n = key_u64(to, mailbox);

	if (user.n > KV_KEY_MAX - n - 1 - 4)
		return 0;
	if (user.n > 0)
		memcpy(to + n, user.p, user.n);
	n += user.n;
	to[n++] = '\0';
	return n;
}

static size_t key_block(uint8_t to[KV_KEY_MAX], mailbox_id_t mailbox, struct bytes user, uint32_t first)
{
	size_t n = key_reader(to, mailbox, user);

	if (n == 0)
		return 0;
	for (unsigned shift = 32; shift > 0; shift -= 8)
		to[n++] = (uint8_t)(first >> (shift - 8));
	return n;
}

static void write_reader(struct buffer *to, uint32_t seen, modseq_t modseq)
{
	buffer_add_u32le(to, seen);
	buffer_add_u64le(to, modseq);
}

static bool read_reader(struct bytes value, uint32_t *seen_r, modseq_t *modseq_r)
{
	struct cursor c = cursor_of(value);

	return cursor_u32le(&c, seen_r) && cursor_u64le(&c, modseq_r) && cursor_at_end(&c);
}

static bool is_blank(const struct seen_block *b, unsigned i)
{
	return !b->is_seen[i] && b->modseqs[i] == 0;
}

/* The highest modseq; then for each run: how many UIDs of which nothing is known lie before it; its length less 1,
 * doubled, plus 1 if they are seen; their modseq. Nothing at all where nothing is known of any. */
static void write_block(struct buffer *to, const struct seen_block *b)
{
	unsigned last = 0;
	modseq_t highest = 0;
	bool is_all_blank = true;

	for (unsigned i = 0; i < SEEN_BLOCK; i++) {
		is_all_blank = is_all_blank && is_blank(b, i);
		highest = b->modseqs[i] > highest ? b->modseqs[i] : highest;
	}
	if (is_all_blank)
		return;
	buffer_add_varint(to, highest);

	for (unsigned i = 0; i < SEEN_BLOCK;) {
		unsigned end = i + 1;

		if (is_blank(b, i)) {
			i++;
			continue;
		}
		while (end < SEEN_BLOCK && b->is_seen[end] == b->is_seen[i] && b->modseqs[end] == b->modseqs[i])
			end++;
		buffer_add_varint(to, i - last);
		buffer_add_varint(to, (uint64_t)(end - i - 1) << 1 | b->is_seen[i]);
		buffer_add_varint(to, b->modseqs[i]);
		last = i = end;
	}
}

static bool read_block(struct bytes value, struct seen_block *b)
{
	struct cursor c = cursor_of(value);
	uint64_t at = 0, highest;

	memset(b->is_seen, 0, sizeof(b->is_seen));
	memset(b->modseqs, 0, sizeof(b->modseqs));
	if (value.n > 0 && !cursor_varint(&c, &highest))
		return false;
	while (!cursor_at_end(&c)) {
		uint64_t gap, length, modseq;

		if (!cursor_varint(&c, &gap) || !cursor_varint(&c, &length) || !cursor_varint(&c, &modseq) ||
		    gap >= SEEN_BLOCK - at || length >> 1 >= SEEN_BLOCK - at - gap)
			return false;
		at += gap;
		for (uint64_t end = at + (length >> 1) + 1; at < end; at++) {
			b->is_seen[at] = (length & 1) != 0;
			b->modseqs[at] = modseq;
		}
	}
	return true;
}

static bool decode_seen_row(const struct index_row *row, struct seen_record *r_r)
{
	const size_t end = bytes_find(row->key, '\0');

	if (end == row->key.n || (row->key.n != end + 1 && row->key.n != end + 5))
		return false;
	r_r->user = bytes_sub(row->key, 0, end);
	r_r->is_block = row->key.n > end + 1;
	if (!r_r->is_block)
		return read_reader(row->value, &r_r->seen, &r_r->modseq);
	r_r->block.first = key_read_u32(row->key, end + 1);
	return r_r->block.first % SEEN_BLOCK == 0 && row->value.n > 0 && read_block(row->value, &r_r->block);
}

bool index_decode_seen(struct bytes key, struct bytes value, struct seen_record *r_r)
{
	return decode_seen_row(&(struct index_row){ bytes_from(key, 8), value }, r_r);
}

bool index_is_seen_row(const struct index_row *row)
{
	struct seen_record record;

	return row->key.n <= KV_KEY_MAX - 8 && decode_seen_row(row, &record);
}

void index_scan_seen(struct kv_txn *t, mailbox_id_t mailbox, struct index_scan *s_r)
{
	uint8_t prefix[KEY_MAX];

	scan_begin(t, T_SEEN, bytes_make(prefix, key_u64(prefix, mailbox)), 8, s_r);
}

bool index_next_seen(struct index_scan *s, struct seen_record *r_r)
{
	for (; scan_next(s); s->is_damaged = true) {
		if (index_decode_seen(s->key, s->value, r_r))
			return true;
	}
	return false;
}

/* A block that there is not is one of which nothing is known. */
static enum kv_result get_block(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, uint32_t first,
                                struct seen_block *b)
{
	uint8_t key[KV_KEY_MAX];
	size_t n = key_block(key, mailbox, user, first);
	struct bytes value = BYTES_NONE;
	enum kv_result r = n == 0 ? KV_FAILED : kv_get(t, T_SEEN, bytes_make(key, n), &value);

	b->first = first;
	if (r != KV_OK && r != KV_NOT_FOUND)
		return r;
	return read_block(r == KV_OK ? value : BYTES_NONE, b) ? KV_OK : KV_FAILED;
}

static enum kv_result get_reader(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, uint32_t *seen_r,
                                 modseq_t *modseq_r)
{
	uint8_t key[KV_KEY_MAX];
	size_t n = key_reader(key, mailbox, user);
	struct bytes value;
	enum kv_result r = n == 0 ? KV_NOT_FOUND : kv_get(t, T_SEEN, bytes_make(key, n), &value);

	*seen_r = 0;
	*modseq_r = 0;
	return r == KV_OK && !read_reader(value, seen_r, modseq_r) ? KV_FAILED : r;
}

/* ---- reading ---- */

bool index_has_readers(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint8_t prefix[8];
	struct bytes start = bytes_make(prefix, key_u64(prefix, mailbox)), key, value;
	struct kv_cursor *c;
	bool has;

	if (kv_count(t, T_SEEN) == 0)
		return false;
	c = kv_seek(t, T_SEEN, start, &key, &value);
	has = c != NULL && bytes_starts(key, start);
	kv_cursor_end(&c);
	return has;
}

bool index_has_beginning(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint32_t seen;
	modseq_t modseq;

	return get_reader(t, mailbox, BYTES_NONE, &seen, &modseq) == KV_OK;
}

bool index_is_seen_common(struct kv_txn *t, mailbox_id_t mailbox)
{
	const struct attribute of = { .name = BYTES_LIT(SHARED_SEEN) };
	struct bytes value;

	return index_attribute(t, mailbox, &of, &value) == KV_OK && bytes_equal_nocase_str(value, "true");
}

enum kv_result seen_open(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, struct seen_reader *r_r)
{
	enum kv_result r;

	*r_r = (struct seen_reader){ .txn = t, .mailbox = mailbox, .by = SEEN_COMMON };
	if (user.n == 0 || !index_has_readers(t, mailbox) || index_is_seen_common(t, mailbox))
		return KV_OK;
	r = get_reader(t, mailbox, user, &r_r->seen, &r_r->modseq);
	if (r == KV_OK) {
		r_r->by = SEEN_OWN;
		r_r->user = user;
	} else if (r == KV_NOT_FOUND) {
		r = get_reader(t, mailbox, BYTES_NONE, &r_r->seen, &r_r->modseq);
		if (r == KV_OK)
			r_r->by = SEEN_BEGINNING;
	}
	return r == KV_NOT_FOUND ? KV_OK : r;
}

void seen_close(struct seen_reader *r)
{
	free(r->block);
	r->block = NULL;
}

/* The block with UID; NULL: it cannot be read, which the transaction knows. */
static const struct seen_block *block_of(struct seen_reader *r, uint32_t uid)
{
	uint32_t first = uid - uid % SEEN_BLOCK;

	if (r->block != NULL && r->block->first == first)
		return r->block;
	if (r->block == NULL)
		r->block = must_alloc(sizeof(*r->block));
	if (get_block(r->txn, r->mailbox, r->user, first, r->block) == KV_OK)
		return r->block;
	seen_close(r);
	return NULL;
}

modseq_t seen_modseq(struct seen_reader *r, uint32_t uid)
{
	const struct seen_block *b = r->by == SEEN_OWN ? block_of(r, uid) : NULL;

	return b == NULL ? 0 : b->modseqs[uid % SEEN_BLOCK];
}

void seen_look(struct seen_reader *r, struct message *msg)
{
	const struct seen_block *b = r->by == SEEN_COMMON ? NULL : block_of(r, msg->uid);
	unsigned at = msg->uid % SEEN_BLOCK;

	if (b == NULL)
		return;
	msg->flags = (msg->flags & ~(uint32_t)IMAP_FLAG_SEEN) | (b->is_seen[at] ? IMAP_FLAG_SEEN : 0);
	if (b->modseqs[at] > msg->modseq)
		msg->modseq = b->modseqs[at];
}

enum kv_result index_seen(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, uint32_t uid,
                          struct message *msg_r)
{
	struct seen_reader r;
	enum kv_result result = index_message(t, mailbox, uid, msg_r);

	if (result == KV_OK)
		result = seen_open(t, mailbox, user, &r);
	if (result != KV_OK)
		return result;
	seen_look(&r, msg_r);
	seen_close(&r);
	return KV_OK;
}

enum kv_result seen_each_change(struct seen_reader *r, modseq_t since, seen_change_fn *fn, void *arg)
{
	uint8_t start[KV_KEY_MAX];
	struct bytes prefix, key, value;
	struct kv_cursor *c;
	struct seen_block *b;
	bool has;

	if (r->by != SEEN_OWN || r->modseq <= since)
		return KV_OK;
	prefix = bytes_make(start, key_reader(start, r->mailbox, r->user));
	b = must_alloc(sizeof(*b));
	c = kv_seek(r->txn, T_SEEN, prefix, &key, &value);
	for (has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &value)) {
		struct cursor at = cursor_of(value);
		uint64_t highest;

		if (key.n == prefix.n || !cursor_varint(&at, &highest) || highest <= since || !read_block(value, b))
			continue;
		b->first = key_read_u32(key, prefix.n);
		for (uint32_t i = 0; i < SEEN_BLOCK; i++) {
			if (b->modseqs[i] > since)
				fn(arg, b->first + i, b->modseqs[i]);
		}
	}
	kv_cursor_end(&c);
	free(b);
	return kv_has_failed(r->txn) ? KV_FAILED : KV_OK;
}

/* ---- changing ---- */

/* A reader whose records are changed, one block at a time. */
struct edit {
	struct kv_txn *txn;
	mailbox_id_t mailbox;
	struct bytes user;
	uint32_t seen;
	modseq_t modseq;
	bool has_block, is_changed; /* the block */
	bool is_same;               /* his own record is as it stands there */
	struct seen_block block;
};

static enum kv_result begin_edit(struct edit *e, struct kv_txn *t, mailbox_id_t mailbox, struct bytes user)
{
	enum kv_result r;

	e->txn = t;
	e->mailbox = mailbox;
	e->user = user;
	e->has_block = e->is_changed = false;
	r = get_reader(t, mailbox, user, &e->seen, &e->modseq);
	e->is_same = r == KV_OK;
	return r == KV_NOT_FOUND ? KV_OK : r;
}

static enum kv_result put_block(struct edit *e)
{
	uint8_t key[KV_KEY_MAX];
	struct bytes k = bytes_make(key, key_block(key, e->mailbox, e->user, e->block.first));
	struct buffer value = { 0 };
	enum kv_result r;

	if (!e->is_changed)
		return KV_OK;
	e->is_changed = false;
	write_block(&value, &e->block);
	r = value.n > 0 ? index_put_counted(e->txn, T_SEEN, k, buffer_bytes(&value))
	                : index_del_counted(e->txn, T_SEEN, k);
	buffer_fini(&value);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

static enum kv_result edit_one(struct edit *e, uint32_t uid, bool is_seen, modseq_t modseq)
{
	uint32_t first = uid - uid % SEEN_BLOCK, at = uid % SEEN_BLOCK;
	enum kv_result r = KV_OK;

	if (!e->has_block || e->block.first != first) {
		r = put_block(e);
		if (r == KV_OK)
			r = get_block(e->txn, e->mailbox, e->user, first, &e->block);
		e->has_block = r == KV_OK;
	}
	if (r != KV_OK || (e->block.is_seen[at] == is_seen && e->block.modseqs[at] == modseq))
		return r;
	if (e->block.is_seen[at] != is_seen) {
		e->seen += is_seen ? 1 : UINT32_MAX;
		e->is_same = false;
	}
	e->block.is_seen[at] = is_seen;
	e->block.modseqs[at] = modseq;
	e->is_changed = true;
	return KV_OK;
}

static enum kv_result end_edit(struct edit *e)
{
	uint8_t key[KV_KEY_MAX];
	struct buffer value = { 0 };
	enum kv_result r = put_block(e);

	if (r != KV_OK || e->is_same)
		return r;
	write_reader(&value, e->seen, e->modseq);
	r = index_put_counted(e->txn, T_SEEN, bytes_make(key, key_reader(key, e->mailbox, e->user)),
	                      buffer_bytes(&value));
	buffer_fini(&value);
	return r;
}

enum kv_result index_set_seen(struct kv_txn *t, mailbox_id_t mailbox, struct bytes user, const struct uid_range *ranges,
                              size_t count, bool is_seen, modseq_t modseq)
{
	uint8_t key[KV_KEY_MAX];
	struct edit e;
	enum kv_result r = key_reader(key, mailbox, user) == 0 ? KV_FAILED : begin_edit(&e, t, mailbox, user);

	for (size_t i = 0; r == KV_OK && i < count; i++) {
		for (uint64_t uid = ranges[i].first; r == KV_OK && uid <= ranges[i].last; uid++)
			r = edit_one(&e, (uint32_t)uid, is_seen, modseq);
	}
	if (r != KV_OK)
		return r;
	if (modseq > e.modseq) {
		e.modseq = modseq;
		e.is_same = false;
	}
	return end_edit(&e);
}

/* The first reader of MAILBOX behind AFTER (NULL: of all), into USER. NOT_FOUND: there is none. */
static enum kv_result next_reader(struct kv_txn *t, mailbox_id_t mailbox, const struct bytes *after,
                                  uint8_t user[KV_KEY_MAX], size_t *n_r)
{
	uint8_t start[KV_KEY_MAX], prefix[8];
	size_t n = after == NULL ? key_u64(start, mailbox) : key_reader(start, mailbox, *after);
	struct bytes own = bytes_make(prefix, key_u64(prefix, mailbox)), key, value;
	struct kv_cursor *c;
	enum kv_result r = KV_NOT_FOUND;

	if (after != NULL)
		start[n - 1] = '\1'; /* behind all that he has; no name holds a NUL */
	c = kv_seek(t, T_SEEN, bytes_make(start, n), &key, &value);
	if (c != NULL && bytes_starts(key, own)) {
		struct bytes rest = bytes_from(key, own.n);

		*n_r = bytes_find(rest, '\0');
		memcpy(user, rest.p, *n_r);
		r = KV_OK;
	}
	kv_cursor_end(&c);
	return kv_has_failed(t) ? KV_FAILED : r;
}

enum kv_result index_expunge_seen(struct kv_txn *t, mailbox_id_t mailbox, seen_next_fn *next, const void *arg)
{
	uint8_t user[KV_KEY_MAX];
	size_t n;
	enum kv_result r = index_has_readers(t, mailbox) ? next_reader(t, mailbox, NULL, user, &n) : KV_NOT_FOUND;

	while (r == KV_OK) {
		struct bytes who = bytes_make(user, n);
		struct edit e;
		uint32_t uid;

		r = begin_edit(&e, t, mailbox, who);
		for (size_t i = 0; r == KV_OK && (uid = next(arg, i)) != 0; i++)
			r = edit_one(&e, uid, false, 0);
		if (r == KV_OK)
			r = end_edit(&e);
		if (r == KV_OK)
			r = next_reader(t, mailbox, &who, user, &n);
	}
	return r == KV_NOT_FOUND ? KV_OK : r;
}

/* Move all records whose keys begin with PREFIX to keys that begin with TO instead; TO is empty: remove them. */
static enum kv_result move_records(struct kv_txn *t, struct bytes prefix, struct bytes to)
{
	enum kv_result r = KV_OK;

	while (r == KV_OK) {
		struct buffer old = { 0 }, new = { 0 }, copy = { 0 };
		struct bytes key, value;
		struct kv_cursor *c = kv_seek(t, T_SEEN, prefix, &key, &value);
		bool is_one = c != NULL && bytes_starts(key, prefix);

		if (is_one) {
			buffer_add(&old, key);
			buffer_add(&copy, value);
			buffer_add(&new, to);
			buffer_add(&new, bytes_from(key, prefix.n));
		}
		kv_cursor_end(&c);
		if (is_one)
			r = index_del_counted(t, T_SEEN, buffer_bytes(&old));
		if (is_one && r == KV_OK && to.n > 0)
			r = index_put_counted(t, T_SEEN, buffer_bytes(&new), buffer_bytes(&copy));
		buffer_fini(&old);
		buffer_fini(&new);
		buffer_fini(&copy);
		if (!is_one)
			break;
	}
	return kv_has_failed(t) ? KV_FAILED : r;
}

enum kv_result index_drop_seen(struct kv_txn *t, mailbox_id_t mailbox)
{
	uint8_t prefix[8];

	return kv_count(t, T_SEEN) == 0 ? KV_OK
	                                : move_records(t, bytes_make(prefix, key_u64(prefix, mailbox)), BYTES_NONE);
}

bool index_is_reader(struct kv_txn *t, struct bytes user)
{
	struct arena a = { 0 };
	struct mention_places places = { .arena = &a };
	uint32_t seen;
	modseq_t modseq;
	bool is = false;

	index_find_mentions(t, MENTION_READER, user, &places);
	for (size_t i = 0; !is && i < places.count; i++)
		is = get_reader(t, index_place_mailbox(places.at[i]), user, &seen, &modseq) == KV_OK;
	arena_fini(&a);
	return is;
}

static enum kv_result rename_reader_in(struct kv_txn *t, mailbox_id_t m, struct bytes from, struct bytes to)
{
	uint8_t old[KV_KEY_MAX], new[KV_KEY_MAX];
	const struct bytes prefix = bytes_make(old, key_reader(old, m, from));
	const struct bytes other = to.n == 0 ? BYTES_NONE : bytes_make(new, key_reader(new, m, to));
	enum kv_result r = KV_OK;

	if (prefix.n == 0 || (to.n > 0 && other.n == 0))
		return KV_FAILED;
	if (other.n > 0)
		r = move_records(t, other, BYTES_NONE);
	return r == KV_OK ? move_records(t, prefix, other) : r;
}

enum kv_result index_rename_reader(struct kv_txn *t, struct bytes from, struct bytes to)
{
	struct arena a = { 0 };
	struct mention_places places = { .arena = &a };
	enum kv_result r = KV_OK;

	if (from.n == 0 || bytes_equal(from, to))
		return KV_OK;
	index_find_mentions(t, MENTION_READER, from, &places);
	if (to.n > 0)
		index_find_mentions(t, MENTION_READER, to, &places);
	for (size_t i = 0; r == KV_OK && i < places.count; i++)
		r = rename_reader_in(t, index_place_mailbox(places.at[i]), from, to);
	arena_fini(&a);
	return kv_has_failed(t) ? KV_FAILED : r;
}
