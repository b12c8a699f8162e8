/* A tree of mailboxes that moves from one store to another while it changes: what can be read of both is equal then,
 * whatever came twice, broke off or was opened again. */
#include "store_lib.h"

#include "account_records.h"
#include "alloc.h"
#include "clock.h"
#include "entry.h"
#include "index.h"
#include "index_delivery.h"
#include "index_modseq.h"
#include "index_operation.h"
#include "index_quota.h"
#include "index_tables.h"
#include "names.h"
#include "parcel.h"
#include "parcel_form.h"
#include "store_core.h"
#include "store_reader.h"
#include "store_transfer.h"

static const struct parcel_tree fred = { { (const uint8_t *)"user.fred", 9 },
	                                 { (const uint8_t *)"fred", 4 },
	                                 { (const uint8_t *)"old", 3 },
	                                 STORE_FORMAT_LEVEL,
	                                 0 };

static struct store *open_with_delay(const char *name, bool rebuilds)
{
	struct store_options o = options(name);
	struct fault why;
	struct store *s;

	o.expunge_delay = 3600;
	o.rebuilds = rebuilds;
	s = store_open(&o, &why);
	if (s == NULL)
		fail_msg("%s", why.what);
	return s;
}

static struct intent_answer do_one(struct store *s, struct intent in)
{
	struct arena a = { 0 };
	struct intent_answer out = run(s, in, &a);

	out.uids = out.new_uids = NULL;
	out.taken_by = BYTES_NONE;
	arena_fini(&a);
	return out;
}

static void raise_level(struct store *s, uint64_t level)
{
	assert_int_equal(do_one(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }).result, STORE_OK);
}

/* ---- all that can be read of a tree ---- */

static void describe_rows(struct kv_txn *t, size_t table, mailbox_id_t id, FILE *out)
{
	uint8_t start[8];
	struct bytes prefix = bytes_make(start, key_u64(start, id)), key, value;
	struct kv_cursor *c = kv_seek(t, table, prefix, &key, &value);

	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &value)) {
		(void)fprintf(out, " %s", store_tables[table]);
		for (size_t i = 8; i < key.n; i++)
			(void)fprintf(out, "%02x", key.p[i]);
		(void)fprintf(out, "=%016llx\n", (unsigned long long)entry_hash(value));
	}
	kv_cursor_end(&c);
}

static void describe_changes(struct kv_txn *t, mailbox_id_t id, FILE *out)
{
	struct modseq_walk w;
	struct view_change c;

	modseq_walk_begin(t, id, 0, 0, &w);
	while (modseq_walk_next(&w, &c))
		(void)fprintf(out, " change %llu uid=%u gone=%d\n", (unsigned long long)c.modseq, c.uid, c.is_gone);
	modseq_walk_end(&w);
}

/* A sum, because their order depends on the format level. Their LSNs are each server's own. */
static void describe_deliveries(struct kv_txn *t, mailbox_id_t id, FILE *out)
{
	struct delivery_scan scan;
	struct index_delivery d;
	uint64_t sum = 0;

	index_scan_deliveries(t, id, &scan);
	while (index_next_delivery(&scan, 0, &d))
		sum += entry_hash(d.op_id) * (2 * (uint64_t)d.uid + 1) + (uint64_t)d.time;
	delivery_scan_close(&scan);
	(void)fprintf(out, " deliveries %016llx\n", (unsigned long long)sum);
}

static void describe_messages(struct store_view *v, size_t table, mailbox_id_t id, FILE *out)
{
	struct kv_txn *t = store_view_txn(v);
	struct index_scan scan;
	struct message m;
	int64_t time = 0;

	(table == T_MESSAGE ? index_scan_messages : index_scan_kept)(t, id, 0, &scan);
	while (table == T_MESSAGE ? index_next_message(&scan, &m) : index_next_kept(&scan, &m, &time)) {
		struct index_body b;

		assert_int_equal(index_body(t, m.body, &b), KV_OK);
		assert_int_equal(store_view_structure(v, m.body, &b.structure, NULL), STORE_OK);
		(void)fprintf(out,
		              " %s %u modseq=%llu date=%lld saved=%lld size=%u flags=%u keywords=%llx time=%lld "
		              "hash=%016llx structure=%.*s\n",
		              store_tables[table], m.uid, (unsigned long long)m.modseq, (long long)m.internaldate,
		              (long long)m.savedate, m.size, m.flags, (unsigned long long)m.keywords, (long long)time,
		              (unsigned long long)b.hash, BYTES_FMT(b.structure));
	}
	assert_true(index_scan_end(&scan));
}

