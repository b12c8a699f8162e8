/* registry_index.c - each labelled record has a slot. Each label, and each three bytes of text, has the set of the
 * slots with it, so a query is an intersection. Sets are named by hashes, which keeps display names out of the keys. */
#include "registry_index.h"

#include <string.h>
#include <xxhash.h>

#include "registry_rules.h"
#include "registry_tables.h"
#include "slot_sets.h"

/* The labeller's version, and then the key at which building continues. */
#define INDEX_STATE BYTES_LIT("h-state")
#define ALL_INDEXED BYTES_LIT("\xff")
#define GRAM_BYTES REGISTRY_MIN_TEXT
#define SLOT_BYTES 4
#define ITEM_HEAD 10
#define MAX_ORDER_BYTES (KV_KEY_MAX - ITEM_HEAD - 1 - SLOT_BYTES)
#define MAX_QUERY_SETS 64
#define RECORDS_PER_STEP 512
#define REMOVALS_PER_STEP 8192
/* The records themselves need the last free space more than the index does. */
#define BUILDING_ROOM (16u << 20)

static const struct record_labeller *labeller;

void registry_set_labeller(const struct record_labeller *l)
{
	labeller = l;
}

/* ---- entries ---- */

struct index_key {
	uint8_t p[KV_KEY_MAX];
	size_t n;
};

static struct bytes extend_key(struct index_key *k, struct bytes text, uint64_t number, size_t width)
{
	if (text.n > 0)
		memcpy(k->p + k->n, text.p, text.n);
	(void)bytes_write_be(k->p + k->n + text.n, number, width);
	k->n += text.n + width;
	return bytes_make(k->p, k->n);
}

static struct bytes entry_key(struct index_key *k, enum index_entry entry, uint64_t number, size_t width)
{
	k->p[0] = INDEX_MARK;
	k->p[1] = (uint8_t)entry;
	k->n = 2;
	return extend_key(k, BYTES_NONE, number, width);
}

static struct bytes list_key(struct index_key *k, enum index_entry entry, struct bytes list)
{
	return entry_key(k, entry, XXH64(list.p, list.n, 0), sizeof(uint64_t));
}

static struct bytes item_key(struct index_key *k, struct bytes list, struct bytes order, uint32_t slot)
{
	(void)list_key(k, INDEX_ITEM, list);
	return extend_key(k, bytes_sub(order, 0, MAX_ORDER_BYTES), slot, 1 + SLOT_BYTES);
}

static struct bytes get_stored(struct kv_txn *t, size_t table, struct bytes key)
{
	struct bytes value;

	return !kv_has_failed(t) && kv_get(t, table, key, &value) == KV_OK ? value : BYTES_NONE;
}

/* The first key from FROM on, if it begins with the first HEAD bytes of FROM. */
static struct bytes first_key(struct kv_txn *t, size_t table, struct bytes from, size_t head)
{
	struct bytes key, value;

	if (kv_has_failed(t) || kv_get_from(t, table, from, &key, &value) != KV_OK)
		return BYTES_NONE;
	return bytes_starts(key, bytes_sub(from, 0, head)) ? key : BYTES_NONE;
}

static void set_entry(struct kv_txn *t, struct bytes key, struct bytes value, bool exists)
{
	if (!kv_has_failed(t))
		(void)(exists ? kv_put(t, INDEX_TABLE, key, value) : kv_del(t, INDEX_TABLE, key));
}

static uint64_t get_entry_number(struct kv_txn *t, struct bytes key)
{
	return bytes_read_be(get_stored(t, INDEX_TABLE, key));
}

static void set_entry_number(struct kv_txn *t, struct bytes key, uint64_t number)
{
	uint8_t value[sizeof(number)];

	(void)bytes_write_be(value, number, sizeof(value));
	set_entry(t, key, bytes_make(value, sizeof(value)), number != 0);
}

/* The records before the result are indexed. Empty: the entries are outdated. */
static struct bytes indexed_until(struct kv_txn *t)
{
	const struct bytes state = labeller != NULL && !kv_has_failed(t) ? kv_get_in_series(t, INDEX_TABLE, INDEX_STATE)
	                                                                 : BYTES_NONE;

	return state.n > 0 && state.p[0] == labeller->version ? bytes_from(state, 1) : BYTES_NONE;
}

bool registry_index_is_complete(struct kv_txn *t)
{
	return bytes_equal(indexed_until(t), ALL_INDEXED);
}

static uint32_t set_of_label(struct bytes label)
{
	return XXH32(label.p, label.n, 0);
}

struct gram_reader {
	struct bytes rest;
	uint32_t repeats; /* how many grams directly before the next one are equal to it */
};

/* Set *SET_R for the next three bytes that are on one line, and advance by one byte. Each repetition in a run of one
 * byte has its own set. Otherwise a number with leading zeros would match most names that have fewer of them. */
