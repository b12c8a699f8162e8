/* test_mail_changes.c - mailboxes and messages are changed through the mail layer, without a protocol. */
#include "mail_fixture.h"

#include "body.h"
#include "location.h"

#define INBOX "user.fred"
#define LETTER "Subject: hello\r\n\r\ntext\r\n"

static const struct uid_range first_two = { 1, 2 };

/* -1: there is no such mailbox. */
static long count_messages(const char *name)
{
	struct fault why;
	struct store_view *v = mail_view(&fx.fred, &why);
	struct mailbox m;
	const long count = store_view_mailbox(v, bytes_of(name), &m, &why) == STORE_OK ? (long)m.exists : -1;

	store_view_close(&v);
	return count;
}

static struct message message_of(const struct mail_user *u, const char *name, uint32_t uid)
{
	const mailbox_id_t id = fixture_open(u, name).id;
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	struct message msg;

	assert_int_equal(store_view_message(v, id, uid, &msg, &why), STORE_OK);
	store_view_close(&v);
	return msg;
}

static void assert_body(const char *name, uint32_t uid, const char *text)
{
	const lsn_t body = message_of(&fx.fred, name, uid).body;
	struct buffer stored = { 0 };
	struct body_handle handle;
	struct fault why;
	struct store_view *v = mail_view(&fx.fred, &why);

	assert_int_equal(body_find(v, body, &handle, &why), BODY_OK);
	store_view_close(&v);
	assert_int_equal(body_read_blocking(&handle, BODY_ALL, &stored, &why), BODY_OK);
	assert_true(bytes_equal_str(buffer_bytes(&stored), text));
	buffer_fini(&stored);
}

static void start_copy(const char *target, bool is_move, size_t required)
{
	const struct mail_copy copy = {
		.source = { .mailbox = fixture_open(&fx.fred, INBOX), .uids = &first_two, .uid_count = 1 },
		.target = bytes_of(target),
		.is_move = is_move,
		.required = required,
	};

	mail_copy(&fx.fred, &copy, fixture_done);
}

static void copy_and_move_to(const char *target)
{
	assert_int_equal(fixture_append_many(&fx.fred, INBOX, LETTER, IMAP_FLAG_FLAGGED, 3), MAIL_OK);
	start_copy(target, false, 2);
	assert_int_equal(fixture_result(), MAIL_OK);
	assert_int_equal(fx.message_count, 2);
	assert_int_equal(count_messages(INBOX), 3);
	start_copy(target, true, 0);
	assert_int_equal(fixture_result(), MAIL_OK);
	assert_int_equal(fx.first_new_uid, 3);
	assert_int_equal(count_messages(INBOX), 1);
	assert_int_equal(count_messages(target), 4);
	assert_int_equal(message_of(&fx.fred, target, 4).flags, IMAP_FLAG_FLAGGED);
	assert_body(target, 4, LETTER);
}

static void messages_are_copied_and_moved_within_a_partition(void **state)
{
	(void)state;
	assert_int_equal(fixture_create(&fx.fred, "user.fred.Near", PARTITION_NONE), MAIL_OK);
	copy_and_move_to("user.fred.Near");
}

static void messages_are_copied_and_moved_between_partitions(void **state)
{
	(void)state;
	assert_int_equal(partition_of(fixture_open(&fx.fred, FIXTURE_FAR).id), 1);
	copy_and_move_to(FIXTURE_FAR);
}

static void a_copy_is_refused_without_its_target_or_its_messages(void **state)
{
	(void)state;
	assert_int_equal(fixture_append(&fx.fred, INBOX, LETTER, 0), MAIL_OK);
	start_copy("user.fred.Missing", false, 0);
	assert_int_equal(fixture_result(), MAIL_NO_TARGET);
	start_copy(FIXTURE_FAR, false, 2);
	assert_int_equal(fixture_result(), MAIL_EXPUNGED);
	assert_int_equal(count_messages(FIXTURE_FAR), 0);
}

