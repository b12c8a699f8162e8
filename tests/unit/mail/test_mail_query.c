/* test_mail_query.c - searching, sorting and threading over several mailboxes, without a protocol or a socket. */
#include "mail_fixture.h"

#include "mail_messages.h"
#include "query.h"

#define INBOX "user.fred"
#define WORK "user.fred.Work"
#define MAILBOXES 3

/* In results, the message with UID 2 in the first of these is "a2". */
static const char *const names[MAILBOXES] = { INBOX, WORK, FIXTURE_FAR };
static struct query_mailbox mailboxes[MAILBOXES];
static unsigned waits, wakes;
/* See body_slow.c. */
static char slow_dir[] = "/tmp/roost-query-XXXXXX", delay_file[64], started_file[64];

static void add(const char *mailbox, const char *subject, int day, const char *fields, const char *text)
{
	struct arena a = { 0 };
	const char *message = arena_printf(&a, "Subject: %s\r\nDate: %d Feb 2020 10:00:00 +0000\r\n%s\r\n%s\r\n",
	                                   subject, day, fields, text);

	assert_int_equal(fixture_append(&fx.fred, mailbox, message, 0), MAIL_OK);
	arena_fini(&a);
}

static int setup_mailboxes(void **state)
{
	assert_int_equal(fixture_setup(state), 0);
	assert_int_equal(fixture_create(&fx.fred, WORK, PARTITION_NONE), MAIL_OK);
	for (size_t i = 0; i < MAILBOXES; i++)
		mailboxes[i] = (struct query_mailbox){ .id = fixture_open(&fx.fred, names[i]).id };
	add(INBOX, "pears", 3, "Message-ID: <1@x>\r\n", "an orchard");
	add(INBOX, "Re: apples", 6, "Message-ID: <2@x>\r\nReferences: <5@x> <3@x>\r\n", "a market");
	add(WORK, "Re: apples", 4, "Message-ID: <3@x>\r\nReferences: <5@x>\r\nX-Fruit: yes\r\n", "orchards");
	add(WORK, "Re: pears", 5, "Message-ID: <4@x>\r\n", "a basket");
	add(FIXTURE_FAR, "apples", 2, "Message-ID: <5@x>\r\n", "the orchard");
	add(FIXTURE_FAR, "cherries", 1, "Message-ID: <6@x>\r\nX-Fruit: yes\r\n", "a market");
	waits = wakes = 0;
	return 0;
}

static int teardown_mailboxes(void **state)
{
	(void)unlink(delay_file);
	(void)unlink(started_file);
	return fixture_teardown(state);
}

static void make_reads_slow(void)
{
	FILE *f = fopen(delay_file, "w");

	assert_non_null(f);
	assert_int_equal(fclose(f), 0);
}

static void count_wake(void *arg)
{
	(void)arg;
	wakes++;
}

static struct query *begin(struct mail_user *user, struct query_spec spec)
{
	struct fault why;
	struct query *q;

	spec.mailboxes = mailboxes;
	spec.mailbox_count = MAILBOXES;
	spec.filter.wake = count_wake;
	q = query_new(user, &spec, &why);
	assert_non_null(q);
	return q;
}

/* Step until the state is neither QUERY_AGAIN nor, if MAY_WAIT, QUERY_WAITS. */
static enum query_state advance(struct query *q, bool may_wait)
{
	for (;;) {
		struct fault why;
		const enum query_state state = query_step(q, &why);
		const struct query_progress progress = query_progress(q);

		assert_true(progress.done <= progress.total);
		if (state == QUERY_AGAIN)
			continue;
		if (state != QUERY_WAITS || !may_wait)
			return state;
		fixture_wait();
		assert_int_equal(wakes, ++waits);
	}
}

static unsigned index_of(struct query_hit hit)
{
	unsigned i = 0;

	while (i < MAILBOXES && mailboxes[i].id != hit.mailbox)
		i++;
	assert_true(i < MAILBOXES);
	return i;
}

