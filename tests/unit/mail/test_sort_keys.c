/* Sort keys: they give the same columns as the structures, and follow their messages through every change. */
#include "mail_fixture.h"

#include "../pack_lib.h"
#include "column_fill.h"
#include "mail_messages.h"
#include "pack_job.h"
#include "query.h"

#define INBOX "user.fred"
#define WORK "user.fred.Work"
#define MESSAGES 150 /* enough for a mailbox to get sort keys */
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

static const char *const subjects[] = {
	"",
	"Subject:\r\n",
	"Subject: Re: [list] apples (fwd)\r\n",
	"Subject: =?utf-8?q?=C3=84pfel?=\r\n",
	"Subject: \"quoted\\\"\r\n and folded\r\n",
	"Subject: \xf0\xd2\xc9\xd7\xc5\xd4\r\nContent-Type: text/plain; charset=koi8-r\r\n",
	"Subject: \xf0\xd2\xc9\xd7\xc5\xd4\r\n",
};
static const char *const addresses[] = {
	"",
	"bob@example.org",
	"bob@example.com",
	"Zoe <anna@example.org>, carl@example.org",
	"=?utf-8?q?_?= <dora@example.org>",
	"\" \" <emil@example.org>",
	"=?utf-8?b?w4RybmU=?= <fay@example.org>",
	"friends: gil@example.org;",
	"hal",
	"<>",
	"\xc4rne <ida@example.org>",
};
static const char *const dates[] = { "", "Date: never\r\n", "Date: 3 Feb 2020 10:00:00 +0100\r\n",
	                             "Date: 1 Jan 1960 00:00:00 +0000\r\n", "Date: 3 Feb 2020 10:00:00 -0500\r\n" };

static struct store *near(void)
{
	return fx.stores.stores[0];
}

/* Every ninth message has more header lines than a structure keeps. */
static void add_varied(const char *mailbox, unsigned count)
{
	for (unsigned n = 0; n < count; n++) {
		const size_t kinds = COUNT_OF(addresses);
		struct arena a = { 0 };
		const char *text = arena_printf(&a,
		                                "%s%sFrom: %s\r\nTo: %s\r\nCc: %s\r\nMessage-ID: <%u@x>\r\n"
		                                "References: <%u@x> <%0*u@x>\r\n\r\ntext\r\n",
		                                subjects[n % COUNT_OF(subjects)], dates[n % COUNT_OF(dates)],
		                                addresses[n % kinds], addresses[n / 2 % kinds],
		                                addresses[n / 3 % kinds], n, n / 4, n % 9 == 0 ? 9000 : 1, n / 2);

		assert_int_equal(fixture_append(&fx.fred, mailbox, text, 0), MAIL_OK);
		arena_fini(&a);
	}
}

static void summarize(struct store *s)
{
	static uint64_t now_ms;

	for (int i = 0; i < 2; i++)
		must_compact(s, (struct store_compact_options){ .level = 1, .now_ms = now_ms += 100000 });
}

static void erase(void)
{
	age_journal(near());
	must_compact(near(), (struct store_compact_options){ .level = 1, .erase_to = store_applied_lsn(near()) });
}

static mailbox_id_t id_of(const char *mailbox)
{
	return fixture_open(&fx.fred, mailbox).id;
}

static size_t count_keys(const char *mailbox)
{
	struct store_view *v = mail_view(&fx.fred, NULL);
	struct view_messages it;
	struct message m;
	struct bytes keys;
	size_t count = 0;

	store_view_messages(v, id_of(mailbox), 1, &it);
	while (view_messages_next(&it, &m))
		count += store_view_sort_keys(v, &m, &keys);
	view_messages_end(&it);
	store_view_close(&v);
	return count;
}

