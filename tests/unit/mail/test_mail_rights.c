/* test_mail_rights.c - the mail layer checks a user's rights itself, whichever protocol calls it. */
#include "mail_fixture.h"

#include "mail_metadata.h"
#include "mail_quota.h"

#define WORK "user.fred.Work"
#define LETTER "Subject: hello\r\n\r\ntext\r\n"

static bool groups_have_arrived;

static bool is_in_group(void *arg, struct bytes group, struct bytes user)
{
	(void)arg;
	return groups_have_arrived && bytes_equal_str(group, "staff") && bytes_equal_str(user, "bob");
}

static bool are_groups_known(void *arg, struct bytes user)
{
	(void)arg;
	(void)user;
	return groups_have_arrived;
}

static void share_work(const char *identifier, const char *letters)
{
	acl_rights_t rights;

	assert_true(acl_rights_parse(NULL, bytes_of(letters), &rights));
	mail_set_acl(&fx.fred, BYTES_LIT(WORK), bytes_of(identifier), ACL_CHANGE_REPLACE, rights, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
}

static enum mail_code look_up(const struct mail_user *u, const char *name, enum mailbox_action action)
{
	struct mail_error e = { .code = MAIL_OK };
	struct store_view *v = mail_view(u, &e.why);
	struct mailbox m;
	acl_rights_t rights;
	const bool is_found = mail_find(u, v, bytes_of(name), action, &m, &rights, &e);

	store_view_close(&v);
	assert_int_equal(is_found, e.code == MAIL_OK);
	return e.code;
}

static int setup_work(void **state)
{
	return fixture_setup(state) != 0 || fixture_create(&fx.fred, WORK, PARTITION_NONE) != MAIL_OK ||
	       fixture_append(&fx.fred, WORK, LETTER, IMAP_FLAG_DELETED) != MAIL_OK;
}

static void a_hidden_mailbox_looks_like_a_missing_one(void **state)
{
	(void)state;
	assert_int_equal(look_up(&fx.bob, "user.fred.Missing", MAY_READ), MAIL_NO_MAILBOX);
	assert_int_equal(look_up(&fx.bob, WORK, MAY_READ), MAIL_NO_MAILBOX);
	assert_int_equal(look_up(&fx.bob, WORK, MAY_INSERT), MAIL_NO_TARGET);
	share_work("bob", "l");
	assert_int_equal(look_up(&fx.bob, WORK, MAY_READ), MAIL_DENIED);
	share_work("bob", "r");
	assert_int_equal(look_up(&fx.bob, WORK, MAY_READ), MAIL_OK);
}

static void a_reader_can_change_nothing(void **state)
{
	const struct uid_range first = { 1, 1 };
	const struct mail_entry comment = { BYTES_LIT("/shared/comment"), BYTES_LIT("mine") };
	const struct mail_annotation note = { BYTES_LIT("/comment"), true, BYTES_LIT("mine") };
	struct message_set set = { .uids = &first, .uid_count = 1 };

	(void)state;
	share_work("bob", "lr");
	set.mailbox = fixture_open(&fx.bob, WORK);
	assert_int_equal(fixture_append(&fx.bob, WORK, LETTER, 0), MAIL_DENIED);
	assert_int_equal(fixture_create(&fx.bob, WORK ".Below", PARTITION_NONE), MAIL_DENIED);
	mail_store(&fx.bob, &set, &(struct flag_change){ .how = INTENT_FLAGS_ADD, .flags = IMAP_FLAG_SEEN },
	           fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_annotate(&fx.bob, &set, &note, 1, fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_expunge(&fx.bob, &set, true, fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_copy(&fx.bob, &(struct mail_copy){ .source = set, .target = BYTES_LIT("user.bob"), .is_move = true },
	          fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_delete(&fx.bob, BYTES_LIT(WORK), fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_rename(&fx.bob, BYTES_LIT(WORK), BYTES_LIT("user.bob.Work"), fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_set_acl(&fx.bob, BYTES_LIT(WORK), BYTES_LIT("bob"), ACL_CHANGE_ADD, ACL_ALL, fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_metadata_set(&fx.bob, BYTES_LIT(WORK), &comment, 1, fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);
	mail_quota_set(&fx.bob, BYTES_LIT(WORK), &(struct quota_limits){ 0 }, fixture_done);
	assert_int_equal(fixture_result(), MAIL_DENIED);

	mail_copy(&fx.bob, &(struct mail_copy){ .source = set, .target = BYTES_LIT("user.bob") }, fixture_done);
	assert_int_equal(fixture_result(), MAIL_OK);
	assert_int_equal(fx.message_count, 1);
}

static void a_script_waits_for_groups_only_where_they_matter(void **state)
{
	static const struct acl_groups groups = { .has = is_in_group, .are_known = are_groups_known };
	const struct mail_user absent = mail_absent_user(&fx.server, BYTES_LIT("bob"));

	(void)state;
	fx.server.names.groups = &groups;
	share_work("group:staff", "lp");
	assert_int_equal(look_up(&absent, WORK, MAY_FILE), MAIL_GROUPS_UNKNOWN);
	assert_int_equal(look_up(&absent, "user.bob", MAY_FILE), MAIL_OK);
	/* A login has waited for the groups already, so the session continues without them. */
	assert_int_equal(look_up(&fx.bob, WORK, MAY_LIST), MAIL_NO_MAILBOX);
	groups_have_arrived = true;
	assert_int_equal(look_up(&absent, WORK, MAY_FILE), MAIL_OK);
	assert_int_equal(look_up(&absent, WORK, MAY_READ), MAIL_DENIED);
	assert_int_equal(look_up(&fx.bob, WORK, MAY_LIST), MAIL_OK);
}

static void an_unknown_sender_has_the_rights_of_anyone(void **state)
{
	const struct mail_user sender = mail_absent_user(&fx.server, BYTES_NONE);

	(void)state;
	share_work("bob", "lp");
	assert_int_equal(look_up(&sender, WORK, MAY_POST), MAIL_NO_MAILBOX);
	share_work("anyone", "p");
	assert_int_equal(look_up(&sender, WORK, MAY_POST), MAIL_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_hidden_mailbox_looks_like_a_missing_one, setup_work,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(a_reader_can_change_nothing, setup_work, fixture_teardown),
		cmocka_unit_test_setup_teardown(a_script_waits_for_groups_only_where_they_matter, setup_work,
		                                fixture_teardown),
		cmocka_unit_test_setup_teardown(an_unknown_sender_has_the_rights_of_anyone, setup_work,
		                                fixture_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
