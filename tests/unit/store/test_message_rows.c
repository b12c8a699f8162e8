/* Messages, changes, expunged messages and deliveries read the same from plain rows, blocks and any mixture of them. */
#include "store_lib.h"

#include "index.h"
#include "index_convert.h"
#include "index_delivery.h"
#include "index_forms.h"
#include "index_modseq.h"
#include "store.h"
#include "store_core.h"
#include "store_tidy.h"

#define BOXES 3
#define UIDS 900
#define STEPS 40

enum state { ABSENT, LIVE, KEPT, GONE };

struct model_box {
	mailbox_id_t id;
	uint32_t used; /* slots */
	modseq_t modseq;
	struct slot {
		enum state state;
		struct message m;
		modseq_t gone_at;
		int64_t kept_at;
	} slots[UIDS];
};

static struct model_box boxes[BOXES];
static unsigned seed;

static uint32_t below(uint32_t n)
{
	return (uint32_t)rand_r(&seed) % n;
}

/* Mostly small, and sometimes of any width. */
static uint64_t some_number(void)
{
	const uint64_t wide = (uint64_t)below(UINT32_MAX) << 33 ^ (uint64_t)below(UINT32_MAX) << 11 ^ below(4096);

	return below(150) == 0 ? wide >> below(2) * below(64) : below(8);
}

/* ---- comparing with the model ---- */

static void assert_same_message(const struct message *a, const struct message *b)
{
	assert_true(a->uid == b->uid && a->flags == b->flags && a->keywords == b->keywords && a->modseq == b->modseq &&
	            a->internaldate == b->internaldate && a->size == b->size && a->body == b->body &&
	            a->savedate == b->savedate);
}

static void check_messages(struct kv_txn *t, const struct model_box *b, uint32_t first)
{
	const uint32_t from = first < b->used ? b->slots[first].m.uid : UINT32_MAX;
	struct index_scan live, kept;
	struct message m;
	int64_t time;

	index_scan_messages(t, b->id, from, &live);
	index_scan_kept(t, b->id, from, &kept);
	for (const struct slot *s = b->slots + first; s < b->slots + b->used; s++) {
		if (s->state == LIVE || s->state == KEPT) {
			assert_true(s->state == LIVE ? index_next_message(&live, &m)
			                             : index_next_kept(&kept, &m, &time) && time == s->kept_at);
			assert_same_message(&m, &s->m);
		}
		if (below(8) != 0)
			continue;
		assert_int_equal(index_message(t, b->id, s->m.uid, &m), s->state == LIVE ? KV_OK : KV_NOT_FOUND);
		assert_int_equal(index_kept(t, b->id, s->m.uid, &m, &time), s->state == KEPT ? KV_OK : KV_NOT_FOUND);
		if (s->state == LIVE || s->state == KEPT)
			assert_same_message(&m, &s->m);
	}
	assert_false(index_next_message(&live, &m) || index_next_kept(&kept, &m, &time));
	assert_true(index_scan_end(&live) && index_scan_end(&kept));
}

static int by_change(const void *x, const void *y)
{
	const struct view_change *a = x, *b = y;

	if (a->modseq != b->modseq)
		return a->modseq < b->modseq ? -1 : 1;
	return a->uid < b->uid ? -1 : a->uid > b->uid;
}

static struct view_change change_of(const struct slot *s)
{
	return (struct view_change){ s->m.uid, s->state == LIVE ? s->m.modseq : s->gone_at, s->state != LIVE };
}

static void check_walk(struct kv_txn *t, const struct model_box *b, struct view_change from)
{
	struct view_change wanted[UIDS], c;
	struct modseq_walk w;
	size_t count = 0;

	for (const struct slot *s = b->slots; s < b->slots + b->used; s++) {
		wanted[count] = change_of(s);
		count += s->state != ABSENT && by_change(&wanted[count], &from) >= 0;
	}
	qsort(wanted, count, sizeof(*wanted), by_change);
	modseq_walk_begin(t, b->id, from.modseq, from.uid, &w);
	for (size_t i = 0; i < count; i++)
		assert_true(modseq_walk_next(&w, &c) && by_change(&c, &wanted[i]) == 0 &&
		            c.is_gone == wanted[i].is_gone);
	assert_false(modseq_walk_next(&w, &c) || w.scan.is_damaged);
	modseq_walk_end(&w);
}