static void describe_mailbox(struct store_view *v, mailbox_id_t id, struct bytes server, FILE *out)
{
	struct kv_txn *t = store_view_txn(v);
	struct buffer object = { 0 };
	struct mailbox m;
	struct quota q = { .root = BYTES_NONE };

	assert_int_equal(index_mailbox(t, id, &m), KV_OK);
	mailbox_object_id(&m, server, &object);
	(void)index_quota_of(t, m.name, &q);
	(void)fprintf(out,
	              "%.*s validity=%u next=%u highest=%llu exists=%u unseen=%u deleted=%u bytes=%llu acl=%.*s "
	              "id=%.*s root=%.*s used=%llu of %llu\n",
	              BYTES_FMT(m.name), m.uidvalidity, m.uidnext, (unsigned long long)m.highestmodseq, m.exists,
	              m.unseen, m.deleted, (unsigned long long)m.bytes, BYTES_FMT(m.acl),
	              BYTES_FMT(buffer_bytes(&object)), BYTES_FMT(q.root), (unsigned long long)q.used[QUOTA_STORAGE],
	              (unsigned long long)q.limits.limit[QUOTA_STORAGE]);
	for (unsigned i = 0; i < m.keyword_count; i++)
		(void)fprintf(out, " keyword %.*s\n", BYTES_FMT(m.keywords[i]));
	buffer_fini(&object);
	describe_messages(v, T_MESSAGE, id, out);
	describe_messages(v, T_EXPUNGED, id, out);
	describe_changes(t, id, out);
	describe_rows(t, T_ATTRIBUTE, id, out);
	describe_rows(t, T_SEEN, id, out);
	describe_deliveries(t, id, out);
}

static char *describe(struct store *s, const char *server)
{
	char *text = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&text, &n);
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct view_names it;
	struct view_subscriptions subscribed;
	struct bytes name;
	mailbox_id_t id;

	store_view_names(v, fred.root, &it);
	while (view_names_next(&it, &name, &id))
		describe_mailbox(v, id, bytes_of(server), out);
	view_names_end(&it);
	store_view_subscriptions(v, fred.user, &subscribed);
	while (view_subscriptions_next(&subscribed, &name))
		(void)fprintf(out, "subscribed %.*s\n", BYTES_FMT(name));
	view_subscriptions_end(&subscribed);
	store_view_close(&v);
	(void)fclose(out);
	return text;
}

/* ---- carrying it ---- */

static struct intent arrive(enum arrive_how how, struct bytes parcel)
{
	return (struct intent){ .op = INTENT_ARRIVE,
		                .arrive = { how, fred.root, parcel, BYTES_LIT("default"), 50, 0 } };
}

static struct parcel_source *ask(struct store *to, bool is_frozen)
{
	struct buffer position = { 0 };
	struct fault why;
	struct store_view *v = store_view_open(to, &why);
	struct parcel_source *p;

	assert_int_equal(parcel_position(v, &fred, &position, &why), STORE_OK);
	store_view_close(&v);
	p = parcel_source_new(&fred, buffer_bytes(&position), is_frozen, &why);
	assert_non_null(p);
	buffer_fini(&position);
	return p;
}

static bool read_one(struct parcel_source *p, struct store *from, struct buffer *parcel)
{
	struct fault why;
	struct store_view *v = store_view_open(from, &why);
	enum parcel_next next;

	buffer_clear(parcel);
	next = parcel_source_next(p, v, parcel, &why);
	if (next == PARCEL_FAILED)
		fail_msg("%s", why.what);
	store_view_close(&v);
	return next == PARCEL_READ;
}

/* At most MOST parcels, each again now and then. Returns how many. */
static int carry(struct store *from, struct store *to, int most)
{
	struct parcel_source *p = ask(to, false);
	struct buffer parcel = { 0 };
	int count = 0;

	while (count < most && read_one(p, from, &parcel)) {
		assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result, STORE_OK);
		if (++count % 3 == 0) {
			const lsn_t last = store_last_lsn(to);

			assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result, STORE_OK);
			assert_int_equal(store_last_lsn(to), last);
		}
	}
	buffer_fini(&parcel);
	parcel_source_free(&p);
	return count;
}

