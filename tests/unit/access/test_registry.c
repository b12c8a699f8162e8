/* test_registry.c - batches, transactions and accounts, on a copy that commits its own updates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "account.h"
#include "alloc.h"
#include "change.h"
#include "domain.h"
#include "registry_link.h"
#include "registry_source.h"
#include "registry_store.h"

static struct kv *copy;

static int open_copy(void **state)
{
	struct fault why;

	copy = registry_store_open_temporary(1u << 20, &why);
	return copy == NULL;
}

static int close_copy(void **state)
{
	kv_close(&copy);
	return 0;
}

/* Decide an update on the copy as it is now. */
static bool decide(registry_update_fn *fn, void *arg, struct buffer *request, struct fault *why)
{
	struct registry_view view = { .kv = copy };
	struct registry_txn *t = registry_txn_new(&registry_store_source, &view);
	const bool ok = registry_txn_decide(t, fn, arg, request, why);

	registry_end(&t);
	kv_end(&view.txn);
	return ok;
}

/* Returns the number of bytes that were new. */
static size_t merge(struct bytes batch)
{
	struct buffer changed = { 0 };
	struct fault why;
	struct kv_txn *t = kv_write(copy, &why);
	size_t size;

	registry_store_merge(t, batch, true, &changed);
	assert_true(kv_commit(&t, &why));
	size = changed.n;
	buffer_fini(&changed);
	return size;
}

/* Frees REQUEST. False: a record has changed since it was decided. */
static bool commit(struct buffer *request)
{
	struct buffer batch = { 0 };
	struct kv_txn *t = kv_read(copy, NULL);
	const bool ok = registry_store_stamp(t, buffer_bytes(request), &batch);

	kv_end(&t);
	(void)merge(buffer_bytes(&batch));
	buffer_fini(&batch);
	buffer_fini(request);
	return ok;
}

static void update(registry_update_fn *fn, void *arg)
{
	struct buffer request = { 0 };
	struct fault why;

	assert_true(decide(fn, arg, &request, &why));
	assert_true(commit(&request));
}

static void malformed_batches_are_refused(void **state)
{
	static const char *const bad[] = { "k\t1\t{}",
		                           "k\t1\n",
		                           "k\n",
		                           "\t1\t{}\n",
		                           "k\t-1\t{}\n",
		                           "k\t0\t{}\n",
		                           "k\t1\t[1]\n",
		                           "k\t1\t=\n",
		                           "k\r\t1\t\n",
		                           "k\t1\t{\"a\":\"\xff\"}\n",
		                           "k\t9223372036854775808\t{}\n" };
	struct fault why;

	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		if (registry_batch_check(bytes_of(bad[i]), false, &why))
			fail_msg("%s", bad[i]);
	}
	assert_true(registry_batch_check(BYTES_LIT("a\t1\t{}\nb\t2\t\n"), false, &why));
	assert_true(registry_batch_check(BYTES_LIT("a\t0\t{}\nb\t0\t=\n"), true, &why));
}

static void a_missing_result_is_a_failure(void **state)
{
	struct bytes results = BYTES_LIT("OK\nCHANGED text\n");
	struct fault why;

	assert_true(registry_result_next(&results, &why));
	assert_false(registry_result_next(&results, &why));
	assert_int_equal(why.kind, FAULT_TAKEN);
	assert_false(registry_result_next(&results, &why));
	assert_int_equal(why.kind, FAULT_TRANSIENT);
}

static void an_older_record_does_not_undo_a_removal(void **state)
{
	assert_true(merge(BYTES_LIT("mx/a\t5\t\n")) > 0);
	assert_int_equal(merge(BYTES_LIT("mx/a\t4\t{}\nmx/a\t5\t{}\n")), 0);
	assert_true(merge(BYTES_LIT("mx/a\t6\t{}\n")) > 0);
}

static bool add_up(void *arg, struct registry_txn *t, struct fault *why)
{
	const uint64_t sum = json_get_number(registry_get(t, "mx/", BYTES_LIT("read")), "n") +
	                     json_get_number(registry_peek(t, "mx/", BYTES_LIT("peeked")), "n");

	registry_set_number(registry_edit(t, "mx/", BYTES_LIT("sum")), "n", sum);
	return true;
}