static void check_order_of_time(struct kv_txn *t)
{
	struct kept_message k, last = { 0 };
	struct index_scan scan;
	struct message m;
	int64_t time;
	size_t count = 0;

	for (size_t i = 0; i < BOXES * UIDS; i++)
		count += boxes[i / UIDS].slots[i % UIDS].state == KEPT;
	index_scan_kept_by_time(t, 0, 0, &scan);
	for (; index_next_kept_by_time(&scan, &k); last = k, count--) {
		assert_true(index_kept(t, k.mailbox, k.uid, &m, &time) == KV_OK && time == k.time);
		assert_true(k.time != last.time         ? k.time > last.time
		            : k.mailbox != last.mailbox ? k.mailbox > last.mailbox
		                                        : k.uid > last.uid);
	}
	assert_true(index_scan_end(&scan) && count == 0);
}

static void check_box(struct kv_txn *t, const struct model_box *b)
{
	const uint32_t some = below(b->used + 1);

	check_messages(t, b, 0);
	check_messages(t, b, some);
	check_walk(t, b, (struct view_change){ 0 });
	if (some < b->used)
		check_walk(t, b, change_of(&b->slots[some]));
}

/* ---- changes ---- */

/* Some UIDs are left out, for later imports. */
static void add_messages(struct kv_txn *t, struct model_box *b)
{
	const bool is_one_command = below(2) == 0;

	b->modseq++;
	for (uint32_t n = below(300); n > 0 && b->used < UIDS; n--, b->used++) {
		struct slot *s = &b->slots[b->used];
		const uint32_t last = b->used == 0 ? 0 : s[-1].m.uid;

		b->modseq += !is_one_command;
		s->m = (struct message){ .uid = last + 1 + (below(40) == 0 ? below(1u << below(22)) : 0),
			                 .modseq = b->modseq,
			                 .body = 1 + below(4),
			                 .internaldate = (int64_t)some_number(),
			                 .savedate = (int64_t)some_number(),
			                 .size = (uint32_t)some_number() };
		s->state = below(30) == 0 ? ABSENT : LIVE;
		if (s->state == LIVE)
			assert_int_equal(index_put_message(t, b->id, &s->m), KV_OK);
	}
}

/* All slots of a range that are in STATE, or one in so many; sometimes out of order. */
static size_t choose_slots(struct model_box *b, enum state state, struct slot **chosen)
{
	static const uint32_t one_in[] = { 1, 1, 2, 10, 64 };
	const uint32_t rarity = one_in[below(5)], first = below(2) * below(b->used + 1), last = first + below(UIDS);
	size_t count = 0;

	for (uint32_t i = first; i <= last && i < b->used; i++) {
		if (b->slots[i].state == state && below(rarity) == 0)
			chosen[count++] = &b->slots[i];
	}
	for (uint32_t swaps = count > 0 && below(4) == 0 ? 10 : 0; swaps > 0; swaps--) {
		struct slot **x = &chosen[below((uint32_t)count)], **y = &chosen[below((uint32_t)count)], *old = *x;

		*x = *y;
		*y = old;
	}
	return count;
}

/* The first message is changed twice. */
static void change_flags(struct kv_txn *t, struct model_box *b)
{
	struct slot *chosen[UIDS];
	const size_t count = choose_slots(b, LIVE, chosen);
	struct message_edit *e = message_edit_begin(t, b->id);
	struct message old;

	b->modseq++;
	for (size_t i = 0; count > 0 && i <= count; i++) {
		struct message *m = &chosen[i % count]->m;

		assert_int_equal(message_edit_take(e, m->uid, &old), KV_OK);
		assert_same_message(&old, m);
		m->flags = below(256);
		m->keywords = some_number();
		m->modseq = i < count ? b->modseq : ++b->modseq;
		assert_int_equal(message_edit_put(e, m), KV_OK);
	}
	assert_int_equal(message_edit_end(&e, KV_OK), KV_OK);
}