static enum store_result check(struct store *s)
{
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	enum store_result result = parcel_check(v, fred.root, &why);

	store_view_close(&v);
	return result;
}

static void assert_same(struct store *from, struct store *to)
{
	char *a = describe(from, "old"), *b = describe(to, "new");
	size_t at = 0;

	while (a[at] != '\0' && a[at] == b[at])
		at++;
	while (at > 0 && a[at - 1] != '\n')
		at--;
	if (strcmp(a, b) != 0)
		fail_msg("here\n%.400s\nthere\n%.400s", a + at, b + at);
	free(a);
	free(b);
}

/* What some_life() does not do. */
static void more_life(struct store *s, unsigned *seed)
{
	const struct uid_range some = { 1 + (uint32_t)rand_r(seed) % 30, 40 };
	struct rename_pair pairs[3] = { { BYTES_LIT("user.fred.1"), BYTES_LIT("user.fred.x") },
		                        { BYTES_LIT("user.fred.2"), BYTES_LIT("user.fred.1") },
		                        { BYTES_LIT("user.fred.x"), BYTES_LIT("user.fred.2") } };
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	struct mailbox m = { 0 };

	(void)store_view_mailbox(v, BYTES_LIT("user.fred.0"), &m, &why);
	store_view_close(&v);
	(void)do_one(s, (struct intent){ .op = INTENT_STORE,
	                                 .store = { .mailbox = m.id,
	                                            .uids = &some,
	                                            .uid_count = 1,
	                                            .how = INTENT_FLAGS_ADD,
	                                            .flags = IMAP_FLAG_SEEN,
	                                            .reader = BYTES_LIT("bob") } });
	(void)append(s, "user.fred.0", "delivered", rand_r(seed) % 2 ? "once" : "twice", NULL);
	if (rand_r(seed) % 2)
		(void)do_one(s, (struct intent){ .op = INTENT_RENAME, .rename = { .pairs = pairs, .count = 3 } });
	if (rand_r(seed) % 2)
		(void)do_one(s, (struct intent){ .op = INTENT_UNDELETE,
		                                 .undelete = { .name = BYTES_LIT("user.fred.3") } });
	if (rand_r(seed) % 3 == 0)
		(void)do_one(s, (struct intent){ .op = INTENT_RECLAIM, .reclaim = { INT64_MAX, 3 } });
	if (rand_r(seed) % 2)
		(void)do_one(s, (struct intent){
					.op = INTENT_SET_QUOTA,
					.set_quota = {
						.name = BYTES_LIT("user.fred"),
						.limits = { { true }, { 1000000 + (uint64_t)rand_r(seed) % 9 } } } });
}

static struct store *again(struct store **s, const char *name, bool rebuilds)
{
	struct fault why;

	store_close(s);
	*s = open_with_delay(name, rebuilds);
	while (store_applied_lsn(*s) < store_last_lsn(*s))
		assert_int_equal(store_apply_committed(*s, store_last_lsn(*s), NULL, &why), STORE_OK);
	return *s;
}

static void one_move(unsigned seed)
{
	char old[32], new[32], behind[32];
	struct store *from, *to, *follower;
	unsigned r = seed;
	char *a, *b;

	(void)snprintf(old, sizeof(old), "old%u", seed);
	(void)snprintf(new, sizeof(new), "new%u", seed);
	(void)snprintf(behind, sizeof(behind), "behind%u", seed);
	from = open_with_delay(old, false);
	to = open_with_delay(new, false);
	follower = open_with_delay(behind, false);
	/* The two may store their messages differently, and an older source is good enough. */
	raise_level(from, seed % 3 == 0 ? STORE_LEVEL_MESSAGE_BLOCKS : 2);
	raise_level(to, seed % 2 == 0 ? STORE_LEVEL_MESSAGE_BLOCKS : 3);
	(void)do_one(to, create("user.bob"));
	(void)do_one(from, create("user.fred"));
	for (int round = 0; round < 4; round++) {
		some_life(from, seed + (unsigned)round);
		more_life(from, &r);
		(void)carry(from, to, round % 2 == 0 ? 1000 : 1 + (int)(rand_r(&r) % 5));
		if (rand_r(&r) % 2)
			to = again(&to, new, rand_r(&r) % 2);
	}
	(void)carry(from, to, 1000);
	assert_int_equal(carry(from, to, 1000), 0);
	assert_int_equal(check(to), STORE_OK);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	copy_entries(to, follower);
	a = dump(to);
	b = dump(follower);
	assert_string_equal(a, b);
	free(b);
	checkpoint(to);
	to = again(&to, new, true);
	b = dump(to);
	assert_string_equal(a, b);
	free(a);
	free(b);
	/* And it lives on. */
	some_life(to, seed);
	store_close(&from);
	store_close(&to);
	store_close(&follower);
	assert_int_equal(verify(new), 0);
}

