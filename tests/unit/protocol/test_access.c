/* test_access.c - the rights that commands need, for every set of rights, against a table that was written from the
 * RFCs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "access.h"
#include "imap_flags.h"

static acl_rights_t rights_of(const char *letters)
{
	acl_rights_t rights;

	assert_true(acl_rights_parse(NULL, bytes_of(letters), &rights));
	return rights;
}

static void commands_need_the_rights_of_the_rfcs(void **state)
{
	static const struct {
		enum imap_verb verb;
		enum access_part part;
		const char *all, *any;
	} rows[] = {
		/* RFC 4314 section 4 */
		{ IMAP_LIST, ACCESS_FOUND, "l", "" },
		{ IMAP_CREATE, ACCESS_PARENT, "k", "" },
		{ IMAP_DELETE, ACCESS_NAMED, "x", "" },
		{ IMAP_RENAME, ACCESS_NAMED, "x", "" },
		{ IMAP_RENAME, ACCESS_PARENT, "k", "" },
		{ IMAP_SELECT, ACCESS_NAMED, "r", "" },
		{ IMAP_EXAMINE, ACCESS_NAMED, "r", "" },
		{ IMAP_STATUS, ACCESS_NAMED, "r", "" },
		{ IMAP_SETACL, ACCESS_NAMED, "a", "" },
		{ IMAP_DELETEACL, ACCESS_NAMED, "a", "" },
		{ IMAP_GETACL, ACCESS_NAMED, "a", "" },
		{ IMAP_LISTRIGHTS, ACCESS_NAMED, "a", "" },
		{ IMAP_MYRIGHTS, ACCESS_NAMED, "", "lrikxa" },
		{ IMAP_APPEND, ACCESS_TARGET, "i", "" },
		{ IMAP_COPY, ACCESS_TARGET, "i", "" },
		{ IMAP_EXPUNGE, ACCESS_SELECTED, "e", "" },
		{ IMAP_CLOSE, ACCESS_SELECTED, "e", "" },
		/* RFC 6851 section 4.4: COPY, then STORE \Deleted and EXPUNGE; RFC 8508 section 3.1 likewise */
		{ IMAP_MOVE, ACCESS_TARGET, "i", "" },
		{ IMAP_MOVE, ACCESS_SELECTED, "te", "" },
		{ IMAP_REPLACE, ACCESS_TARGET, "i", "" },
		{ IMAP_REPLACE, ACCESS_SELECTED, "te", "" },
		/* RFC 5464 section 3.3 */
		{ IMAP_GETMETADATA, ACCESS_NAMED, "l", "rswip" },
		{ IMAP_SETMETADATA, ACCESS_NAMED, "l", "rswip" },
		/* RFC 7377 section 2.2 */
		{ IMAP_ESEARCH, ACCESS_NAMED, "r", "" },
		{ IMAP_ESEARCH, ACCESS_FOUND, "lr", "" },
		/* docs/reference/mailboxes.md, "Access rights" */
		{ IMAP_RENAME, ACCESS_GIVEN, "xa", "" },
		{ IMAP_GETQUOTA, ACCESS_NAMED, "r", "" },
		{ IMAP_GETQUOTAROOT, ACCESS_NAMED, "r", "" },
		{ IMAP_GENURLAUTH, ACCESS_NAMED, "r", "" },
		{ IMAP_RESETKEY, ACCESS_NAMED, "", "lrikxa" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		acl_rights_t all = rights_of(rows[i].all), any = rights_of(rows[i].any);

		for (acl_rights_t rights = 0; rights <= ACL_ALL; rights++) {
			bool is_right = (all & ~rights) == 0 && (any == 0 || (any & rights) != 0);

			if (access_allows(rows[i].verb, rows[i].part, rights, NULL) != is_right)
				fail_msg("%s, row %zu, rights %x", imap_row(rows[i].verb)->name, i, rights);
		}
	}
}

static void what_is_in_no_row_is_not_allowed(void **state)
{
	struct access_answer no;

	(void)state;
	assert_false(access_allows(IMAP_NOOP, ACCESS_NAMED, ACL_ALL, &no));
	assert_string_equal(no.code, "NOPERM");
	assert_false(access_allows(IMAP_SELECT, ACCESS_TARGET, ACL_ALL, NULL));
}

static void only_who_may_look_it_up_hears_of_a_mailbox(void **state)
{
	static const struct {
		enum imap_verb verb;
		enum access_part part;
		const char *rights, *code;
	} rows[] = {
		{ IMAP_SELECT, ACCESS_NAMED, "lswipkxtean", "NOPERM" },
		{ IMAP_SELECT, ACCESS_NAMED, "swipkxtean", "NONEXISTENT" },
		{ IMAP_SELECT, ACCESS_NAMED, "", "NONEXISTENT" }, /* as where there is none */
		{ IMAP_DELETE, ACCESS_NAMED, "rswipktean", "NONEXISTENT" },
		{ IMAP_RENAME, ACCESS_GIVEN, "x", "NONEXISTENT" },
		{ IMAP_RENAME, ACCESS_GIVEN, "lx", "NOPERM" },
		{ IMAP_COPY, ACCESS_TARGET, "lr", "NOPERM" },
		{ IMAP_COPY, ACCESS_TARGET, "r", "TRYCREATE" },
		{ IMAP_APPEND, ACCESS_TARGET, "", "TRYCREATE" },
		{ IMAP_CREATE, ACCESS_PARENT, "", "NOPERM" },     /* of the new name, not of what is above */
		{ IMAP_EXPUNGE, ACCESS_SELECTED, "r", "NOPERM" }, /* he has it selected */
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct access_answer no = { "", "" };

		assert_false(access_allows(rows[i].verb, rows[i].part, rights_of(rows[i].rights), &no));
		assert_string_equal(no.code, rows[i].code);
		assert_true(no.text[0] != '\0');
	}
}

static void flags_need_their_rights(void **state)
{
	(void)state;
	assert_int_equal(access_flags(rights_of("lripkxean")), 0);
	assert_int_equal(access_flags(rights_of("s")), IMAP_FLAG_SEEN);
	assert_int_equal(access_flags(rights_of("t")), IMAP_FLAG_DELETED);
	assert_int_equal(access_flags(rights_of("w")), IMAP_FLAG_ANSWERED | IMAP_FLAG_FLAGGED | IMAP_FLAG_DRAFT);
	assert_false(access_changes(rights_of("lrpkxa")));
	for (const char *one = "switen"; *one != '\0'; one++)
		assert_true(access_changes(rights_of((char[]){ *one, '\0' })));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(commands_need_the_rights_of_the_rfcs),
		cmocka_unit_test(what_is_in_no_row_is_not_allowed),
		cmocka_unit_test(only_who_may_look_it_up_hears_of_a_mailbox),
		cmocka_unit_test(flags_need_their_rights),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