static void expunge(struct kv_txn *t, struct model_box *b)
{
	struct slot *chosen[UIDS];
	const size_t count = choose_slots(b, LIVE, chosen) / (1 + below(3));
	const int64_t time = 1000 + below(5);
	struct message_edit *e = message_edit_begin(t, b->id);
	struct kept_edit *kept = kept_edit_begin(t);
	uint32_t uids[UIDS];
	struct message old;

	b->modseq++;
	for (size_t i = 0; i < count; i++) {
		uids[i] = chosen[i]->m.uid;
		assert_int_equal(message_edit_delete(e, uids[i], &old), KV_OK);
		assert_int_equal(kept_edit_keep(kept, b->id, &old, time), KV_OK);
		*chosen[i] = (struct slot){ KEPT, chosen[i]->m, b->modseq, time };
	}
	assert_int_equal(kept_edit_end(&kept, message_edit_end(&e, KV_OK)), KV_OK);
	assert_int_equal(index_put_gone(t, b->id, b->modseq, uids, count), KV_OK);
}

static void reclaim(struct kv_txn *t, struct model_box *b)
{
	struct slot *chosen[UIDS];
	const size_t count = choose_slots(b, KEPT, chosen);
	struct kept_edit *e = kept_edit_begin(t);
	uint64_t freed = 0;

	for (size_t i = 0; i < count; i++) {
		assert_int_equal(kept_edit_drop(e, b->id, chosen[i]->m.uid, &freed), KV_OK);
		chosen[i]->state = GONE;
	}
	assert_int_equal(kept_edit_end(&e, KV_OK), KV_OK);
	if (below(5) != 0)
		return;
	assert_int_equal(index_drop_all(t, b->id, &freed), KV_OK);
	for (struct slot *s = b->slots; s < b->slots + b->used; s++)
		s->state = s->state == KEPT ? GONE : s->state;
}

/* As a move or an import does: single records anywhere, with the modseq of a neighbour. */
static void import(struct kv_txn *t, struct model_box *b)
{
	for (uint32_t n = b->used < 2 ? 0 : 30; n > 0; n--) {
		struct slot *s = &b->slots[1 + below(b->used - 1)];

		if (s->state != LIVE && s->state != ABSENT)
			continue;
		s->m.modseq = s->gone_at = change_of(&s[-1]).modseq + below(2);
		b->modseq = s->gone_at > b->modseq ? s->gone_at : b->modseq;
		if (below(4) != 0) {
			assert_int_equal(index_put_message(t, b->id, &s->m), KV_OK);
			s->state = LIVE;
			continue;
		}
		assert_int_equal(index_del_message(t, b->id, s->m.uid), s->state == LIVE ? KV_OK : KV_NOT_FOUND);
		assert_int_equal(index_put_gone(t, b->id, s->gone_at, &s->m.uid, 1), KV_OK);
		s->state = GONE;
	}
}

static size_t count_rows(struct kv_txn *t, bool are_plain)
{
	const struct row_form *const forms[] = { &message_rows, &change_rows, &kept_rows, &kept_order_rows };
	size_t count = 0;

	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		struct bytes key, value;
		struct kv_cursor *c = kv_seek(t, forms[i]->table, BYTES_NONE, &key, &value);

		for (bool has = c != NULL; has; has = kv_next(c, &key, &value))
			count += row_is_plain(forms[i], key) == are_plain;
		kv_cursor_end(&c);
	}
	return count;
}