static bool next_gram(struct gram_reader *g, uint32_t *set_r)
{
	while (g->rest.n >= GRAM_BYTES) {
		const struct bytes gram = bytes_sub(g->rest, 0, GRAM_BYTES);

		*set_r = XXH32(gram.p, gram.n, 1 + g->repeats);
		g->rest = bytes_from(g->rest, 1);
		g->repeats = bytes_starts(g->rest, gram) ? g->repeats + 1 : 0;
		if (bytes_find(gram, '\n') == gram.n)
			return true;
	}
	return false;
}

/* ---- changes ---- */

static uint32_t take_slot(struct kv_txn *t)
{
	struct index_key k;
	const struct bytes free_key = first_key(t, INDEX_TABLE, entry_key(&k, INDEX_FREE, 0, 0), 2);
	uint32_t slot = (uint32_t)bytes_read_be(bytes_from(free_key, 2));

	if (slot != 0) {
		set_entry(t, entry_key(&k, INDEX_FREE, slot, SLOT_BYTES), BYTES_NONE, false);
		return slot;
	}
	slot = (uint32_t)get_entry_number(t, entry_key(&k, INDEX_LAST, 0, 0)) + 1;
	set_entry_number(t, entry_key(&k, INDEX_LAST, 0, 0), slot);
	return slot;
}

/* Returns the slot of the record KEY, which keeps it only if IS_KEPT. */
static uint32_t assign_slot(struct kv_txn *t, struct bytes key, bool is_kept)
{
	struct index_key own, k;
	struct bytes slot_key;
	uint32_t slot;

	(void)entry_key(&own, INDEX_SLOT, 0, 0);
	slot_key = extend_key(&own, key, 0, 0);
	slot = (uint32_t)get_entry_number(t, slot_key);
	if ((slot != 0) == is_kept)
		return slot;
	if (is_kept)
		slot = take_slot(t);
	else
		set_entry(t, entry_key(&k, INDEX_FREE, slot, SLOT_BYTES), BYTES_NONE, true);
	set_entry_number(t, slot_key, is_kept ? slot : 0);
	set_entry(t, entry_key(&k, INDEX_RECORD, slot, SLOT_BYTES), key, is_kept);
	return slot;
}

static void change_sum(struct kv_txn *t, struct bytes key, uint64_t number, bool adds)
{
	const uint64_t sum = get_entry_number(t, key);

	set_entry_number(t, key, adds ? sum + number : sum - number);
}

static void write_labels(struct kv_txn *t, uint32_t slot, const struct record_labels *l, bool adds)
{
	struct index_key k;
	uint32_t set;

	for (struct gram_reader g = { .rest = buffer_bytes(&l->text) }; next_gram(&g, &set);)
		slot_set_change(t, set, slot, adds);
	for (struct bytes rest = buffer_bytes(&l->labels); rest.n > 0;)
		slot_set_change(t, set_of_label(bytes_cut(&rest, '\n')), slot, adds);
	for (struct bytes rest = buffer_bytes(&l->lists); rest.n > 0;) {
		const struct bytes list = bytes_cut(&rest, '\n');

		change_sum(t, list_key(&k, INDEX_COUNT, list), 1, adds);
		change_sum(t, list_key(&k, INDEX_DIGEST, list), l->digest, adds);
		set_entry(t, item_key(&k, list, buffer_bytes(&l->order), slot), BYTES_NONE, adds);
		slot_set_change(t, set_of_label(list), slot, adds);
	}
}

static bool are_labels_equal(const struct record_labels *a, const struct record_labels *b)
{
	return a->digest == b->digest && bytes_equal(buffer_bytes(&a->labels), buffer_bytes(&b->labels)) &&
	       bytes_equal(buffer_bytes(&a->lists), buffer_bytes(&b->lists)) &&
	       bytes_equal(buffer_bytes(&a->text), buffer_bytes(&b->text)) &&
	       bytes_equal(buffer_bytes(&a->order), buffer_bytes(&b->order));
}

static void free_labels(struct record_labels *l)
{
	buffer_fini(&l->labels);
	buffer_fini(&l->lists);
	buffer_fini(&l->text);
	buffer_fini(&l->order);
}

/* T may lend the values. */
static void relabel(struct kv_txn *t, struct bytes key, struct bytes old_value, struct bytes new_value)
{
	struct record_labels before = { 0 }, after = { 0 };

	if (old_value.n > 0)
		labeller->label(key, old_value, &before);
	if (new_value.n > 0)
		labeller->label(key, new_value, &after);
	if (!are_labels_equal(&before, &after)) {
		const uint32_t slot = assign_slot(t, key, after.labels.n + after.lists.n > 0);

		write_labels(t, slot, &before, false);
		write_labels(t, slot, &after, true);
	}
	free_labels(&before);
	free_labels(&after);
}

void registry_index_update(struct kv_txn *t, struct bytes key, struct bytes value)
{
	if (labeller == NULL)
		set_entry(t, INDEX_STATE, BYTES_NONE, false);
	else if (registry_rules_of(key)->index.is_labelled && bytes_compare(key, indexed_until(t)) < 0)
		relabel(t, key, registry_table_line(t, key).value, value);
}

/* ---- building ---- */

static struct bytes copy_key(struct index_key *k, struct bytes key)
{
	k->n = 0;
	return extend_key(k, key, 0, 0);
}

