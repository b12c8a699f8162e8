/* test_pop3_answer.c - answers that several backends give in turn, tickets, and marks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "buffer.h"
#include "pop3_answer.h"
#include "pop3_marks.h"
#include "pop3_ticket.h"

static struct pop3_answer answer_to(const char *command)
{
	struct pop3_answer a;
	struct pop3_command cmd;
	struct fault why;

	assert_true(pop3_command_parse(bytes_of(command), &cmd, &why));
	pop3_answer_begin(&a, &cmd);
	return a;
}

/* Have A read SAID in pieces of STEP bytes, as much as a connection would keep of it; the client gets TO. */
static enum pop3_answer_result read_in_steps(struct pop3_answer *a, struct bytes said, size_t step, struct buffer *to)
{
	enum pop3_answer_result result = POP3_ANSWER_MORE;
	size_t have = 0, at = 0, used;

	while (result == POP3_ANSWER_MORE) {
		struct bytes pass;

		result = pop3_answer_read(a, bytes_sub(said, at, have - at), &pass, &used);
		buffer_add(to, pass);
		at += used;
		if (used > 0)
			continue;
		if (have == said.n)
			break;
		have = have + step < said.n ? have + step : said.n;
	}
	return result;
}

static const struct {
	const char *command, *answer;
} answers[] = {
	{ "STAT", "+OK 2 320\r\n" },
	{ "DELE 9", "-ERR no such message\r\n" },
	{ "LIST 1", "+OK 1 120\r\n" },
	{ "LIST", "+OK 2\r\n1 120\r\n2 200\r\n.\r\n" },
	{ "UIDL", "+OK\r\n.\r\n" },
	{ "CAPA", "+OK\r\nTOP\r\n.\r\n" },
	{ "RETR 1", "-ERR gone\r\n" },
	{ "RETR 1", "+OK\r\n.\r\n" },
	{ "RETR 1", "+OK 9 octets\r\na: b\r\n\r\n..\r\n...\r\r\n.\r.\r\n\r\r\n.\r\n" },
	{ "TOP 1 1", "+OK\r\n\r\n..\r\n.\r\n" },
};

static void an_answer_ends_where_it_ends(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		struct buffer said = { 0 };

		buffer_add_str(&said, answers[i].answer);
		buffer_add_str(&said, "+OK to the next command\r\n.\r\n");
		for (size_t step = 1; step <= said.n; step++) {
			struct pop3_answer a = answer_to(answers[i].command);
			struct buffer to = { 0 };

			assert_int_equal(read_in_steps(&a, buffer_bytes(&said), step, &to), POP3_ANSWER_OVER);
			assert_int_equal(a.is_ok, said.p[0] == '+');
			assert_true(bytes_equal_str(buffer_bytes(&to), answers[i].answer));
			buffer_fini(&to);
		}
		buffer_fini(&said);
	}
}

/* The first backend is lost after FIRST bytes, the next after SECOND. */
static void check_losses(const char *command, struct bytes answer, size_t first, size_t second)
{
	struct pop3_answer a = answer_to(command);
	struct buffer to = { 0 };

	assert_int_equal(read_in_steps(&a, bytes_sub(answer, 0, first), 3, &to), POP3_ANSWER_MORE);
	pop3_answer_again(&a);
	assert_int_equal(read_in_steps(&a, bytes_sub(answer, 0, second), 5, &to), POP3_ANSWER_MORE);
	pop3_answer_again(&a);
	assert_int_equal(read_in_steps(&a, answer, 7, &to), POP3_ANSWER_OVER);
	assert_true(bytes_equal(buffer_bytes(&to), answer));
	buffer_fini(&to);
}

static void what_the_client_has_is_left_out(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		struct bytes answer = bytes_of(answers[i].answer);

		for (size_t n = 0; n < answer.n * answer.n; n++)
			check_losses(answers[i].command, answer, n / answer.n, n % answer.n);
	}
}