/* The format level rises from OLD_LEVEL at the step UPGRADE. */
static void run_model(struct kv_txn *t, uint64_t old_level, int upgrade)
{
	static void (*const changes[])(struct kv_txn *,
	                               struct model_box *) = { add_messages, add_messages, add_messages, change_flags,
		                                               change_flags, expunge,      reclaim,      import };

	memset(boxes, 0, sizeof(boxes));
	for (size_t i = 0; i < BOXES; i++)
		boxes[i].id = 255 + i;
	for (lsn_t body = 1; body <= 4; body++)
		assert_int_equal(index_put_body(t, body,
		                                &(struct index_body){ .size = 1, .stored = 1, .refs = 1u << 20 }),
		                 KV_OK);
	assert_int_equal(index_put_meta(t, "level", old_level), KV_OK);
	for (int step = 0; step < 2 * STEPS; step++) {
		struct model_box *b = &boxes[below(BOXES)];

		if (step == upgrade) {
			assert_int_equal(count_rows(t, false), 0);
			assert_int_equal(index_put_meta(t, "level", STORE_LEVEL_MESSAGE_BLOCKS), KV_OK);
			assert_int_equal(index_begin_conversion(t), KV_OK);
		}
		changes[below(sizeof(changes) / sizeof(changes[0]))](t, b);
		assert_int_equal(index_convert_rows(t, below(4) == 0 ? below(300) : 0), KV_OK);
		check_box(t, b);
	}
	while (index_has_rows_to_convert(t))
		assert_int_equal(index_convert_rows(t, 500), KV_OK);
	assert_int_equal(count_rows(t, true), 0);
	for (size_t i = 0; i < BOXES; i++)
		check_box(t, &boxes[i]);
	check_order_of_time(t);
}

static void rows_agree_with_a_model(void **state)
{
	const char *more = getenv("SEEDS");
	struct store *s = must_open("model");
	struct fault why;

	for (unsigned i = 1; i <= (more != NULL ? strtoul(more, NULL, 10) : 12); i++) {
		struct kv_txn *t = kv_write(s->kv, &why);

		seed = i;
		run_model(t, i % 2 == 0 ? 4 : 6, i % 3 == 0 ? 0 : (int)below(2 * STEPS));
		kv_end(&t);
	}
	store_close(&s);
}

static size_t plain_rows_of(struct store *s)
{
	struct fault why;
	struct kv_txn *t = kv_read(s->kv, &why);
	const size_t count = count_rows(t, true);

	kv_end(&t);
	return count;
}

/* The store is opened again after each step. */
static void an_old_store_converts_in_steps(void **state)
{
	static char body[501];
	struct store *s = must_open("old");
	struct arena a = { 0 };
	char *before, *after;
	unsigned steps = 0;

	memset(body, 'x', sizeof(body) - 1);
	(void)run(s, (struct intent){ .op = INTENT_LEVEL, .level = { 6 } }, &a);
	some_life(s, 1);
	(void)run(s, create("user.large"), &a);
	for (int i = 0; i < 10; i++)
		assert_int_equal(place(s, "user.large", 500, body, 0, 0).result, STORE_OK);
	assert_false(store_wants_tidying(s, true));
	(void)run(s, (struct intent){ .op = INTENT_LEVEL, .level = { STORE_LEVEL_MESSAGE_BLOCKS } }, &a);
	before = dump(s);
	assert_false(store_wants_tidying(s, false));
	for (; store_wants_tidying(s, true); steps++) {
		assert_true(steps < 100);
		store_tidy_index(s, true);
		store_close(&s);
		s = must_open("old");
	}
	after = dump(s);
	assert_true(steps > 1 && plain_rows_of(s) == 0);
	assert_string_equal(before, after);
	some_life(s, 2);
	store_close(&s);
	assert_int_equal(verify("old"), 0);
	free(before);
	free(after);
	arena_fini(&a);
}

/* ---- deliveries ---- */

static struct bytes id_of_delivery(uint64_t number, uint8_t id[OP_ID_MAX])
{
	static const size_t sizes[] = { 16, 16, 16, 20, 21, 9 };

	for (size_t i = 0; i < OP_ID_MAX; i += 8)
		(void)key_u64(id + i, (number + i) * 0x9e3779b97f4a7c15u);
	return bytes_make(id, sizes[number % 6]);
}

