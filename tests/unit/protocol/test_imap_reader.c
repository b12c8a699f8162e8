/* test_imap_reader.c - the framing of a server's responses, and their values. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "imap_reader.h"
#include "imap_value.h"

/* The responses of INPUT, each followed by "|"; "!" marks an exceeded limit. STEP bytes arrive at a time. */
static void collect_all(struct imap_limits limits, const char *input, size_t step, struct buffer *to)
{
	struct imap_collector c = { .limits = limits };
	enum imap_collect_result result = IMAP_COLLECT_MORE;

	for (size_t at = 0; at < strlen(input) && result != IMAP_COLLECT_LIMIT; at += step) {
		struct bytes in = bytes_sub(bytes_of(input), at, step);

		while ((result = imap_collect(&c, &in)) == IMAP_COLLECTED) {
			buffer_add(to, buffer_bytes(&c.response));
			buffer_add_u8(to, '|');
		}
	}
	buffer_add(to, result == IMAP_COLLECT_LIMIT ? bytes_make("!", 2) : bytes_make("", 1));
	imap_collector_fini(&c);
}

static void responses_do_not_depend_on_how_input_arrives(void **state)
{
	static const struct {
		bool skips;
		const char *in, *out;
	} rows[] = {
		{ false, "* 1 EXISTS\r\na OK\n* 2", "* 1 EXISTS\r\n|a OK\n|" },
		{ false, "* A {5}\r\n{1}\r\n {0}\r\n)\r\n", "* A {5}\r\n{1}\r\n {0}\r\n)\r\n|" },
		{ false, "* A {3}\r\n{1}\r\n* B\r\n", "* A {3}\r\n{1}\r\n|* B\r\n|" },
		{ false, "a no box {2}\r\n+ go {2}\r\n* OK {2}\r\n", "a no box {2}\r\n|+ go {2}\r\n|* OK {2}\r\n|" },
		{ false, "* NO [A {2}\r\n\r\n] b\r\n* NO [A] {2}\r\n", "* NO [A {2}\r\n\r\n] b\r\n|* NO [A] {2}\r\n|" },
		{ false, "* A {1}\r\nx OK {1}\r\ny\r\n", "* A {1}\r\nx OK {1}\r\ny\r\n|" },
		{ false, "* A {8}\r\n12345678\r\n* A {9}\r\n", "* A {8}\r\n12345678\r\n|!" },
		{ true, "* A ({9}\r\n1234\r\n789 B)\r\n", "* A (NIL B)\r\n|" },
		{ true, "* 3456789012345678\r\n* 345678901234567890x", "* 3456789012345678\r\n|!" },
		{ true, "* A {8}\r\n12345678 {8}\r\n12345678 {8}\r\n", "!" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct imap_limits limits = {
			.line = 20, .literal = 8, .response = 40, .skips_literals = rows[i].skips
		};

		for (size_t step = 1; step <= strlen(rows[i].in); step++) {
			struct buffer out = { 0 };

			collect_all(limits, rows[i].in, step, &out);
			assert_string_equal((const char *)out.p, rows[i].out);
			buffer_fini(&out);
		}
	}
}

static void a_split_line_keeps_its_announcement_together(void **state)
{
	struct imap_reader r = { 0 };
	struct imap_piece piece;
	struct buffer line = { 0 };
	struct bytes rest;

	(void)state;
	buffer_addf(&line, "* 1 FETCH (%0200d {12}\r\n", 0);
	rest = bytes_sub(buffer_bytes(&line), 0, line.n - 4);
	assert_false(imap_reader_next(&r, rest, SIZE_MAX, &piece));
	assert_true(imap_reader_next(&r, rest, 100, &piece));
	assert_true(piece.is_first && r.is_in_line && r.is_in_response);
	rest = bytes_from(buffer_bytes(&line), piece.data.n);
	assert_true(imap_reader_next(&r, rest, 100, &piece));
	assert_true(!piece.is_first && !r.is_in_line && piece.data.n == rest.n && r.literal_left == 12);
	assert_true(imap_reader_next(&r, BYTES_LIT("1\r\n4"), 100, &piece));
	assert_true(piece.is_literal && piece.data.n == 4 && r.literal_left == 8);
	buffer_fini(&line);
}

static void a_literal_can_be_detached(void **state)
{
	struct imap_collector c = { .limits = { .line = 99, .literal = 99, .response = 99 } };
	struct bytes in = BYTES_LIT("* X {3}\r\na\0c\r\n* X 1\r\n");
	struct buffer literal;

	(void)state;
	assert_int_equal(imap_collect(&c, &in), IMAP_COLLECTED);
	literal = imap_collector_detach_literal(&c);
	assert_true(bytes_equal(buffer_bytes(&literal), BYTES_LIT("a\0c")));
	buffer_fini(&literal);
	assert_int_equal(imap_collect(&c, &in), IMAP_COLLECTED);
	literal = imap_collector_detach_literal(&c);
	assert_int_equal(literal.n, 0);
	buffer_fini(&literal);
	imap_collector_fini(&c);
}

static void values_form_a_tree(void **state)
{
	const struct imap_value *name;
	struct arena a = { 0 };
	uint64_t number;

	(void)state;
	assert_true(imap_value_parse(BYTES_LIT("* 7 fetch (UID 9 X NIL Y \"NIL\" BODY[] {2}\r\n) )\r\n"), &a, &name,
	                             &number));
	assert_true(number == 7 && imap_value_is(name, "FETCH"));
	assert_int_equal(imap_value_number(imap_value_get(name->next, "uid"), 9), 9);
	assert_int_equal(imap_value_number(imap_value_get(name->next, "UID"), 8), 0);
	assert_int_equal(imap_value_get(name->next, "X")->kind, IMAP_VALUE_NIL);
	assert_int_equal(imap_value_get(name->next, "Y")->kind, IMAP_VALUE_TEXT);
	assert_true(bytes_equal_str(imap_value_text(imap_value_get(name->next, "BODY[]")), ") "));
	assert_null(imap_value_first(imap_value_get(name->next, "FLAGS")));

	assert_true(imap_value_parse(BYTES_LIT("* OK [UIDNEXT 4] free (text\r\n"), &a, &name, &number));
	assert_int_equal(imap_value_number(imap_value_get(name->next, "UIDNEXT"), 9), 4);
	assert_true(imap_value_parse(BYTES_LIT("* OK [A (] text\r\n"), &a, &name, &number));
	assert_null(name);
	assert_false(imap_value_parse(BYTES_LIT("* 1 FETCH (UID 1\r\n"), &a, &name, &number));
	assert_false(imap_value_parse(BYTES_LIT("* X (((((((((((((((((1)))))))))))))))))"), &a, &name, &number));
	arena_fini(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(responses_do_not_depend_on_how_input_arrives),
		cmocka_unit_test(a_split_line_keeps_its_announcement_together),
		cmocka_unit_test(a_literal_can_be_detached),
		cmocka_unit_test(values_form_a_tree),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