static void write_hit(const struct query *q, size_t index, struct buffer *to)
{
	const struct query_hit hit = query_hit(q, index);

	buffer_addf(to, "%c%u", "abc"[index_of(hit)], hit.uid);
}

/* NODE and its siblings, each followed by its children in brackets. */
static void write_nodes(const struct query *q, uint32_t node, struct buffer *to)
{
	const struct thread_node *nodes = query_result(q)->threads->nodes;

	for (; node != 0; node = nodes[node].next) {
		if (nodes[node].message != 0)
			write_hit(q, nodes[node].message - 1, to);
		if (nodes[node].child != 0) {
			buffer_add_u8(to, '(');
			write_nodes(q, nodes[node].child, to);
			buffer_add_u8(to, ')');
		}
		buffer_add_str(to, nodes[node].next != 0 ? " " : "");
	}
}

static void assert_result(const struct query *q, const char *expected)
{
	const struct query_result *r = query_result(q);
	struct buffer text = { 0 };

	if (r->threads != NULL)
		write_nodes(q, threads_first(r->threads), &text);
	for (size_t i = 0; r->threads == NULL && i < r->count; i++) {
		buffer_add_str(&text, i > 0 ? " " : "");
		write_hit(q, i, &text);
	}
	buffer_add_u8(&text, '\0');
	assert_string_equal((const char *)text.p, expected);
	buffer_fini(&text);
}

static void assert_query(struct mail_user *user, struct query_spec spec, const char *expected)
{
	struct query *q = begin(user, spec);

	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_result(q, expected);
	query_free(&q);
}

static struct search_key body_with(const char *text)
{
	return (struct search_key){ .type = SEARCH_BODY, .string = bytes_of(text) };
}

static void a_search_covers_all_mailboxes(void **state)
{
	struct search_key orchard = body_with("ORCHARD"), basket = body_with("basket"), nothing = body_with("plums");
	struct search_key fruit = { .type = SEARCH_HEADER, .field = BYTES_LIT("X-Fruit"), .next = &basket };
	const struct search_key any = { .type = SEARCH_OR, .children = &nothing };
	const struct search_key none = { .type = SEARCH_NOT, .children = &orchard };

	(void)state;
	assert_query(&fx.fred, (struct query_spec){ 0 }, "a1 a2 b1 b2 c1 c2");
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &orchard }, "a1 b1 c1");
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &none }, "a2 b2 c2");
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &nothing }, "");
	nothing.next = &fruit;
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &any }, "b1 b2 c2");
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &any, .enough_hits = 1 }, "b1");
}

static void each_mailbox_can_have_its_own_result(void **state)
{
	static const char *const expected[MAILBOXES] = { "a2", "", "c2" };
	const struct search_key market = body_with("market");
	struct query *q = begin(&fx.fred, (struct query_spec){ .filter.keys = &market, .mode = QUERY_EACH });

	(void)state;
	for (size_t i = 0; i < MAILBOXES; i++) {
		assert_int_equal(advance(q, true), QUERY_MAILBOX_DONE);
		assert_result(q, expected[i]);
	}
	assert_int_equal(advance(q, true), QUERY_DONE);
	query_free(&q);
}