static void moved_tree_is_the_same(void **state)
{
	const char *seed = getenv("SEED");

	(void)state;
	for (unsigned i = 1; i <= (seed != NULL ? 1 : 6); i++) {
		const unsigned n = seed != NULL ? (unsigned)strtoul(seed, NULL, 10) : i * 7919;

		print_message("SEED=%u\n", n);
		one_move(n);
	}
}

/* In memory, where there is such a file system: each intent is a sync. */
static int make_quick_base(void **state)
{
	(void)snprintf(base, sizeof(base), "/dev/shm/roost-test-store-XXXXXX");
	return mkdtemp(base) == NULL ? make_base(state) : 0;
}

static void fill(struct store *s)
{
	(void)do_one(s, create("user.fred"));
	(void)do_one(s, create("user.fred.Work"));
	for (int i = 0; i < 5; i++) {
		assert_int_equal(append(s, "user.fred", "one", "", NULL), STORE_OK);
		assert_int_equal(append(s, "user.fred.Work", "two", "", NULL), STORE_OK);
	}
}

static void make_both(const char *old, const char *new, struct store **from_r, struct store **to_r)
{
	*from_r = open_with_delay(old, false);
	*to_r = open_with_delay(new, false);
	raise_level(*from_r, 3);
	raise_level(*to_r, 3);
	fill(*from_r);
}

/* Between the parcels of one mailbox, mail comes, what has been sent is annotated, and what has not been sent yet is
 * flagged and expunged. */
static void large_mailbox_changes_while_it_is_carried(void **state)
{
	char *text = must_calloc(1, PARCEL_SIZE / 3);
	struct arena a = { 0 };
	struct store *from, *to;

	(void)state;
	memset(text, 'x', PARCEL_SIZE / 3 - 1);
	make_both("busy", "patient", &from, &to);
	for (int i = 0; i < 12; i++)
		assert_int_equal(append(from, "user.fred", text, "", NULL), STORE_OK);
	for (uint32_t uid = 17; uid > 14; uid--) {
		const struct uid_range one = { uid, uid };
		const struct intent flag = { .op = INTENT_STORE,
			                     .store = { .mailbox = 1,
			                                .uids = &one,
			                                .uid_count = 1,
			                                .how = INTENT_FLAGS_ADD,
			                                .flags = uid % 2 == 0 ? IMAP_FLAG_DELETED : IMAP_FLAG_SEEN } };

		assert_int_equal(carry(from, to, uid == 17 ? 2 : 1), uid == 17 ? 2 : 1);
		assert_int_equal(
			annotate(from, 1, (struct uid_range){ uid - 14, uid - 14 }, "", "/a", "x", &a).uid_count, 1);
		assert_int_equal(append(from, "user.fred", "meanwhile", "", NULL), STORE_OK);
		assert_int_equal(do_one(from, flag).result, STORE_OK);
		assert_int_equal(do_one(from, (struct intent){ .op = INTENT_EXPUNGE,
		                                               .expunge = { .mailbox = 1,
		                                                            .uids = &one,
		                                                            .uid_count = 1,
		                                                            .only_deleted = true } })
		                         .result,
		                 STORE_OK);
	}
	assert_true(carry(from, to, 1000) > 0);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	free(text);
	arena_fini(&a);
	store_close(&from);
	store_close(&to);
}

