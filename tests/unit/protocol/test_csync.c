/* test_csync.c - values of Cyrus's replication. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "csync_read.h"

static enum csync_event feed(struct csync_reader *r, const char *text)
{
	struct cursor c = cursor_of(bytes_of(text));

	return csync_read(r, &c);
}

static void records_take_no_room_in_their_line(void **state)
{
	struct csync_reader r = { .max_bytes = 1024 };

	assert_int_equal(feed(&r, "APPLY MAILBOX %(NAME {3+}\r\na b RECORD ("), CSYNC_MORE);
	for (int i = 0; i < 10000; i++) {
		assert_int_equal(feed(&r, " %(UID 7 FLAGS (\\Seen))"), CSYNC_RECORD);
		assert_true(bytes_equal_str(csync_get_text(r.record, "uid"), "7"));
	}
	assert_int_equal(feed(&r, "))\r\n"), CSYNC_LINE);
	assert_true(bytes_equal_str(csync_get_text(csync_at(&r.line, 2), "NAME"), "a b"));
	csync_reader_fini(&r);
}

static void the_name_of_a_dumped_file_is_limited_however_it_arrives(void **state)
{
	const size_t pieces[] = { 1, 100, 4096 };
	char line[2048];

	(void)snprintf(line, sizeof(line), "D UNDUMP x (NIL %01500d {1+}\r\nx)\r\n", 0);
	for (size_t i = 0; i < sizeof(pieces) / sizeof(pieces[0]); i++) {
		struct csync_reader r = { .max_bytes = 1024 };
		enum csync_event event = CSYNC_MORE;

		for (struct bytes in = bytes_of(line); event == CSYNC_MORE; in = bytes_from(in, pieces[i])) {
			struct cursor c = cursor_of(bytes_sub(in, 0, pieces[i]));

			event = csync_read(&r, &c);
		}
		assert_int_equal(event, CSYNC_BAD);
		assert_string_equal(r.problem, "the line is too long");
		csync_reader_fini(&r);
	}
}

static void maps_may_start_on_indented_lines(void **state)
{
	const char *line = "APPLY MAILBOX %(RECORD (\r\n  %(UID 1 FLAGS ()) \r\n  %(UID 2 FLAGS (a))))\r\n";
	struct csync_reader r = { .max_bytes = 1024 };
	enum csync_event event = CSYNC_MORE;
	uint64_t records = 0, uid;

	for (; *line != '\0'; line++) {
		assert_true(event == CSYNC_MORE || event == CSYNC_RECORD);
		event = feed(&r, (char[]){ *line, '\0' });
		if (event == CSYNC_RECORD)
			assert_true(csync_get_number(r.record, "UID", 9, &uid) && uid == ++records);
	}
	assert_int_equal(event, CSYNC_LINE);
	assert_int_equal(records, 2);
	csync_reader_fini(&r);
}

static void malformed_lines_are_refused(void **state)
{
	static const char *const lines[] = { ")",
		                             "(a\n",
		                             "(\nx",
		                             "%(A \n",
		                             "(a \n\n",
		                             "%(A)",
		                             "%(() a)",
		                             "\"a\n",
		                             "{x}\n",
		                             "{513+}\n",
		                             "%{p 1}\n",
		                             "%(RECORD (a))",
		                             "a a a a a a a a a a a a a a a a a a a a\n" };
	struct csync_reader r = { .max_bytes = 512 };

	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		assert_int_equal(feed(&r, lines[i]), CSYNC_BAD);
		csync_reader_fini(&r);
	}
}

static void files_of_a_dump_take_no_room_in_their_line(void **state)
{
	struct csync_reader r = { .max_bytes = 1024 };

	(void)state;
	assert_int_equal(feed(&r, "D01 UNDUMP x (NIL A-/c (0 v t) "), CSYNC_MORE);
	for (int i = 0; i < 2000; i++) {
		assert_int_equal(feed(&r, "{2+}\r\n7. {1+}\r\n"), CSYNC_FILE_BEGIN);
		assert_int_equal(feed(&r, "x"), CSYNC_FILE_DATA);
		assert_int_equal(feed(&r, " "), CSYNC_FILE_END);
		assert_true(bytes_equal_str(r.file_guid, "7."));
	}
	assert_int_equal(feed(&r, ")\r\n"), CSYNC_LINE);
	assert_non_null(csync_get(csync_at(&r.line, 3), "A-/c"));
	csync_reader_fini(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(records_take_no_room_in_their_line),
		cmocka_unit_test(files_of_a_dump_take_no_room_in_their_line),
		cmocka_unit_test(the_name_of_a_dumped_file_is_limited_however_it_arrives),
		cmocka_unit_test(maps_may_start_on_indented_lines),
		cmocka_unit_test(malformed_lines_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