/* A message without a mailbox has no sort keys, so its structure is used. */
static void compare_columns(struct store_view *v, const struct message *m)
{
	struct message by_body = *m;

	by_body.mailbox = 0;
	for (enum column_kind kind = COLUMN_ARRIVAL; kind < COLUMN_IDS; kind++) {
		struct column *got = column_of_message(v, m, kind), *expected = column_of_message(v, &by_body, kind);

		assert_int_equal(column_compare(got, 0, expected, 0), 0);
		assert_true(!column_has_marks(kind) || got->marks[0] == expected->marks[0]);
		column_release(&got);
		column_release(&expected);
	}
}

static void must_have_keys(const char *mailbox, size_t count)
{
	struct store_view *v = mail_view(&fx.fred, NULL);
	struct view_messages it;
	struct message m;

	store_view_messages(v, id_of(mailbox), 1, &it);
	while (view_messages_next(&it, &m))
		compare_columns(v, &m);
	view_messages_end(&it);
	store_view_close(&v);
	assert_int_equal(count_keys(mailbox), count);
}

static void ignore_wake(void *arg)
{
	(void)arg;
}

static void add_threads(struct buffer *to, const struct thread_node *nodes, uint32_t node)
{
	for (; node != 0; node = nodes[node].next) {
		buffer_addf(to, "%u(", (unsigned)nodes[node].message);
		add_threads(to, nodes, nodes[node].child);
		buffer_add_u8(to, ')');
	}
}

static void add_result(struct buffer *to, struct query_spec spec)
{
	const struct query_mailbox mailbox = { .id = id_of(INBOX) };
	const struct query_result *r;
	enum query_state state;
	struct fault why;
	struct query *q;

	column_cache_clear(&fx.server.columns);
	spec.mailboxes = &mailbox;
	spec.mailbox_count = 1;
	spec.filter.wake = ignore_wake;
	q = query_new(&fx.fred, &spec, &why);
	while ((state = query_step(q, &why)) == QUERY_AGAIN || state == QUERY_WAITS)
		fixture_wait();
	assert_int_equal(state, QUERY_DONE);
	r = query_result(q);
	for (size_t i = 0; i < r->count; i++)
		buffer_add_u32le(to, query_hit(q, i).uid);
	if (r->threads != NULL)
		add_threads(to, r->threads->nodes, threads_first(r->threads));
	query_free(&q);
}

/* Of each kind of sorting and threading in the INBOX. */
static struct buffer all_results(void)
{
	struct buffer results = { 0 };

	for (enum sort_by by = SORT_ARRIVAL; by <= SORT_DISPLAYTO; by++)
		add_result(&results, (struct query_spec){ .criteria = &(struct sort_criterion){ .by = by },
		                                          .criterion_count = 1 });
	for (enum thread_algorithm a = THREAD_ORDEREDSUBJECT; a <= THREAD_REFS; a++)
		add_result(&results, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = a });
	return results;
}

static void must_have_results(const struct buffer *expected)
{
	struct buffer results = all_results();

	assert_true(bytes_equal(buffer_bytes(&results), buffer_bytes(expected)));
	buffer_fini(&results);
}

static void reopen_near(bool loses_catalog)
{
	store_close(&fx.stores.stores[0]);
	if (loses_catalog)
		remove_catalog("near");
	fx.stores.stores[0] = must_open("near");
}

/* The first extent with the sort keys of the INBOX. */
static struct extent keys_extent(struct kv_txn *t)
{
	struct extent e;

	assert_int_equal(catalog_extent(t, (struct pack_key){ PACK_SUMMARIES, id_of(INBOX) | SORT_KEYS_OWNER, 0 }, &e),
	                 KV_OK);
	return e;
}

static void damage_first_block(mailbox_id_t owner)
{
	struct kv_txn *t = kv_read(near()->packs->catalog, NULL);
	struct extent e;
	char *path;

	assert_int_equal(catalog_extent(t, (struct pack_key){ PACK_SUMMARIES, owner, 0 }, &e), KV_OK);
	path = pack_path(near()->packs->dir, e.pack);
	flip_bit(path, (off_t)e.offset + 20);
	free(path);
	extent_fini(&e);
	kv_end(&t);
}