static void an_update_depends_on_what_it_gets(void **state)
{
	struct buffer request = { 0 };
	struct fault why;

	assert_true(decide(add_up, NULL, &request, &why));
	(void)merge(BYTES_LIT("mx/read\t1\t{\"n\":1}\n"));
	assert_false(commit(&request));
	assert_true(decide(add_up, NULL, &request, &why));
	(void)merge(BYTES_LIT("mx/peeked\t1\t{\"n\":2}\n"));
	assert_true(commit(&request));

	/* Nothing is written once the sum is right. */
	update(add_up, NULL);
	assert_true(decide(add_up, NULL, &request, &why));
	assert_int_equal(request.n, 0);
}

static void a_damaged_record_fails_the_update(void **state)
{
	struct buffer request = { 0 };
	struct fault why;

	(void)merge(BYTES_LIT("mx/read\t1\t{\n"));
	assert_false(decide(add_up, NULL, &request, &why));
	assert_non_null(strstr(why.what, "mx/read is damaged"));
}

static bool write_text(void *arg, struct registry_txn *t, struct fault *why)
{
	const char *const *name_and_text = arg;

	registry_set_text(registry_edit(t, "mx/", bytes_of(name_and_text[0])), "text", bytes_of(name_and_text[1]));
	return true;
}

static void text_cannot_add_a_line(void **state)
{
	const char *in_name[] = { "a\t0\t{}\nmx/b", "x" }, *in_text[] = { "a", "x\nmx/b\t0\t{}" },
		   *broken[] = { "a", "\xff" };
	struct buffer request = { 0 };
	struct fault why;

	assert_false(decide(write_text, in_name, &request, &why));
	assert_false(decide(write_text, broken, &request, &why));
	assert_true(decide(write_text, in_text, &request, &why));
	assert_int_equal(bytes_find(buffer_bytes(&request), '\n'), request.n - 1);
	buffer_fini(&request);
}

static const char *owner_of(struct registry_txn *t, const char *name)
{
	return json_get_text(registry_get(t, NAME_RECORDS, bytes_of(name)), "account");
}

static bool create_fred(void *id_r, struct registry_txn *t, struct fault *why)
{
	struct account a;

	assert_string_equal(owner_of(t, "fred"), "");
	account_create(t, BYTES_LIT("fred"), &a);
	memcpy(id_r, a.id, ACCOUNT_ID_LENGTH + 1);
	return true;
}

static void only_one_creation_gets_a_name(void **state)
{
	struct buffer first = { 0 }, second = { 0 };
	char id[ACCOUNT_ID_LENGTH + 1];
	struct fault why;

	assert_true(decide(create_fred, id, &first, &why) && decide(create_fred, id, &second, &why));
	assert_true(commit(&first));
	assert_false(commit(&second));
}

static bool live_and_die(void *id, struct registry_txn *t, struct fault *why)
{
	struct account a, heir;

	assert_true(account_by_id(t, bytes_of(id), &a));
	account_set_home(t, &a, BYTES_LIT("BackendA"), BYTES_NONE);
	account_set_home(t, &a, BYTES_LIT("backenda"), BYTES_LIT("ssd"));
	assert_int_equal(a.generation, 1);
	account_set_home(t, &a, BYTES_LIT("backendb"), BYTES_LIT("ssd"));
	assert_int_equal(a.generation, 2);

	account_set_name(t, &a, BYTES_LIT("frederick"));
	assert_string_equal(owner_of(t, "fred"), "");
	assert_string_equal(owner_of(t, "frederick"), id);
	account_set_state(t, &a, ACCOUNT_DELETED);
	assert_string_equal(owner_of(t, "frederick"), "");

	/* A repeated deletion leaves the name to its next owner. */
	account_create(t, BYTES_LIT("frederick"), &heir);
	account_set_state(t, &a, ACCOUNT_DELETED);
	assert_string_equal(owner_of(t, "frederick"), heir.id);
	return true;
}

static void a_name_follows_its_account(void **state)
{
	char id[ACCOUNT_ID_LENGTH + 1];

	update(create_fred, id);
	update(live_and_die, id);
}

static bool add_change(void *change, struct registry_txn *t, struct fault *why)
{
	change_add(t, change);
	return true;
}

static bool follow_changes(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct change *added = arg;
	struct change c = { 0 };

	for (size_t i = 0; i < 2; i++) {
		assert_true(change_after(t, c.number, &c));
		assert_int_equal(c.number, added[i].number);
		assert_string_equal(c.mailbox, added[i].mailbox);
	}
	assert_false(change_after(t, c.number, &c));
	return true;
}