static void share(const char *mailbox, const char *identifier, acl_rights_t rights)
{
	mail_set_acl(&fx.fred, bytes_of(mailbox), bytes_of(identifier), ACL_CHANGE_REPLACE, rights, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
}

static void unreadable_and_missing_mailboxes_are_skipped(void **state)
{
	(void)state;
	assert_query(&fx.bob, (struct query_spec){ 0 }, "");
	assert_query(&fx.bob, (struct query_spec){ .mode = QUERY_THREADS }, "");
	share(WORK, "bob", ACL_LOOKUP);
	share(FIXTURE_FAR, "bob", ACL_READ);
	assert_query(&fx.bob, (struct query_spec){ 0 }, "c1 c2");
	mailboxes[0].id += 1000;
	assert_query(&fx.fred, (struct query_spec){ 0 }, "b1 b2 c1 c2");
}

static void hits_are_sorted_across_mailboxes(void **state)
{
	const struct sort_criterion by[] = { { .by = SORT_SUBJECT }, { .by = SORT_DATE, .is_reverse = true } };
	const struct search_key orchard = body_with("orchard");

	(void)state;
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &orchard, .criteria = &by[1], .criterion_count = 1 },
	             "b1 a1 c1");
	assert_query(&fx.fred, (struct query_spec){ .criteria = by, .criterion_count = 1 }, "a2 b1 c1 c2 a1 b2");
	assert_query(&fx.fred, (struct query_spec){ .criteria = by, .criterion_count = 2 }, "a2 b1 c1 c2 b2 a1");
	add(WORK, "bananas", 9, "", "the cached columns lack this message");
	assert_query(&fx.fred, (struct query_spec){ .criteria = by, .criterion_count = 2 }, "a2 b1 c1 b3 c2 b2 a1");
}

static void sorted_hits_can_be_copied(void **state)
{
	const struct sort_criterion by = { .by = SORT_DATE };
	const struct search_key orchard = body_with("orchard");
	const struct query_spec spec = { .filter.keys = &orchard, .criteria = &by, .criterion_count = 1 };
	struct query *q = begin(&fx.fred, spec);

	(void)state;
	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_result(q, "c1 a1 b1");
	for (size_t i = 0; i < query_result(q)->count; i++) {
		const struct query_hit hit = query_hit(q, i);
		const struct uid_range uids = { hit.uid, hit.uid };
		const struct mail_copy copy = {
			.source = { .mailbox = fixture_open(&fx.fred, names[index_of(hit)]),
			            .uids = &uids,
			            .uid_count = 1 },
			.target = BYTES_LIT(WORK),
		};

		mail_copy(&fx.fred, &copy, fixture_done);
		assert_int_equal(fixture_result(), MAIL_OK);
	}
	query_free(&q);
	assert_query(&fx.fred, spec, "b3 c1 a1 b4 b1 b5");
}

static void many_hits_are_merged_in_order(void **state)
{
	enum { BATCHES = 60, COPIES = 8 };
	const struct sort_criterion by = { .by = SORT_SUBJECT };
	const struct search_key filler = body_with("filler");
	unsigned value[MAILBOXES][3 + BATCHES * COPIES], seed = 1;
	uint64_t previous = 0;
	struct query *q;

	(void)state;
	for (size_t i = 0; i < BATCHES; i++) {
		const unsigned box = (unsigned)rand_r(&seed) % MAILBOXES, subject = (unsigned)rand_r(&seed) % 25;
		char text[64];

		(void)snprintf(text, sizeof(text), "Subject: a long prefix %02u\r\n\r\nfiller\r\n", subject);
		assert_int_equal(fixture_append_many(&fx.fred, names[box], text, 0, COPIES), MAIL_OK);
		for (size_t k = 0; k < COPIES; k++)
			value[box][fx.first_new_uid + k] = subject;
	}
	q = begin(&fx.fred, (struct query_spec){ .filter.keys = &filler, .criteria = &by, .criterion_count = 1 });
	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_int_equal(query_result(q)->count, BATCHES * COPIES);
	for (size_t i = 0; i < BATCHES * COPIES; i++) {
		const struct query_hit hit = query_hit(q, i);
		const unsigned box = index_of(hit);
		const uint64_t order = (uint64_t)(value[box][hit.uid] * MAILBOXES + box) << 32 | hit.uid;

		assert_true(order > previous);
		previous = order;
	}
	query_free(&q);
}