static void command_is_answered_as_it_was(void **state)
{
	const struct uid_range all = { 1, 3 };
	struct intent copy = { .op = INTENT_COPY,
		               .operation = { .session = "0123456789abcde", .number = 7, .command = 8 },
		               .copy = { .uids = &all, .uid_count = 1, .target = BYTES_LIT("user.fred.Work") } };
	struct store *from, *to;
	struct parcel_source *p;
	struct buffer parcel = { 0 };
	struct arena a = { 0 };
	struct intent_answer out;

	(void)state;
	make_both("said", "again", &from, &to);
	copy.copy.mailbox = 1;
	assert_int_equal(do_one(from, copy).result, STORE_OK);
	p = ask(to, true);
	while (read_one(p, from, &parcel))
		assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result, STORE_OK);
	parcel_source_free(&p);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	copy.only_repeats = true;
	out = run(to, copy, &a);
	assert_int_equal(out.result, STORE_OK);
	assert_int_equal(out.lsn, 0);
	assert_int_equal(out.new_uids[0].first, 6);
	assert_int_equal(out.new_uids[0].last, 8);
	assert_int_equal(out.mailbox, 2);
	arena_fini(&a);
	buffer_fini(&parcel);
	store_close(&from);
	store_close(&to);
}

/* The last pass, after which both stores must have the same tree. */
static void finish_move(struct store *from, struct store *to)
{
	struct parcel_source *p = ask(to, true);
	struct buffer parcel = { 0 };

	while (read_one(p, from, &parcel))
		assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result, STORE_OK);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	parcel_source_free(&p);
	buffer_fini(&parcel);
}

/* No second change causes the mailbox to be sent anyway. */
static void a_single_late_change_arrives(void **state)
{
	const struct bytes work = BYTES_LIT("user.fred.Work"), keyword = BYTES_LIT("late");
	const struct uid_range first = { 1, 1 }, last = { 5, 5 };
	const struct rename_pair renamed = { work, BYTES_LIT("user.fred.Play") };
	const struct attribute_change removal = { .name = BYTES_LIT("/a") };
	const struct append_decision discard = { .inbox = fred.root };
	struct append_target kept = { .mailbox = fred.root },
			     discarded = { .mailbox = fred.root, .decision = &discard };
	const struct intent changes[] = {
		create("user.fred.New"),
		{ .op = INTENT_DELETE, .delete.name = work },
		{ .op = INTENT_RENAME, .rename = { .pairs = &renamed, .count = 1 } },
		{ .op = INTENT_SET_ACL, .set_acl = { work, BYTES_LIT("fred\tlrs\t"), BYTES_LIT("fred\tlr\t") } },
		{ .op = INTENT_SET_QUOTA, .set_quota = { .name = work, .limits = { { true }, { 1000 } } } },
		{ .op = INTENT_SUBSCRIBE, .subscribe = { fred.user, fred.root } },
		{ .op = INTENT_UNSUBSCRIBE, .subscribe = { fred.user, work } },
		{ .op = INTENT_APPEND, .append = { &kept, 1, BYTES_LIT("id"), .body = BYTES_LIT("text") } },
		{ .op = INTENT_APPEND, .append = { &discarded, 1, BYTES_LIT("id"), .body = BYTES_LIT("text") } },
		{ .op = INTENT_STORE,
		  .store = { 1, &last, 1, INTENT_FLAGS_ADD, .keywords = &keyword, .keyword_count = 1 } },
		{ .op = INTENT_ATTRIBUTE, .attribute = { .mailbox = 1, &last, 1, .changes = { &removal, 1, 0 } } },
		{ .op = INTENT_EXPUNGE, .expunge = { 1, &last, .uid_count = 1 } },
		{ .op = INTENT_UNDELETE, .undelete.name = fred.root },
		{ .op = INTENT_RECLAIM, .reclaim = { INT64_MAX, 1 } },
	};
	struct arena a = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		struct store *from, *to;

		print_message("change %zu\n", i);
		make_both(arena_printf(&a, "early%zu", i), arena_printf(&a, "late%zu", i), &from, &to);
		raise_level(from, STORE_FORMAT_LEVEL);
		raise_level(to, STORE_FORMAT_LEVEL);
		(void)do_one(from, (struct intent){ .op = INTENT_SUBSCRIBE, .subscribe = { fred.user, work } });
		(void)do_one(from, (struct intent){ .op = INTENT_EXPUNGE, .expunge = { 1, &first, .uid_count = 1 } });
		(void)annotate(from, 1, last, "", "/a", "x", &a);
		(void)carry(from, to, 100);
		assert_int_not_equal(do_one(from, changes[i]).lsn, 0);
		finish_move(from, to);
		store_close(&from);
		store_close(&to);
	}
	arena_fini(&a);
}

