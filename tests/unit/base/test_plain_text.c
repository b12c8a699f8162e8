/* Lists in a configuration, and text for terminals. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "config_lines.h"
#include "terminal.h"

static void remarks_and_commas_are_not_accounts(void **state)
{
	static const struct {
		const char *line, *value;
		bool warns;
	} rows[] = {
		{ "admins: a b", "a b", false },
		{ "admins: a,b , c,,d,", "a b c d", false },
		{ "admins: ,", "", false },
		{ "serverlist: a, b,c", "a b c", false },
		{ "admins: # a", "", true },
		{ "proxyservers: a\t#b c", "a", true },
		{ "lmtp_admins: a,# b", "a", true },
		{ "submitservers: a# b", "a", true },
		{ "servers: a ; b", "a", true },
		{ "admins: a (not b)", "a", true },
		{ "admins: a // b", "a", true },
		{ "admins: a b#EXT#@c", "a b#EXT#@c", false },
		{ "admins: a#b is away", "a#b", true },
		{ "autocreate_users: a # anyone", "a", true },
		{ "members-one: m=a, n=b # o=c", "m=a n=b", true },
		{ "oauth_audience: a,b # c", "a,b", true },
		{ "defaultacl: anyone lr # bob lrs", "anyone lr", true },
		{ "mupdate_password: a, b # c ; (d)", "a, b # c ; (d)", false },
		{ "admins: a@b.test", "a@b.test", false },
		{ "admins: a@b.test\nmupdate_listen: 127.0.0.1:3905", "a@b.test", true },
		{ "admins: a@b.test\nvirtdomains: userid", "a@b.test", true },
		{ "admins: a@b.test\nvirtdomains: userid\ndefaultdomain: B.test", "a@b.test", false },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why;
		struct config *c = config_parse(bytes_of(rows[i].line), "test", &why);

		assert_non_null(c);
		assert_string_equal(config_first_line(c)->value, rows[i].value);
		if (config_first_line(c)->is_doubtful != rows[i].warns)
			fail_msg("the warning for %s", rows[i].line);
		config_free(&c);
	}
}

static void controls_are_escaped(void **state)
{
	static const char *const rows[][2] = {
		{ "a\tb\r\nc\n\\ \xc3\xa4\xf0\x9f\x90\x94", "a\tb\r\nc\n\\ \xc3\xa4\xf0\x9f\x90\x94" },
		{ "\033[A\r\b\x7f", "\\x1b[A\\x0d\\x08\\x7f" },
		{ "\xc2\x85\xc2\xa0\xe2\x81\xa7", "\\u0085\xc2\xa0\\u2067" },
		{ "\x9b\xc0\x9b\xed\xa0\x80\xe2\x82", "\\x9b\\xc0\\x9b\\xed\\xa0\\x80\\xe2\\x82" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer shown = { 0 };

		terminal_escape(&shown, bytes_of(rows[i][0]));
		if (!bytes_equal_str(buffer_bytes(&shown), rows[i][1]))
			fail_msg("row %zu: %.*s", i, BYTES_FMT(buffer_bytes(&shown)));
		buffer_fini(&shown);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(remarks_and_commas_are_not_accounts),
		cmocka_unit_test(controls_are_escaped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