/* Returns whether none is left. */
static bool remove_outdated_entries(struct kv_txn *t)
{
	const uint8_t mark = INDEX_MARK;
	struct index_key k;

	set_entry(t, INDEX_STATE, BYTES_NONE, false);
	for (size_t i = 0; i < REMOVALS_PER_STEP; i++) {
		const struct bytes key = copy_key(&k, first_key(t, INDEX_TABLE, bytes_make(&mark, 1), 1));

		if (key.n == 0)
			return true;
		set_entry(t, key, BYTES_NONE, false);
	}
	return false;
}

/* The first record from FROM on that is of a labelled kind, or ALL_INDEXED. */
static struct bytes next_to_index(struct kv_txn *t, struct bytes from)
{
	for (size_t i = 0; i < registry_rule_count; i++) {
		const struct bytes kind = bytes_of(registry_rule_table[i].prefix);
		struct bytes key;

		if (!registry_rule_table[i].index.is_labelled)
			continue;
		key = first_key(t, INDEXED_TABLE, bytes_compare(from, kind) > 0 ? from : kind, 0);
		if (bytes_starts(key, kind))
			return key;
	}
	return ALL_INDEXED;
}

static void index_more_records(struct kv_txn *t)
{
	struct buffer state = { 0 };
	struct index_key k;
	struct bytes key = copy_key(&k, next_to_index(t, indexed_until(t)));

	for (size_t i = 0; i < RECORDS_PER_STEP && !bytes_equal(key, ALL_INDEXED); i++) {
		relabel(t, key, BYTES_NONE, registry_table_line(t, key).value);
		key = copy_key(&k, next_to_index(t, extend_key(&k, BYTES_NONE, 0, 1)));
	}
	buffer_add_u8(&state, labeller->version);
	buffer_add(&state, key);
	kv_put_in_series(t, INDEX_TABLE, INDEX_STATE, buffer_bytes(&state));
	buffer_fini(&state);
}

bool registry_index_needs_step(struct kv *kv, struct kv_txn *t)
{
	uint64_t used, room = 0;

	if (labeller != NULL && !registry_index_is_complete(t))
		kv_estimate(kv, &used, &room);
	return room >= BUILDING_ROOM;
}

void registry_index_step(struct kv_txn *t)
{
	if (indexed_until(t).n > 0 || remove_outdated_entries(t))
		index_more_records(t);
}

/* ---- reading ---- */

struct slot_reader {
	struct kv_txn *t;
	struct index_lookup *lookup;
};

static bool pass_slot(void *arg, uint32_t slot)
{
	const struct slot_reader *r = arg;
	struct index_key k;
	const struct bytes key = get_stored(r->t, INDEX_TABLE, entry_key(&k, INDEX_RECORD, slot, SLOT_BYTES));
	const struct registry_line line = registry_table_line(r->t, key);

	if (line.value.n == 0 || r->lookup->fn(r->lookup->arg, &line))
		return !kv_has_failed(r->t);
	r->lookup->position = slot + 1;
	return false;
}

static void read_matches(struct slot_reader *r, const struct registry_query *q)
{
	const uint32_t first = (uint32_t)r->lookup->position;
	uint32_t sets[MAX_QUERY_SETS] = { set_of_label(q->label) };
	size_t count = 1;

	for (struct gram_reader g = { .rest = q->text }; count < MAX_QUERY_SETS && next_gram(&g, &sets[count]);)
		count++;
	r->lookup->position = 0;
	slot_sets_intersect(r->t, sets, count, first, pass_slot, r);
}

static void read_list(struct slot_reader *r, struct registry_page *p)
{
	const struct bytes after = p->is_reversed && p->after.n == 0 ? ALL_INDEXED : p->after;
	struct index_key k;
	struct bytes from, key = BYTES_NONE, value = BYTES_NONE;

	p->total = get_entry_number(r->t, list_key(&k, INDEX_COUNT, p->list));
	p->digest = get_entry_number(r->t, list_key(&k, INDEX_DIGEST, p->list));
	from = item_key(&k, p->list, after, p->is_reversed ? 0 : UINT32_MAX);
	while ((p->is_reversed ? kv_before : kv_get_from)(r->t, INDEX_TABLE, from, &key, &value) == KV_OK &&
	       bytes_starts(key, bytes_sub(from, 0, ITEM_HEAD))) {
		const uint32_t slot = (uint32_t)bytes_read_be(bytes_from(key, key.n - SLOT_BYTES));

		k.n = 0;
		from = extend_key(&k, bytes_sub(key, 0, key.n - SLOT_BYTES), p->is_reversed ? slot : slot + 1,
		                  SLOT_BYTES);
		if (!pass_slot(r, slot))
			break;
	}
}

bool registry_index_look_up(struct kv_txn *t, struct index_lookup *l)
{
	struct slot_reader r = { t, l };

	if (!registry_index_is_complete(t))
		return false;
	if (l->page != NULL)
		read_list(&r, l->page);
	else
		read_matches(&r, l->query);
	return true;
}