/* The session's command NUMBER has changed mailbox 2 as long ago as a frontend may repeat it. */
static void put_answer(struct store *s, uint8_t session, uint32_t number)
{
	const struct entry_operation o = { { .session = { session }, .number = number },
		                           clock_wall_s() - 30,
		                           BYTES_LIT("\2") };
	struct fault why;
	struct kv_txn *t = kv_write(s->kv, &why);

	assert_int_equal(index_put_operation(t, &o), KV_OK);
	assert_true(kv_commit(&t, &why));
}

/* Sessions use both servers, which number their mailboxes differently. */
static void the_newest_answer_of_each_session_stays(void **state)
{
	struct store *from, *to;
	struct store_view *v;

	(void)state;
	make_both("asked", "answers", &from, &to);
	(void)do_one(to, create("user.bob"));
	for (uint8_t session = 0; session < 3; session++)
		put_answer(from, session, 7);
	put_answer(to, 1, 6);
	put_answer(to, 2, 8);
	finish_move(from, to);
	v = store_view_open(to, NULL);
	for (uint8_t session = 0; session < 3; session++) {
		const struct operation_id id = { .session = { session }, .number = session == 2 ? 8 : 7 };
		enum operation_state found;
		struct bytes answer;

		assert_int_equal(index_operation(store_view_txn(v), &id, &found, &answer), KV_OK);
		assert_int_equal(found, OPERATION_DONE);
		assert_int_equal(answer.p[0], session == 2 ? 2 : 3);
	}
	store_view_close(&v);
	store_close(&from);
	store_close(&to);
}

/* Both passes begin at the same position, so their parcels have the same serial numbers. */
static void parcels_of_an_abandoned_pass_are_refused(void **state)
{
	struct buffer parcel = { 0 };
	struct parcel_source *abandoned;
	struct store *from, *to;

	(void)state;
	make_both("twice", "once", &from, &to);
	abandoned = ask(to, false);
	assert_int_equal(carry(from, to, 1), 1);
	(void)do_one(from, create("user.fred.New"));
	while (read_one(abandoned, from, &parcel))
		assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result, STORE_CONFLICT);
	finish_move(from, to);
	parcel_source_free(&abandoned);
	buffer_fini(&parcel);
	store_close(&from);
	store_close(&to);
}

/* Nobody sees it, and nothing changes, until it is all there and nothing stands in its way. */
static void tree_settles_where_it_has_room(void **state)
{
	struct quota_limits one = { { false, false, true }, { 0, 0, 1 } };
	struct store *from, *to;
	struct fault why;
	struct store_view *v;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	struct parcel_arrived arrived;
	struct buffer root = { 0 };

	(void)state;
	make_both("room", "full", &from, &to);
	assert_int_equal(check(to), STORE_NO_MAILBOX);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_NO_MAILBOX);
	assert_true(carry(from, to, 100) > 0);
	v = store_view_open(to, &why);
	store_view_names(v, BYTES_NONE, &it);
	assert_false(view_names_next(&it, &name, &id));
	view_names_end(&it);
	assert_int_equal(parcel_arrived(v, fred.root, &arrived, &why), STORE_OK);
	assert_true(arrived.mailboxes == 2 && arrived.messages == 10 && arrived.bytes == 30);
	assert_true(parcel_next_root(v, BYTES_NONE, &root));
	assert_true(bytes_equal(buffer_bytes(&root), fred.root));
	assert_false(parcel_next_root(v, fred.root, &root));
	store_view_close(&v);
	assert_int_equal(do_one(to, create("user.fred.Work")).result, STORE_OK);
	assert_int_equal(check(to), STORE_EXISTS);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_EXISTS);
	assert_int_equal(
		do_one(to, (struct intent){ .op = INTENT_DELETE, .delete.name = BYTES_LIT("user.fred.Work") }).result,
		STORE_OK);
	(void)do_one(to, create("user"));
	(void)do_one(to, (struct intent){ .op = INTENT_SET_QUOTA,
	                                  .set_quota = { .name = BYTES_LIT("user"), .limits = one } });
	assert_int_equal(check(to), STORE_OVER_QUOTA);
	/* Its own limits count, if it has any. */
	(void)do_one(from,
	             (struct intent){ .op = INTENT_SET_QUOTA, .set_quota = { .name = fred.root, .limits = one } });
	assert_int_equal(carry(from, to, 100), 1);
	assert_int_equal(check(to), STORE_OK);
	buffer_fini(&root);
	store_close(&from);
	store_close(&to);
}