static void changes_stay_in_order_when_the_clock_goes_back(void **state)
{
	struct change added[] = { { .kind = CHANGE_DELETE, .mailbox = "user.b" },
		                  { .kind = CHANGE_MOVE, .mailbox = "user.a" } };

	(void)merge(BYTES_LIT("site/changes\t9000000000000000\t{\"last\":9000000000000000}\n"
	                      "change/00009000000000000000\t1\t{\"kind\":\"unknown\"}\n"));
	update(add_change, &added[0]);
	update(add_change, &added[1]);
	assert_int_equal(added[1].number, 9000000000000002);
	update(follow_changes, added);
}

/* A stand-in with the records of a batch. It has not fetched the key "k/z", nor anything after it. */
static bool get_from_batch(void *batch, struct bytes key, struct buffer *line_r)
{
	struct registry_line line;

	for (struct bytes rest = bytes_of(batch); registry_batch_next(&rest, &line);) {
		if (bytes_equal(line.key, key))
			registry_batch_add(line_r, &line);
	}
	return bytes_compare(key, BYTES_LIT("k/z")) < 0;
}

static bool scan_batch(void *batch, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg)
{
	struct registry_line line;

	for (struct bytes rest = bytes_of(batch); registry_batch_next(&rest, &line);) {
		if (bytes_equal_str(line.key, "k/z"))
			return false;
		if (bytes_compare(line.key, after) > 0 && !fn(fn_arg, &line))
			break;
	}
	return true;
}

static struct registry_txn *read_view(struct registry_view view)
{
	struct registry_view *v = must_alloc(sizeof(*v));

	*v = view;
	v->kv = copy;
	return registry_txn_new(&registry_snapshot_source, v);
}

static void each_use_needs_its_own_age(void **state)
{
	static const struct registry_stand_in stand_in = { .get = get_from_batch, .arg = "" };
	static const struct {
		struct registry_view view;
		const char *name;
		bool is_certain[4]; /* to read, admit, refuse and destroy */
	} rows[] = {
		{ { .is_complete = true, .is_current = true }, "a", { true, true, true, true } },
		{ { .is_complete = true }, "a", { true, true, true, false } },
		{ { .is_complete = false }, "a", { false, true, false, false } },
		{ { .is_complete = true, .is_current = true, .is_behind = true }, "a", { true, false, false, false } },
		{ { .is_complete = true, .is_behind = true, .stand_in = &stand_in }, "a", { true, true, true, true } },
		{ { .is_complete = true, .is_behind = true, .stand_in = &stand_in },
		  "z",
		  { true, false, false, false } },
		{ { .is_behind = true, .stand_in = &stand_in }, "a", { true, true, true, true } },
		{ { .is_behind = true, .stand_in = &stand_in }, "z", { false, false, false, false } },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct registry_txn *t = read_view(rows[i].view);

		assert_null(registry_get(t, "k/", bytes_of(rows[i].name)));
		for (enum registry_use use = REGISTRY_TO_READ; use <= REGISTRY_TO_DESTROY; use++) {
			assert_int_equal(registry_certainty(t, use, false),
			                 rows[i].is_certain[use] ? CERTAIN_NO : NOT_KNOWN_YET);
			assert_int_equal(registry_certainty(t, use, true),
			                 rows[i].is_certain[use] ? CERTAIN_YES : NOT_KNOWN_YET);
		}
		registry_end(&t);
	}
}

struct listing {
	struct buffer text;
	size_t left;
};

static bool add_to_listing(void *arg, struct bytes name, const json_t *record)
{
	struct listing *l = arg;

	buffer_addf(&l->text, "%.*s%u", BYTES_FMT(name), (unsigned)json_get_number(record, "n"));
	return --l->left > 0;
}