static void scores_follow_their_hits(void **state)
{
	const struct search_key orchard = { .type = SEARCH_BODY, .string = BYTES_LIT("orchard"), .is_fuzzy = true };
	const struct sort_criterion by = { .by = SORT_RELEVANCY };
	struct query *q = begin(&fx.fred,
	                        (struct query_spec){ .filter.keys = &orchard, .criteria = &by, .criterion_count = 1 });

	(void)state;
	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_result(q, "a1 c1 b1");
	assert_memory_equal(query_result(q)->scores, ((uint8_t[]){ 100, 100, 90 }), 3);
	query_free(&q);
}

static void threads_span_mailboxes(void **state)
{
	(void)state;
	assert_query(&fx.fred, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_REFERENCES },
	             "c2 c1(b1(a2)) a1(b2)");
	assert_query(&fx.fred, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_ORDEREDSUBJECT },
	             "c2 c1(b1 a2) a1(b2)");
	assert_query(&fx.fred, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_REFS },
	             "a1 b2 c1(b1(a2)) c2");
}

/* query_scope_fn: the second mailbox is skipped, and the others have a UID that does not exist. */
static enum store_result own_scope(void *arg, size_t index, struct store_view *v, const struct mailbox *m,
                                   struct query_scope *scope_r, struct fault *why)
{
	static const uint32_t uids[] = { 1, 2, 7 };

	(void)arg;
	(void)v;
	(void)why;
	assert_int_equal(m->id, mailboxes[index].id);
	*scope_r = (struct query_scope){ .uids = uids, .count = 3, .last_uid = 7, .from = index == 0, .to = 3 };
	return index == 1 ? STORE_NO_MAILBOX : STORE_OK;
}

static bool is_not_at(void *arg, const void *custom, const struct match_candidate *c)
{
	(void)arg;
	return c->mailbox->id != mailboxes[2].id || c->position != *(const size_t *)custom;
}

static void the_caller_can_supply_scopes_and_conditions(void **state)
{
	size_t position = 1;
	const struct search_key key = { .type = SEARCH_CUSTOM, .custom = &position };
	struct query *q = begin(&fx.fred, (struct query_spec){ .filter = { .keys = &key, .test_custom = is_not_at },
	                                                       .scope = own_scope });

	(void)state;
	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_result(q, "a2 c1");
	assert_int_equal(query_result(q)->expunged, 2);
	query_free(&q);
}

static void an_unknown_charset_is_refused(void **state)
{
	struct fault why;

	(void)state;
	assert_null(query_new(&fx.fred, &(struct query_spec){ .filter.charset = BYTES_LIT("no-such-charset") }, &why));
	assert_int_equal(why.kind, FAULT_CLIENT);
}

/* TEXT, repeated COUNT times. */
static char *repeated(struct arena *a, const char *text, size_t count)
{
	const size_t n = strlen(text);
	char *all = arena_zalloc(a, n * count + 1);

	for (size_t i = 0; i < count; i++)
		memcpy(all + i * n, text, n);
	return all;
}

/* The index does not keep header fields of this size, so the date and the references are read from the message. */
static void add_with_long_header(void)
{
	struct arena a = { 0 };

	add(WORK, "plums", 7, arena_printf(&a, "References:%s <6@x>\r\n", repeated(&a, " <0@x>\r\n", 3000)),
	    "an orchard");
	arena_fini(&a);
}

static void slow_reads_give_the_same_results(void **state)
{
	struct search_key orchard = body_with("orchard");
	struct search_key recent = { .type = SEARCH_SENTSINCE, .number = 18296 /* 4 Feb 2020 */, .next = &orchard };
	struct search_key fruit = { .type = SEARCH_HEADER, .field = BYTES_LIT("X-Fruit"), .next = &orchard };

	(void)state;
	add_with_long_header();
	make_reads_slow();
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &orchard }, "a1 b1 b3 c1");
	assert_int_equal(waits, 7);
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &fruit }, "b1");
	assert_int_equal(waits, 7 + 7 + 2);
	waits = wakes = 0;
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &recent }, "b1 b3");
	assert_int_equal(waits, 1 + 4);
	waits = wakes = 0;
	assert_query(&fx.fred, (struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_REFERENCES },
	             "c2(b3) c1(b1(a2)) a1(b2)");
	assert_int_equal(waits, 1);
}