static void given_up_tree_goes(void **state)
{
	struct store *from, *to;
	char *before, *after;
	int rounds = 0;

	(void)state;
	make_both("stays", "goes", &from, &to);
	(void)do_one(to, create("user.bob"));
	before = dump(to);
	(void)carry(from, to, 2);
	while (true) {
		struct intent in = arrive(ARRIVE_DROP, BYTES_NONE);
		struct intent_answer out;

		in.arrive.most = 2;
		out = do_one(to, in);
		assert_int_equal(out.result, STORE_OK);
		if (!out.is_partial)
			break;
		assert_true(out.message_count <= 2 && ++rounds < 20);
	}
	after = dump(to);
	assert_string_equal(strstr(before, "\nmailbox"), strstr(after, "\nmailbox"));
	free(before);
	free(after);
	/* It may come again, from the beginning. */
	(void)carry(from, to, 100);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	store_close(&from);
	store_close(&to);
	assert_int_equal(verify("goes"), 0);
}

static void what_is_malformed_or_out_of_order_changes_nothing(void **state)
{
	struct store *from, *to;
	struct parcel_source *p;
	struct buffer first = { 0 }, second = { 0 }, bad = { 0 };
	lsn_t last;

	(void)state;
	make_both("good", "bad", &from, &to);
	p = ask(to, false);
	assert_true(read_one(p, from, &first) && read_one(p, from, &second));
	last = store_last_lsn(to);
	assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&second))).result, STORE_CONFLICT);
	assert_int_equal(store_last_lsn(to), last);
	assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&first))).result, STORE_OK);
	last = store_last_lsn(to);
	for (size_t i = 0; i < second.n; i++) {
		buffer_clear(&bad);
		buffer_add(&bad, buffer_bytes(&second));
		bad.p[i] ^= 1;
		/* A structure is as it is. */
		if (do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&bad))).result == STORE_OK)
			fail_msg("a parcel with another byte at %zu of %zu was taken", i, second.n);
		assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, bytes_sub(buffer_bytes(&second), 0, i))).result,
		                 STORE_BAD);
	}
	assert_int_equal(store_last_lsn(to), last);
	assert_int_equal(do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&second))).result, STORE_OK);
	parcel_source_free(&p);
	buffer_fini(&first);
	buffer_fini(&second);
	buffer_fini(&bad);
	store_close(&from);
	store_close(&to);
}

/* An asynchronous master of the source dies with what only it had, some of which the target has. */
static void what_a_lost_master_had_sent_goes(void **state)
{
	struct store *from, *to;
	struct parcel_source *p;
	struct buffer parcel = { 0 };
	struct fault why;
	enum store_result result = STORE_CONFLICT;
	struct arena a = { 0 };
	lsn_t last;

	(void)state;
	make_both("lost", "found", &from, &to);
	last = store_last_lsn(from);
	assert_int_equal(append(from, "user.fred", "lost", "", NULL), STORE_OK);
	(void)carry(from, to, 100);
	assert_int_equal(store_roll_back(from, last, &why), STORE_OK);
	assert_int_equal(store_truncate_after(from, last, &why), STORE_OK);
	(void)run_in(from, 2,
	             (struct intent){ .op = INTENT_EPOCH, .epoch = { 2, BYTES_LIT("m"), BYTES_LIT("m"), 1000 } }, &a);
	(void)run_in(from, 2,
	             (struct intent){ .op = INTENT_SUBSCRIBE, .subscribe = { fred.user, BYTES_LIT("user.fred") } }, &a);
	arena_fini(&a);
	for (int round = 0; result == STORE_CONFLICT; round++) {
		assert_true(round < 10);
		result = STORE_OK;
		p = ask(to, false);
		while (result == STORE_OK && read_one(p, from, &parcel))
			result = do_one(to, arrive(ARRIVE_PARCEL, buffer_bytes(&parcel))).result;
		parcel_source_free(&p);
	}
	assert_int_equal(result, STORE_OK);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	buffer_fini(&parcel);
	store_close(&from);
	store_close(&to);
	assert_int_equal(verify("found"), 0);
}