static void a_copy_between_partitions_notices_that_its_source_is_gone(void **state)
{
	struct mail_copy copy = { .source = { .uids = &first_two, .uid_count = 1 }, .target = BYTES_LIT(FIXTURE_FAR) };

	(void)state;
	assert_int_equal(fixture_create(&fx.fred, "user.fred.Near", PARTITION_NONE), MAIL_OK);
	copy.source.mailbox = fixture_open(&fx.fred, "user.fred.Near");
	mail_copy(&fx.fred, &copy, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	mail_delete(&fx.fred, BYTES_LIT("user.fred.Near"), fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	mail_copy(&fx.fred, &copy, fixture_done);
	assert_int_equal(fixture_result(), MAIL_NO_MAILBOX);
}

static void a_change_ends_on_a_stopping_loop_without_its_client(void **state)
{
	(void)state;
	assert_int_equal(fixture_append_many(&fx.fred, INBOX, LETTER, 0, 2), MAIL_OK);
	start_copy(FIXTURE_FAR, true, 0);
	client_fini(&fx.client);
	loop_stop(fx.loop);
	loop_run(fx.loop);
	assert_int_equal(fx.gate_passes, 0);
	assert_int_equal(count_messages(INBOX), 2);
	assert_int_equal(count_messages(FIXTURE_FAR), 0);
}

static void new_messages_get_their_line_ends_and_must_not_be_empty(void **state)
{
	(void)state;
	assert_int_equal(fixture_append(&fx.fred, INBOX, "Subject: hello\n\ntext\n", 0), MAIL_OK);
	assert_body(INBOX, fx.first_new_uid, LETTER);
	assert_int_equal(fixture_append(&fx.fred, INBOX, "", 0), MAIL_CANNOT);
	assert_int_equal(count_messages(INBOX), 1);
}

static void a_guest_marks_new_messages_as_seen_only_for_themselves(void **state)
{
	(void)state;
	mail_set_acl(&fx.fred, BYTES_LIT(INBOX), BYTES_LIT("bob"), ACL_CHANGE_ADD, ACL_READ | ACL_SEEN | ACL_INSERT,
	             fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	for (size_t count = 1; count <= 2; count++) {
		assert_int_equal(fixture_append_many(&fx.bob, INBOX, LETTER, IMAP_FLAG_SEEN | IMAP_FLAG_FLAGGED, count),
		                 MAIL_OK);
		assert_int_equal(message_of(&fx.bob, INBOX, fx.first_new_uid).flags, IMAP_FLAG_SEEN);
		assert_int_equal(message_of(&fx.fred, INBOX, fx.first_new_uid).flags, 0);
	}
}

static void a_tree_is_renamed_and_its_top_deleted(void **state)
{
	(void)state;
	assert_int_equal(fixture_create(&fx.fred, "user.fred.A", PARTITION_NONE), MAIL_OK);
	assert_int_equal(fixture_create(&fx.fred, "user.fred.A", PARTITION_NONE), MAIL_EXISTS);
	assert_int_equal(fixture_create(&fx.fred, "user.fred.A.B", PARTITION_NONE), MAIL_OK);
	assert_int_equal(fixture_append(&fx.fred, "user.fred.A.B", LETTER, 0), MAIL_OK);
	mail_rename(&fx.fred, BYTES_LIT("user.fred.A"), BYTES_LIT("user.fred.Z"), fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	mail_delete(&fx.fred, BYTES_LIT("user.fred.Z"), fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	assert_int_equal(count_messages("user.fred.A.B"), -1);
	assert_int_equal(count_messages("user.fred.Z"), -1);
	assert_int_equal(count_messages("user.fred.Z.B"), 1);
}

static void a_new_mailbox_is_removed_only_if_it_is_refused_and_unused(void **state)
{
	static const struct {
		const char *name, *refusal; /* without a refusal, the answer is lost */
		bool gets_mail, may_precede_record;
		enum mail_code code;
		long messages;
	} rows[] = {
		{ INBOX ".refused", MUPDATE_ELSEWHERE, false, false, MAIL_EXISTS, -1 },
		{ INBOX ".used", MUPDATE_ELSEWHERE, true, false, MAIL_EXISTS, 1 },
		{ INBOX ".lost", NULL, false, false, MAIL_UNAVAILABLE, 0 },
		{ INBOX ".unwritten", MUPDATE_CANNOT_WRITE, false, false, MAIL_UNAVAILABLE, 0 },
		{ INBOX ".early", NULL, false, true, MAIL_OK, 0 },
		{ INBOX ".early-refused", MUPDATE_ELSEWHERE, false, true, MAIL_EXISTS, -1 },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct mail_new_mailbox m = { .name = bytes_of(rows[i].name),
			                            .may_precede_record = rows[i].may_precede_record };
		struct member_directory_request *r;

		fx.holds_activation = true;
		fx.comparisons = 0;
		mail_create(&fx.fred, &m, fixture_done);
		fixture_wait();
		if (rows[i].gets_mail)
			assert_int_equal(fixture_append(&fx.fred, rows[i].name, LETTER, 0), MAIL_OK);
		r = fx.held;
		fx.held = NULL;
		r->outcome = rows[i].refusal != NULL ? MUPDATE_OUTCOME_NO : MUPDATE_OUTCOME_LOST;
		(void)snprintf(r->text, sizeof(r->text), "%s", rows[i].refusal != NULL ? rows[i].refusal : "");
		loop_post(fx.loop, r->done, r->arg);
		assert_int_equal(fixture_result(), rows[i].code);
		assert_int_equal(count_messages(rows[i].name), rows[i].messages);
		assert_int_equal(fx.comparisons, rows[i].messages >= 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(messages_are_copied_and_moved_within_a_partition, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(messages_are_copied_and_moved_between_partitions, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(a_copy_is_refused_without_its_target_or_its_messages, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(a_copy_between_partitions_notices_that_its_source_is_gone,
		                                fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(a_change_ends_on_a_stopping_loop_without_its_client, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(new_messages_get_their_line_ends_and_must_not_be_empty, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(a_guest_marks_new_messages_as_seen_only_for_themselves, fixture_setup,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(a_tree_is_renamed_and_its_top_deleted, fixture_setup, fixture_teardown),
		cmocka_unit_test_setup_teardown(a_new_mailbox_is_removed_only_if_it_is_refused_and_unused,
		                                fixture_setup, fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
