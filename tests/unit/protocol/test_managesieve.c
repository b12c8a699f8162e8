/* test_managesieve.c - commands and responses of ManageSieve. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "managesieve_command.h"

static void commands_are_framed_and_read(void **state)
{
	static const struct {
		const char *in, *first, *second; /* FIRST NULL: refused */
	} rows[] = {
		{ "noop \n", "", "" },
		{ "NOOP \"{1+}\"\r\n", "{1+}", "" },
		{ "AUTHENTICATE \"PLAIN\" {0+}\r\n\r\n", "PLAIN", "" },
		{ "PUTSCRIPT {1}\r\na {5+}\r\n{9}\r\n\r\n", "a", "{9}\r\n" },
		{ "RENAMESCRIPT \"\\\"\" \"\\\\\"\r\n", "\"", "\\" },
		{ "HAVESPACE \"a\" 4294967295\r\n", "a", "4294967295" },
		{ "SETACTIVE \"\"\r\n", "", "" },
		{ "HAVESPACE \"a\" 4294967296\r\n", NULL, NULL },
		{ "GETSCRIPT \"\"\r\n", NULL, NULL },
		{ "GETSCRIPT a\r\n", NULL, NULL },
		{ "GETSCRIPT \"a\r\n", NULL, NULL },
		{ "GETSCRIPT \"\\a\"\r\n", NULL, NULL },
		{ "GETSCRIPT \"\xff\"\r\n", NULL, NULL },
		{ "GETSCRIPT \"\xc2\x85\"\r\n", NULL, NULL },
		{ "GETSCRIPT \"\xe2\x80\xa8\"\r\n", NULL, NULL },
		{ "GETSCRIPT {+}\r\n", NULL, NULL },
		{ "PUTSCRIPT \"a\"\r\n", NULL, NULL },
		{ "LOGOUT \"a\"\r\n", NULL, NULL },
		{ "OTHER {2+}\r\n\r\n\r\n", NULL, NULL },
	};
	struct arena a = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes in = bytes_of(rows[i].in);
		struct managesieve_command cmd;
		struct fault why;
		uint64_t size;

		for (size_t n = 0; n < in.n; n++)
			assert_int_equal(managesieve_frame(bytes_sub(in, 0, n), &size), MANAGESIEVE_PARTIAL);
		assert_int_equal(managesieve_frame(in, &size), MANAGESIEVE_COMPLETE);
		assert_int_equal(size, in.n);
		assert_int_equal(managesieve_command_parse(in, &a, &cmd, &why), rows[i].first != NULL);
		if (rows[i].first == NULL)
			continue;
		assert_string_equal(arena_str(&a, cmd.args[0]), rows[i].first);
		assert_string_equal(arena_str(&a, cmd.args[1]), rows[i].second);
	}
	arena_fini(&a);
}

static void response_is_valid_whatever_its_text(void **state)
{
	struct buffer out = { 0 };
	struct managesieve_response r;

	(void)state;
	managesieve_write_response(&out, "NO (QUOTA/MAXSIZE)", BYTES_LIT("\"a\xc3"));
	assert_true(bytes_equal_str(buffer_bytes(&out), "NO (QUOTA/MAXSIZE) {3}\r\n\"a?\r\n"));
	r = managesieve_read_response(buffer_bytes(&out));
	assert_true(r.status == MANAGESIEVE_NO && bytes_equal_str(r.code, "QUOTA/MAXSIZE"));
	assert_int_equal(managesieve_read_response(BYTES_LIT("\"OK\"\r\n")).status, MANAGESIEVE_DATA);
	buffer_fini(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(commands_are_framed_and_read),
		cmocka_unit_test(response_is_valid_whatever_its_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