static void half_dropped_tree_comes_again_whole(void **state)
{
	struct intent in = arrive(ARRIVE_DROP, BYTES_NONE);
	struct store *from, *to;

	(void)state;
	make_both("whole", "half", &from, &to);
	(void)carry(from, to, 100);
	in.arrive.most = 2;
	/* do_one() is one turn: the member that goes on with it ends here. */
	assert_true(do_one(to, in).is_partial);
	(void)carry(from, to, 100);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	assert_same(from, to);
	store_close(&from);
	store_close(&to);
}

static void set_ledger_piece(struct store *s, const char *name, struct bytes value)
{
	const struct attribute_change piece = {
		.user = BYTES_LIT(LEDGER_USER), .name = bytes_of(name), .value = value, .is_set = true
	};
	const struct intent in = { .op = INTENT_ATTRIBUTE,
		                   .attribute = { .name = fred.root, .changes = { .at = &piece, .count = 1 } } };

	assert_int_equal(do_one(s, in).result, STORE_OK);
}

static void owners_ledger_moves_without_those_of_many_guests(void **state)
{
	struct store_options large = options("crowded");
	void *zeros = must_calloc(1, ATTRIBUTE_VALUE_MAX);
	struct store *from, *to = open_with_delay("roomy", false);
	struct view_attributes it;
	struct attribute of;
	struct store_view *v;
	struct mailbox m;
	struct fault why;

	(void)state;
	large.map_size = 256u << 20;
	from = store_open(&large, &why);
	raise_level(from, STORE_FORMAT_LEVEL);
	raise_level(to, STORE_FORMAT_LEVEL);
	(void)do_one(from, create("user.fred"));
	set_ledger_piece(from, LEDGER_OWNER "/head", BYTES_LIT("x"));
	for (int i = 0; i < 48; i++) {
		char name[32];

		(void)snprintf(name, sizeof(name), "guest%d/head", i);
		set_ledger_piece(from, name, bytes_make(zeros, ATTRIBUTE_VALUE_MAX));
	}
	(void)carry(from, to, 100);
	assert_int_equal(do_one(to, arrive(ARRIVE_SETTLE, BYTES_NONE)).result, STORE_OK);
	v = store_view_open(to, &why);
	assert_int_equal(store_view_mailbox(v, fred.root, &m, &why), STORE_OK);
	store_view_attributes(v, m.id, 0, BYTES_LIT(LEDGER_USER), &it);
	assert_true(view_attributes_next(&it, &of) && bytes_equal_str(of.name, LEDGER_OWNER "/head"));
	assert_false(view_attributes_next(&it, &of));
	view_attributes_end(&it);
	store_view_close(&v);
	store_close(&from);
	store_close(&to);
	free(zeros);
}

static void older_members_are_spared(void **state)
{
	struct store *s = open_with_delay("older", false);

	(void)state;
	raise_level(s, 2);
	assert_int_equal(do_one(s, arrive(ARRIVE_DROP, BYTES_NONE)).result, STORE_BAD);
	raise_level(s, 3);
	assert_int_equal(do_one(s, arrive(ARRIVE_DROP, BYTES_NONE)).result, STORE_OK);
	store_close(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(moved_tree_is_the_same),
		cmocka_unit_test(large_mailbox_changes_while_it_is_carried),
		cmocka_unit_test(command_is_answered_as_it_was),
		cmocka_unit_test(a_single_late_change_arrives),
		cmocka_unit_test(the_newest_answer_of_each_session_stays),
		cmocka_unit_test(parcels_of_an_abandoned_pass_are_refused),
		cmocka_unit_test(tree_settles_where_it_has_room),
		cmocka_unit_test(given_up_tree_goes),
		cmocka_unit_test(what_is_malformed_or_out_of_order_changes_nothing),
		cmocka_unit_test(what_a_lost_master_had_sent_goes),
		cmocka_unit_test(half_dropped_tree_comes_again_whole),
		cmocka_unit_test(owners_ledger_moves_without_those_of_many_guests),
		cmocka_unit_test(older_members_are_spared),
	};

	return cmocka_run_group_tests(tests, make_quick_base, drop_base);
}