static void another_answer_than_before_is_noticed(void **state)
{
	static const struct {
		const char *command, *before, *now;
		enum pop3_answer_result result;
		const char *client;
	} rows[] = {
		{ "RETR 1", "+OK\r\nabc", "-ERR gone\r\n", POP3_ANSWER_WRONG, "+OK\r\nabc" },
		{ "RETR 1", "+OK\r\nabcdefghij", "+OK\r\nabc\r\n.\r\n", POP3_ANSWER_WRONG, "+OK\r\nabcdefghij" },
		{ "RETR 1", "", "hello\r\n", POP3_ANSWER_WRONG, "" },
		{ "RETR 1", "", "+ \r\n", POP3_ANSWER_WRONG, "" },
		/* The size of an expunged message is not known any more. */
		{ "LIST", "+OK\r\n1 1000\r\n2 3", "+OK\r\n1 7\r\n2 300\r\n.\r\n", POP3_ANSWER_OVER,
		  "+OK\r\n1 1000\r\n2 300\r\n.\r\n" },
		{ "CAPA", "+OK\r\nTOP\r\nUIDL\r\n", "+OK\r\nTOP\r\n.\r\n", POP3_ANSWER_OVER,
		  "+OK\r\nTOP\r\nUIDL\r\n.\r\n" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct pop3_answer a = answer_to(rows[i].command);
		struct buffer to = { 0 };

		assert_int_equal(read_in_steps(&a, bytes_of(rows[i].before), 100, &to), POP3_ANSWER_MORE);
		pop3_answer_again(&a);
		assert_int_equal(read_in_steps(&a, bytes_of(rows[i].now), 100, &to), rows[i].result);
		assert_true(bytes_equal_str(buffer_bytes(&to), rows[i].client));
		buffer_fini(&to);
	}
}

static void a_line_without_end_is_no_answer(void **state)
{
	static const char *const begins[] = { "", "+OK\r\n" };
	static uint8_t xs[POP3_ANSWER_LINE_MAX + 1];

	(void)state;
	for (size_t i = 0; i < sizeof(begins) / sizeof(begins[0]); i++) {
		struct pop3_answer a = answer_to("LIST");
		struct buffer said = { 0 }, to = { 0 };

		buffer_add_str(&said, begins[i]);
		buffer_add(&said, bytes_make(xs, sizeof(xs)));
		assert_int_equal(read_in_steps(&a, buffer_bytes(&said), 1000, &to), POP3_ANSWER_WRONG);
		buffer_fini(&said);
		buffer_fini(&to);
	}
}

static void a_ticket_is_read_as_it_was_written(void **state)
{
	static const char *const wrong[] = { "",
		                             "1.2.3.4.5",
		                             "1.2.3.4.5.6.7",
		                             "1.2.3.4.5.",
		                             "1.2.3.4.5.x",
		                             "1..3.4.5.6",
		                             "1.2.3.4.5.18446744073709551616" };
	const struct pop3_ticket t = { 1, 2, 3, 4, 5, UINT64_MAX };
	struct pop3_ticket got;
	struct buffer word = { 0 };

	(void)state;
	pop3_ticket_write(&t, &word);
	assert_true(bytes_equal_str(buffer_bytes(&word), "1.2.3.4.5.18446744073709551615"));
	assert_true(pop3_ticket_parse(buffer_bytes(&word), &got));
	assert_memory_equal(&got, &t, sizeof(t));
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		assert_false(pop3_ticket_parse(bytes_of(wrong[i]), &got));
	buffer_fini(&word);
	assert_int_not_equal(pop3_ticket_hash(pop3_ticket_hash(0, 1), 2), pop3_ticket_hash(pop3_ticket_hash(0, 2), 1));
}

static void marks_are_told_in_ranges(void **state)
{
	static const uint32_t numbers[] = { 9, 1, 8, 10, 3, 200, 9 };
	static const uint32_t ranges[][2] = { { 1, 1 }, { 3, 1 }, { 8, 3 }, { 200, 1 } };
	struct pop3_marks m = { 0 };
	uint32_t first = 1, count = 0;

	(void)state;
	assert_true(pop3_marks_is_empty(&m));
	assert_false(pop3_marks_next(&m, 1, &first, &count));
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		pop3_marks_add(&m, numbers[i]);
	assert_false(pop3_marks_is_empty(&m));
	first = 1;
	for (size_t i = 0; i < sizeof(ranges) / sizeof(ranges[0]); i++) {
		assert_true(pop3_marks_next(&m, first + count, &first, &count));
		assert_int_equal(first, ranges[i][0]);
		assert_int_equal(count, ranges[i][1]);
	}
	assert_false(pop3_marks_next(&m, first + count, &first, &count));
	pop3_marks_fini(&m);
	assert_true(pop3_marks_is_empty(&m));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_answer_ends_where_it_ends),
		cmocka_unit_test(what_the_client_has_is_left_out),
		cmocka_unit_test(another_answer_than_before_is_noticed),
		cmocka_unit_test(a_line_without_end_is_no_answer),
		cmocka_unit_test(a_ticket_is_read_as_it_was_written),
		cmocka_unit_test(marks_are_told_in_ranges),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