static void results_are_the_same_with_and_without_keys(void **state)
{
	struct buffer expected;

	add_varied(INBOX, MESSAGES);
	assert_int_equal(count_keys(INBOX), 0);
	expected = all_results();
	summarize(near());
	must_have_keys(INBOX, MESSAGES);
	must_have_results(&expected);
	buffer_fini(&expected);

	add_varied(INBOX, 40);
	must_have_keys(INBOX, MESSAGES);
	expected = all_results();
	pack_everything(near());
	must_have_keys(INBOX, MESSAGES + 40);
	must_have_results(&expected);
	buffer_fini(&expected);
}

static void a_sort_reads_no_summaries(void **state)
{
	struct buffer results = { 0 };

	add_varied(INBOX, MESSAGES);
	summarize(near());
	damage_first_block(id_of(INBOX));
	reopen_near(false);
	for (enum sort_by by = SORT_ARRIVAL; by <= SORT_DISPLAYTO; by++)
		add_result(&results, (struct query_spec){ .criteria = &(struct sort_criterion){ .by = by },
		                                          .criterion_count = 1 });
	add_result(&results, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_ORDEREDSUBJECT });
	assert_false(packs_have_damaged_summary(near()->packs));
	add_result(&results, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_REFERENCES });
	assert_true(packs_have_damaged_summary(near()->packs));
	buffer_fini(&results);
}

static void a_mailbox_gets_keys_when_it_has_grown(void **state)
{
	add_varied(FIXTURE_FAR, 100);
	summarize(fx.stores.stores[1]);
	assert_int_equal(count_keys(FIXTURE_FAR), 0);
	add_varied(FIXTURE_FAR, 50);
	summarize(fx.stores.stores[1]);
	assert_int_equal(count_keys(FIXTURE_FAR), 150);
}

static void summaries_of_an_earlier_release_get_keys(void **state)
{
	struct pack_job j;
	struct fault why;
	struct extent e;

	add_varied(INBOX, MESSAGES);
	pack_everything(near());
	assert_true(pack_job_begin(&j, near()->packs, &(struct pack_job_options){ .is_summary = true }, &why));
	e = keys_extent(j.t);
	catalog_remove_extent(j.t, &e);
	extent_fini(&e);
	assert_true(pack_job_commit(&j, &why));
	reopen_near(false);
	must_have_keys(INBOX, 0);
	summarize(near());
	must_have_keys(INBOX, MESSAGES);
}