static void a_list_of_an_old_copy_has_the_highest_versions(void **state)
{
	static const char fetched[] = "k/a\t2\t{\"n\":2}\nk/c\t2\t{\"n\":2}\nk/d\t2\t{\"n\":2}\nk/e\t2\t\n";
	static const struct {
		const char *fetched, *after;
		size_t max;
		const char *want;
		bool is_certain;
	} rows[] = {
		{ fetched, "", 9, "a2b1c2d3f1", true },
		{ fetched, "b", 9, "c2d3f1", true },
		{ fetched, "", 2, "a2b1", true },
		{ fetched, "", 4, "a2b1c2d3", true },
		{ "k/c\t2\t{\"n\":2}\nk/z\t2\t{}\n", "", 9, "b1c2d3e1f1", false },
	};

	(void)merge(BYTES_LIT(
		"k/b\t1\t{\"n\":1}\nk/c\t1\t{\"n\":1}\nk/d\t3\t{\"n\":3}\nk/e\t1\t{\"n\":1}\nk/f\t1\t{\"n\":1}\n"));
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct registry_stand_in stand_in = { .scan = scan_batch, .arg = (void *)rows[i].fetched };
		struct registry_txn *t = read_view(
			(struct registry_view){ .is_complete = true, .is_behind = true, .stand_in = &stand_in });
		struct listing l = { .left = rows[i].max };

		registry_list(t, "k/", BYTES_NONE, bytes_of(rows[i].after), add_to_listing, &l);
		assert_string_equal(registry_copy(t, buffer_bytes(&l.text)), rows[i].want);
		assert_int_equal(registry_is_certain(t, REGISTRY_TO_REFUSE), rows[i].is_certain);
		buffer_fini(&l.text);
		registry_end(&t);
	}
}

static void a_trial_write_needs_room_for_real_ones(void **state)
{
	struct buffer batch = { 0 };

	assert_true(registry_store_try_write(copy));
	for (unsigned i = 0; i < 6; i++)
		buffer_addf(&batch, "k/%u\t1\t{\"text\":\"%0100000u\"}\n", i, i);
	assert_int_equal(merge(buffer_bytes(&batch)), batch.n);
	assert_false(registry_store_try_write(copy));
	buffer_fini(&batch);
}

#define WITH_COPY(test) cmocka_unit_test_setup_teardown(test, open_copy, close_copy)

static void a_prefix_is_no_part_of_a_mailboxs_domain(void **state)
{
	const struct bytes moving = BYTES_LIT("moving.x.org");

	assert_true(domain_has_mailbox(moving, BYTES_LIT("moving.x.org!user.ann")));
	assert_false(domain_has_mailbox(moving, BYTES_LIT("MOVING.x.org!user.ann.000000000000002A")));
	assert_false(domain_has_mailbox(BYTES_LIT("deleted.x.org"), BYTES_LIT("DELETED.x.org!user.ann.67A1B2C3")));
}

static bool forget_deletions(void *arg, struct registry_txn *t, struct fault *why)
{
	char inbox[32];

	for (unsigned i = 1; i <= 50; i++) {
		(void)snprintf(inbox, sizeof(inbox), "user.U%u", i);
		change_forget(t, &(struct change){ .kind = CHANGE_DELETE, .number = i, .mailbox = inbox });
	}
	return true;
}

static bool check_released_names(void *arg, struct registry_txn *t, struct fault *why)
{
	char inbox[32];

	for (unsigned i = 1; i <= 2000; i++) {
		(void)snprintf(inbox, sizeof(inbox), "user.u%u", i);
		assert_int_equal(change_last_forgotten_of(t, bytes_of(inbox)), i <= 50 ? i : 0);
	}
	return true;
}

static void a_forgotten_name_puts_no_other_in_doubt(void **state)
{
	update(forget_deletions, NULL);
	update(check_released_names, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_prefix_is_no_part_of_a_mailboxs_domain),
		cmocka_unit_test(malformed_batches_are_refused),
		cmocka_unit_test(a_missing_result_is_a_failure),
		WITH_COPY(an_older_record_does_not_undo_a_removal),
		WITH_COPY(an_update_depends_on_what_it_gets),
		WITH_COPY(a_damaged_record_fails_the_update),
		WITH_COPY(text_cannot_add_a_line),
		WITH_COPY(a_trial_write_needs_room_for_real_ones),
		WITH_COPY(each_use_needs_its_own_age),
		WITH_COPY(a_list_of_an_old_copy_has_the_highest_versions),
		WITH_COPY(only_one_creation_gets_a_name),
		WITH_COPY(a_name_follows_its_account),
		WITH_COPY(a_forgotten_name_puts_no_other_in_doubt),
		WITH_COPY(changes_stay_in_order_when_the_clock_goes_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