static void assert_can_be_freed_while_waiting(struct query_spec spec)
{
	struct query *q = begin(&fx.fred, spec);

	wakes = 0;
	assert_int_equal(advance(q, false), QUERY_WAITS);
	assert_int_equal(advance(q, false), QUERY_WAITS);
	query_free(&q);
	fixture_wait();
	assert_int_equal(wakes, 0);
}

static void a_waiting_query_can_be_freed(void **state)
{
	struct search_key needle = body_with("needle");
	const struct search_key large = { .type = SEARCH_LARGER, .number = 100000, .next = &needle };
	struct arena a = { 0 };

	(void)state;
	add(WORK, "large", 8, "", arena_printf(&a, "%sneedle", repeated(&a, "hay and more hay\r\n", 16000)));
	arena_fini(&a);
	assert_query(&fx.fred, (struct query_spec){ .filter.keys = &large }, "b3");
	assert_int_equal(waits, 1); /* for the pool */
	assert_can_be_freed_while_waiting((struct query_spec){ .filter.keys = &large });
	add_with_long_header();
	make_reads_slow();
	assert_can_be_freed_while_waiting((struct query_spec){ .filter.keys = &needle });
	assert_can_be_freed_while_waiting((struct query_spec){ .mode = QUERY_THREADS, .algorithm = THREAD_REFS });
}

static void a_mailbox_can_be_deleted_during_its_search(void **state)
{
	const struct search_key fruit = { .type = SEARCH_HEADER, .field = BYTES_LIT("X-Fruit") };
	struct query *q = begin(&fx.fred, (struct query_spec){ .filter.keys = &fruit });

	(void)state;
	make_reads_slow();
	for (int i = 0; i < 3; i++) { /* the third read is that of b1 */
		assert_int_equal(advance(q, false), QUERY_WAITS);
		fixture_wait();
		waits++;
	}
	mail_delete(&fx.fred, BYTES_LIT(WORK), fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	assert_int_equal(advance(q, true), QUERY_DONE);
	assert_result(q, "c2");
	query_free(&q);
}

#define QUERY_TEST(fn) cmocka_unit_test_setup_teardown(fn, setup_mailboxes, teardown_mailboxes)

int main(void)
{
	const struct CMUnitTest tests[] = {
		QUERY_TEST(a_search_covers_all_mailboxes),
		QUERY_TEST(each_mailbox_can_have_its_own_result),
		QUERY_TEST(unreadable_and_missing_mailboxes_are_skipped),
		QUERY_TEST(hits_are_sorted_across_mailboxes),
		QUERY_TEST(sorted_hits_can_be_copied),
		QUERY_TEST(many_hits_are_merged_in_order),
		QUERY_TEST(scores_follow_their_hits),
		QUERY_TEST(threads_span_mailboxes),
		QUERY_TEST(the_caller_can_supply_scopes_and_conditions),
		QUERY_TEST(an_unknown_charset_is_refused),
		QUERY_TEST(slow_reads_give_the_same_results),
		QUERY_TEST(a_waiting_query_can_be_freed),
		QUERY_TEST(a_mailbox_can_be_deleted_during_its_search),
	};
	int failed;

	if (mkdtemp(slow_dir) == NULL || setenv("ROOST_SLOW_READS", slow_dir, 1) != 0)
		return 1;
	(void)snprintf(delay_file, sizeof(delay_file), "%s/delay", slow_dir);
	(void)snprintf(started_file, sizeof(started_file), "%s/started", slow_dir);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	return rmdir(slow_dir) != 0 || failed != 0;
}