/* A delivery every 100 LSNs and every 1,000 seconds, so the last 1,000 must be remembered. */
static void deliveries_are_remembered_and_expire(void **state)
{
	enum { COUNT = 6000, REMEMBERED = 1000 };
	struct store *s = must_open("deliveries");
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	struct delivery_scan scan;
	struct index_delivery d;
	uint8_t id[OP_ID_MAX];
	size_t found = 0, scanned = 0;
	uint32_t uid;

	for (uint32_t i = 1; i <= COUNT; i++) {
		d = (struct index_delivery){ id_of_delivery(i, id), i, (lsn_t)i * 100, (int64_t)i * 1000 };
		if (i == REMEMBERED)
			assert_int_equal(index_put_meta(t, "level", STORE_LEVEL_MESSAGE_BLOCKS), KV_OK);
		assert_int_equal(index_put_delivery(t, 1 + i / 10 % 7, &d), KV_OK);
		assert_int_equal(index_expire_deliveries(t, d.lsn, d.time, 4), KV_OK);
	}
	for (uint32_t i = 1; i <= COUNT; i++) {
		const enum kv_result r = index_delivered(t, 1 + i / 10 % 7, id_of_delivery(i, id), &uid);

		assert_true(r == KV_OK ? uid == i && i > COUNT - 2 * REMEMBERED : i < COUNT - REMEMBERED);
		assert_int_equal(index_delivered(t, 8, id_of_delivery(i, id), &uid), KV_NOT_FOUND);
		found += r == KV_OK;
	}
	for (mailbox_id_t mailbox = 1; mailbox <= 7; mailbox++) {
		index_scan_deliveries(t, mailbox, &scan);
		for (; index_next_delivery(&scan, 0, &d); scanned++)
			assert_true(bytes_equal(d.op_id, id_of_delivery(d.uid, id)) &&
			            d.time == (int64_t)d.uid * 1000 && mailbox == 1 + d.uid / 10 % 7);
		delivery_scan_close(&scan);
	}
	assert_int_equal(scanned, found);
	kv_end(&t);
	store_close(&s);
}

static void deliveries_are_remembered_for_15_minutes_however_many_entries_follow(void **state)
{
	enum { COUNT = 240 };
	struct store *s = must_open("burst");
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	uint8_t id[OP_ID_MAX];
	uint32_t uid;

	assert_int_equal(index_put_meta(t, "level", STORE_LEVEL_MESSAGE_BLOCKS), KV_OK);
	for (uint32_t i = 1; i <= COUNT; i++) {
		const struct index_delivery d = { id_of_delivery(i, id), i, (lsn_t)i * 100000, 1000 + i * 900 / COUNT };

		assert_int_equal(index_put_delivery(t, 1, &d), KV_OK);
		assert_int_equal(index_expire_deliveries(t, d.lsn, d.time, 4), KV_OK);
	}
	for (uint32_t i = 1; i <= COUNT; i++)
		assert_int_equal(index_delivered(t, 1, id_of_delivery(i, id), &uid), KV_OK);
	kv_end(&t);
	store_close(&s);
}

/* A delivery and an APPEND every hour, for 30 days. */
static void deliveries_are_remembered_for_longer_than_an_mta_repeats(void **state)
{
	enum { HOURS = 720, WEEK = 168 };
	struct store *s = must_open("week");
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	size_t appends = 0;
	uint8_t id[OP_ID_MAX];
	uint32_t uid;

	assert_int_equal(index_put_meta(t, "level", STORE_LEVEL_MESSAGE_BLOCKS), KV_OK);
	for (uint32_t i = 1; i <= HOURS; i++) {
		for (uint32_t kind = 2; kind <= 4; kind++) {
			const struct index_delivery d = { id_of_delivery(6 * i + kind, id), i, (lsn_t)i * 200000,
				                          (int64_t)i * 3600 };

			assert_int_equal(index_put_delivery(t, 1, &d), KV_OK);
			assert_int_equal(index_expire_deliveries(t, d.lsn, d.time, 4), KV_OK);
		}
	}
	for (uint32_t i = HOURS - WEEK; i <= HOURS; i++) {
		assert_int_equal(index_delivered(t, 1, id_of_delivery(6 * i + 2, id), &uid), KV_OK);
		assert_int_equal(index_delivered(t, 1, id_of_delivery(6 * i + 4, id), &uid), KV_OK);
		appends += index_delivered(t, 1, id_of_delivery(6 * i + 3, id), &uid) == KV_OK;
	}
	assert_in_range(appends, 1, WEEK / 2);
	kv_end(&t);
	store_close(&s);
}