static void copy_to_work(uint32_t first, uint32_t last, bool is_move)
{
	const struct uid_range uids = { first, last };
	const struct mail_copy copy = {
		.source = { .mailbox = fixture_open(&fx.fred, INBOX), .uids = &uids, .uid_count = 1 },
		.target = BYTES_LIT(WORK),
		.is_move = is_move,
	};

	mail_copy(&fx.fred, &copy, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
}

static void keys_follow_copies_and_moves(void **state)
{
	assert_int_equal(fixture_create(&fx.fred, WORK, 0), MAIL_OK);
	add_varied(INBOX, MESSAGES);
	pack_everything(near());
	copy_to_work(3, MESSAGES, false);
	copy_to_work(20, 49, true);
	summarize(near());
	must_have_keys(WORK, MESSAGES - 2 + 30);
	pack_everything(near());
	must_have_keys(WORK, MESSAGES - 2 + 30);
	must_have_keys(INBOX, MESSAGES - 30);
}

static void keys_are_erased_with_their_messages_and_mailboxes(void **state)
{
	const struct uid_range secret = { MESSAGES + 1, MESSAGES + 1 };
	struct arena a = { 0 };

	assert_int_equal(fixture_create(&fx.fred, WORK, 0), MAIL_OK);
	add_varied(INBOX, MESSAGES);
	add_varied(WORK, MESSAGES);
	assert_int_equal(fixture_append(&fx.fred, INBOX, "Subject: first secret\r\n\r\n", 0), MAIL_OK);
	assert_int_equal(fixture_append(&fx.fred, WORK, "Subject: second secret\r\n\r\n", 0), MAIL_OK);
	add_varied(INBOX, 10);
	summarize(near());
	must_have_keys(INBOX, MESSAGES + 11);
	must_have_keys(WORK, MESSAGES + 1);
	(void)run(near(),
	          (struct intent){ .op = INTENT_EXPUNGE,
	                           .expunge = { .mailbox = id_of(INBOX), .uids = &secret, .uid_count = 1 } },
	          &a);
	erase();
	assert_false(packs_contain("near", BYTES_LIT("first secret")));
	assert_true(packs_contain("near", BYTES_LIT("second secret")));
	(void)run(near(), (struct intent){ .op = INTENT_DELETE, .delete.name = BYTES_LIT(WORK) }, &a);
	erase();
	assert_false(packs_contain("near", BYTES_LIT("second secret")));
	must_have_keys(INBOX, MESSAGES + 10);
	arena_fini(&a);
}

static void damaged_and_lost_keys_are_made_again(void **state)
{
	struct buffer expected;

	add_varied(INBOX, MESSAGES);
	expected = all_results();
	pack_everything(near());
	damage_first_block(id_of(INBOX) | SORT_KEYS_OWNER);
	store_close(&fx.stores.stores[0]); /* LMDB does not allow a process to open a file twice */
	assert_int_not_equal(verify("near"), 0);
	fx.stores.stores[0] = must_open("near");
	must_have_results(&expected);
	assert_int_equal(count_keys(INBOX), 0);
	summarize(near());
	must_have_keys(INBOX, MESSAGES);

	reopen_near(true);
	must_have_results(&expected);
	summarize(near());
	must_have_keys(INBOX, MESSAGES);
	must_have_results(&expected);
	assert_int_equal(verify("near"), 0);
	buffer_fini(&expected);
}

static void a_renewed_structure_replaces_its_keys(void **state)
{
	const struct mime_limits limits = { .depth = 10, .parts = 10, .header = 1000 };
	struct buffer structure = { 0 };
	struct arena a = { 0 };
	struct store_view *v;
	struct body_handle h;
	struct renewed row;
	struct message m;

	add_varied(INBOX, MESSAGES);
	pack_everything(near());
	v = store_view_open(near(), NULL);
	assert_int_equal(store_view_message(v, id_of(INBOX), 7, &m, NULL), STORE_OK);
	assert_int_equal(body_of(v, &m, &h, NULL), BODY_OK);
	store_view_close(&v);
	mime_blob_write(&structure, BYTES_LIT("Subject: renewed\r\n\r\n"), &limits);
	row = (struct renewed){ m.body, h.hash, buffer_bytes(&structure) };
	(void)run(near(), (struct intent){ .op = INTENT_RENEW, .renew = { .progress = 1, .at = &row, .count = 1 } },
	          &a);
	must_have_keys(INBOX, 0);
	summarize(near());
	must_have_keys(INBOX, MESSAGES);
	buffer_fini(&structure);
	arena_fini(&a);
}

#define KEYS_TEST(fn) cmocka_unit_test_setup_teardown(fn, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		KEYS_TEST(results_are_the_same_with_and_without_keys),
		KEYS_TEST(a_sort_reads_no_summaries),
		KEYS_TEST(a_mailbox_gets_keys_when_it_has_grown),
		KEYS_TEST(summaries_of_an_earlier_release_get_keys),
		KEYS_TEST(keys_follow_copies_and_moves),
		KEYS_TEST(keys_are_erased_with_their_messages_and_mailboxes),
		KEYS_TEST(damaged_and_lost_keys_are_made_again),
		KEYS_TEST(a_renewed_structure_replaces_its_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
