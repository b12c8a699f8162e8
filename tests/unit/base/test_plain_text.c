/* Lists in a configuration, text for terminals, and searches in text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "config_lines.h"
#include "terminal.h"
#include "text_scan.h"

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

/* Each byte stands at each place of each length, so also at the edges of the vectors, and just outside the text. */
static void scans_find_the_first_match_at_any_place(void **state)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
	uint8_t memory[54], *const p = memory + 1;

	(void)state;
	for (size_t n = 0; n <= 50; n++) {
		for (size_t at = 0; at <= n; at++) {
			for (int c = 0; c < 256; c++) {
				const struct bytes text = bytes_make(p, n);
				const bool is_digit = c != 0 && strchr(digits, c) != NULL;

				memset(memory, 'x', sizeof(memory));
				p[at] = (uint8_t)c;
				assert_int_equal(text_scan_past_base64(text), is_digit ? n : at);
				p[at + 1] = '.';
				assert_int_equal(text_scan_lf_before(text, '.'), c == '\n' && at + 1 < n ? at : n);
				assert_int_equal(text_scan_lf_before(text, '-'), n);
				memory[at] = (uint8_t)c;
				p[at] = '\n';
				if (c != '\n')
					assert_int_equal(text_scan_bare_lf(text), c == '\r' && at > 0 ? n : at);
			}
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(remarks_and_commas_are_not_accounts),
		cmocka_unit_test(controls_are_escaped),
		cmocka_unit_test(scans_find_the_first_match_at_any_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