/* ---- size and damage ---- */

/* As mail arrives: in turns, some minutes apart, and with many other entries in between. */
static void deliver_in_turns(struct kv_txn *t, uint32_t mailboxes, uint32_t each)
{
	assert_int_equal(index_put_meta(t, "level", STORE_LEVEL_MESSAGE_BLOCKS), KV_OK);
	for (uint32_t i = 0; i < mailboxes * each; i++) {
		const uint32_t uid = 1 + i / mailboxes;
		const int64_t time = 1800000000 + (int64_t)i * 60;
		const struct message m = { .uid = uid,
			                   .flags = below(2) * IMAP_FLAG_SEEN,
			                   .modseq = 2 * (modseq_t)uid,
			                   .internaldate = time,
			                   .savedate = time,
			                   .size = below(200000),
			                   .body = 1 + (lsn_t)i * 100 };

		assert_int_equal(index_put_message(t, 1 + i % mailboxes, &m), KV_OK);
	}
}

static void a_message_takes_few_bytes(void **state)
{
	struct store *s = must_open("size");
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	uint64_t before, after, room;

	kv_measure(s->kv, &before, &room);
	deliver_in_turns(t, 30, 1000);
	assert_true(kv_commit(&t, &why));
	kv_measure(s->kv, &after, &room);
	print_message("%.1f bytes of pages for a message and its modseq\n", (double)(after - before) / 30000);
	assert_in_range(after - before, 1, 30000 * 22);
	store_close(&s);
}

static bool count_message(void *arg, const struct message *m)
{
	++*(size_t *)arg;
	return true;
}

static void a_damaged_block_is_reported_and_not_rewritten(void **state)
{
	struct store *s = must_open("damage");
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);
	struct index_scan scan;
	struct modseq_walk w;
	struct message m = { .uid = 301 };
	uint8_t key[KEY_MAX];
	size_t count = 0;

	deliver_in_turns(t, 1, 300);
	assert_int_equal(kv_put(t, T_MESSAGE, row_key_of_last(&message_rows, 1, key), BYTES_LIT("\3\77")), KV_OK);
	assert_int_equal(index_put_message(t, 1, &m), KV_FAILED);
	assert_int_equal(index_del_message(t, 1, 300), KV_FAILED);
	assert_int_equal(index_message(t, 1, 300, &m), KV_FAILED);
	assert_int_equal(index_message(t, 1, 1, &m), KV_OK);
	index_scan_messages(t, 1, 1, &scan);
	while (index_next_message(&scan, &m))
		count++;
	assert_false(index_scan_end(&scan));
	assert_in_range(count, 1, 299);
	assert_false(index_each(t, 1, NULL, 0, true, count_message, &count));
	assert_true(index_each(t, 1, &(struct uid_range){ 1, 2 }, 1, false, count_message, &count));
	modseq_walk_begin(t, 1, 0, 0, &w);
	assert_true(w.scan.is_damaged);
	modseq_walk_end(&w);
	kv_end(&t);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rows_agree_with_a_model),
		cmocka_unit_test(an_old_store_converts_in_steps),
		cmocka_unit_test(deliveries_are_remembered_and_expire),
		cmocka_unit_test(deliveries_are_remembered_for_longer_than_an_mta_repeats),
		cmocka_unit_test(deliveries_are_remembered_for_15_minutes_however_many_entries_follow),
		cmocka_unit_test(a_message_takes_few_bytes),
		cmocka_unit_test(a_damaged_block_is_reported_and_not_rewritten),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
