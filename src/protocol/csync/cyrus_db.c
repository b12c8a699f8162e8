/* cyrus_db.c - a user's databases. Skip lists are read along their lowest level. Records do not overlap, so a walk that
 * has read more bytes than the file has is in a circle. */
#include "cyrus_files.h"

#include "arena_grow.h"
#include "buffer.h"

#define SKIPLIST_HEAD 48
#define TWOSKIP_HEAD 64
#define SUBS_VERSION_KEY "\037VER\037"

struct db_node {
	struct cyrus_pair pair; /* no key: the start of the list, or the trace of a removal */
	uint64_t size, next;
};
typedef bool db_node_fn(struct bytes file, size_t at, struct db_node *n_r);

static void add_db_pair(struct cyrus_db *db, struct arena *a, struct cyrus_pair pair)
{
	if (pair.key.n == 0)
		return;
	db->at = arena_grow(a, db->at, db->count, &db->cap, sizeof(*db->at));
	db->at[db->count++] = pair;
}

static uint64_t db_padded(uint64_t n, uint64_t unit)
{
	return (n + unit - 1) / unit * unit;
}

static bool read_skiplist_node(struct bytes file, size_t at, struct db_node *n)
{
	const struct bytes b = bytes_from(file, at);
	const uint64_t type = cyrus_number(b, 0, 4), key = cyrus_number(b, 4, 4);
	const uint64_t value_at = 12 + db_padded(key, 4), value = cyrus_number(b, value_at - 4, 4);

	n->pair = (struct cyrus_pair){ bytes_sub(b, 8, key), bytes_sub(b, value_at, value) };
	n->size = value_at + db_padded(value, 4) + 4;
	n->next = cyrus_number(b, n->size - 4, 4);
	return n->size <= b.n && (at == SKIPLIST_HEAD ? type == 257 : type == 1 || type == 2);
}

/* The lowest level has two pointers. The later one counts, if it was committed. */
static bool read_twoskip_node(struct bytes file, size_t at, struct db_node *n)
{
	const struct bytes b = bytes_from(file, at);
	const uint64_t level = cyrus_number(b, 1, 1), key = cyrus_number(b, 2, 2), value = cyrus_number(b, 4, 4);
	const uint64_t head = 24 + 8 * level;

	*n = (struct db_node){ { bytes_sub(b, head, key), bytes_sub(b, head + key, value) },
		               head + db_padded(key + value, 8),
		               0 };
	for (size_t i = 0; i < 2 && i <= level; i++) {
		const uint64_t next = cyrus_number(b, 8 + 8 * i, 8);

		if (next < file.n && next > n->next)
			n->next = next;
	}
	return n->size <= b.n && cyrus_is_summed(bytes_sub(b, 0, head - 4)) &&
	       cyrus_crc(bytes_sub(b, head, n->size - head)) == cyrus_number(b, head - 4, 4);
}

static bool walk_db(struct bytes file, size_t at, db_node_fn *read_node, struct arena *a, struct cyrus_db *db,
                    struct fault *why)
{
	size_t left = file.n;

	while (at != 0) {
		struct db_node n;

		if (!read_node(file, at, &n) || n.size > left)
			return fault_set(why, FAULT_CLIENT, "the record at byte %zu is damaged", at);
		add_db_pair(db, a, n.pair);
		left -= n.size;
		at = n.next;
	}
	return true;
}

static bool read_twoskip(struct bytes file, struct arena *a, struct cyrus_db *db, struct fault *why)
{
	const uint64_t committed = cyrus_number(file, 48, 8);

	if (!cyrus_is_summed(bytes_sub(file, 0, TWOSKIP_HEAD)) || committed > file.n)
		return fault_set(why, FAULT_CLIENT, "its head is damaged, or its end is missing");
	return walk_db(bytes_sub(file, 0, committed), TWOSKIP_HEAD, read_twoskip_node, a, db, why) &&
	       (db->count >= cyrus_number(file, 32, 8) || fault_set(why, FAULT_CLIENT, "records are missing"));
}

bool cyrus_db_read(struct bytes file, struct arena *a, struct cyrus_db *db, struct fault *why)
{
	*db = (struct cyrus_db){ 0 };
	if (bytes_starts(file, BYTES_LIT(CYRUS_MAGIC "twoskip file")) && cyrus_number(file, 20, 4) == 1)
		return read_twoskip(file, a, db, why);
	if (bytes_starts(file, BYTES_LIT(CYRUS_MAGIC "skiplist file")) && cyrus_number(file, 20, 4) == 1)
		return walk_db(file, SKIPLIST_HEAD, read_skiplist_node, a, db, why);
	if (bytes_find(file, 0) < file.n || (file.n > 0 && !bytes_ends(file, BYTES_LIT("\n"))))
		return fault_set(why, FAULT_CLIENT, "it is no complete flat, skiplist or twoskip database");
	while (file.n > 0) {
		struct cyrus_pair pair = { .value = bytes_cut(&file, '\n') };

		pair.key = bytes_cut(&pair.value, '\t');
		add_db_pair(db, a, pair);
	}
	return true;
}

bool cyrus_seen_read(struct bytes file, struct arena *a, struct cyrus_db *db, struct fault *why)
{
	if (!cyrus_db_read(file, a, db, why))
		return fault_context(why, "the seen file");
	for (size_t i = 0; i < db->count; i++) {
		struct cyrus_pair *p = &db->at[i];

		if (!bytes_starts(p->value, BYTES_LIT("1 ")))
			return fault_set(why, FAULT_CLIENT, "the seen file: record %zu has an unknown version", i + 1);
		/* The version, two times, and the last UID that was recent. */
		for (int k = 0; k < 4; k++)
			(void)bytes_cut(&p->value, ' ');
		p->value = bytes_trim(p->value);
	}
	return true;
}

/* Control characters end the domain and the levels, and the user's own root is INBOX. */
static struct bytes name_of_subs_key(struct bytes key, struct bytes inbox, struct arena *a)
{
	struct buffer name = { 0 };

	if (bytes_equal_str(key, "INBOX") || bytes_starts(key, BYTES_LIT("INBOX\037"))) {
		buffer_add(&name, inbox);
		key = bytes_from(key, BYTES_LIT("INBOX").n);
	} else if (bytes_find(key, '\035') < key.n) {
		buffer_add(&name, bytes_cut(&key, '\035'));
		buffer_add_u8(&name, '!');
	}
	for (size_t i = 0; i < key.n; i++)
		buffer_add_u8(&name, key.p[i] == '.' ? '^' : key.p[i] == '\037' ? '.' : key.p[i]);
	return arena_adopt(a, &name);
}

bool cyrus_subs_read(struct bytes file, struct bytes inbox, struct arena *a, struct cyrus_db *db, struct fault *why)
{
	if (!cyrus_db_read(file, a, db, why))
		return fault_context(why, "the subscriptions");
	const bool has_version = db->count > 0 && bytes_equal_str(db->at[0].key, SUBS_VERSION_KEY);

	if (has_version) {
		db->at++;
		db->count--;
	}
	for (size_t i = 0; i < db->count; i++) {
		const struct bytes key = db->at[i].key;

		if (has_version ? key.p[0] != 'N' : bytes_find(key, '\037') < key.n)
			return fault_set(why, FAULT_CLIENT, "the subscriptions: record %zu has an unknown form", i + 1);
		if (has_version)
			db->at[i].key = name_of_subs_key(bytes_from(key, 1), inbox, a);
	}
	return true;
}
