/* test_imap_again.c - an answer that is cut anywhere, once or twice, and sent again: the client has it once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "buffer.h"
#include "fe_imap_again.h"
#include "imap_response.h"

#define ANSWER \
	"* VANISHED (EARLIER) 9\r\n" \
	"* 3 FETCH (FLAGS () BODY[HEADER] {4}\r\nab\r\n BODY[TEXT] {10}\r\n0123456789 UID 7)\r\n" \
	"* 4 FETCH (UID 8 BODY[] {0}\r\n)\r\n" \
	"* 12 FETCH (UID 20)\r\n" \
	"* LIST () \"/\" {3}\r\nbox\r\n" \
	"* 13 FETCH (UID 21 BODY[] {6}\r\n* 9 F\n FLAGS (\\Seen))\r\n"

/* Hand the beginning of TEXT to A, of N bytes, in pieces of at most PIECE, and what A lets pass to CLIENT. False: A
 * cannot go on. */
static bool feed(struct fe_answer *a, struct bytes text, size_t n, size_t piece, struct buffer *client)
{
	bool in_response = false;

	for (size_t at = 0; at < text.n;) {
		struct fe_segment seg = { .is_first = !in_response };
		uint64_t left;
		size_t length;

		assert_true(imap_response_segment(bytes_from(text, at), &length, &seg.has_more, &left));
		if (at + length > n)
			return true; /* lines come whole */
		seg.text = bytes_sub(text, at, length);
		seg.literal = left;
		switch (fe_answer_segment(a, &seg)) {
		case FE_AGAIN_FAIL:
			return false;
		case FE_AGAIN_PASS:
			buffer_add(client, seg.text);
			break;
		case FE_AGAIN_DROP:
			break;
		}
		in_response = seg.has_more;
		for (at += length; left > 0 && at < n;) {
			struct bytes part = bytes_sub(text, at, left < piece ? (size_t)left : piece);

			part = bytes_sub(part, 0, n - at);
			at += part.n;
			left -= part.n;
			fe_answer_literal(a, &part);
			buffer_add(client, part);
		}
		if (left > 0)
			return true;
	}
	return true;
}

static void cut_everywhere(struct bytes all)
{
	for (size_t first = 0; first <= all.n; first++) {
		for (size_t second = 0; second <= all.n; second++) {
			struct fe_answer a = { 0 };
			struct buffer client = { 0 };

			assert_true(feed(&a, all, first, 3, &client));
			assert_true(fe_answer_lost(&a));
			assert_true(feed(&a, all, second, 4, &client));
			assert_true(fe_answer_lost(&a));
			assert_true(feed(&a, all, all.n, 100, &client));
			assert_true(fe_answer_is_whole(&a));
			assert_int_equal(client.n, all.n);
			assert_memory_equal(client.p, all.p, all.n);
			buffer_fini(&client);
		}
	}
}

static void a_client_has_each_octet_once_wherever_it_is_cut(void **state)
{
	(void)state;
	cut_everywhere(BYTES_LIT(ANSWER));
	/* The newest message first. */
	cut_everywhere(
		BYTES_LIT("* 7 FETCH (BODY[] {3}\r\nabc)\r\n* 5 FETCH (UID 9)\r\n* 2 FETCH (BODY[] {3}\r\nabc)\r\n"));
}

static void a_message_that_has_changed_its_flags_goes_on(void **state)
{
	struct bytes before = BYTES_LIT("* 1 FETCH (FLAGS () BODY[] {5}\r\nabcde)\r\n");
	struct bytes after = BYTES_LIT("* 1 FETCH (FLAGS (\\Seen) BODY[] {5}\r\nabcde)\r\n");
	struct fe_answer a = { 0 };
	struct buffer client = { 0 };

	(void)state;
	assert_true(feed(&a, before, before.n - 5, 100, &client));
	assert_true(fe_answer_lost(&a));
	assert_true(feed(&a, after, after.n, 2, &client));
	assert_true(fe_answer_is_whole(&a) && client.n == before.n);
	assert_memory_equal(client.p, before.p, before.n);
	buffer_fini(&client);
}

static void what_is_not_there_any_more_cannot_go_on(void **state)
{
	static const char *const others[] = {
		"* 2 FETCH (BODY[] {5}\r\nabcde)\r\n", /* the message is gone */
		"* 1 FETCH (BODY[] {6}\r\nabcdef)\r\n",
		"* 1 FETCH (UID 7)\r\n",
	};
	struct bytes before = BYTES_LIT("* 1 FETCH (BODY[] {5}\r\nabcde)\r\n");

	(void)state;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
		struct fe_answer a = { 0 };
		struct buffer client = { 0 };

		assert_true(feed(&a, before, before.n - 5, 100, &client));
		assert_true(fe_answer_lost(&a));
		assert_false(fe_answer_is_whole(&a));
		assert_false(feed(&a, bytes_of(others[i]), SIZE_MAX, 100, &client));
		buffer_fini(&client);
	}
}

static void a_line_that_is_cut_cannot_go_on(void **state)
{
	const struct fe_segment seg = {
		.text = BYTES_LIT("* SEARCH 1 2"), .is_first = true, .has_more = true, .is_piece = true
	};
	struct fe_answer a = { 0 };

	(void)state;
	assert_int_equal(fe_answer_segment(&a, &seg), FE_AGAIN_PASS);
	assert_false(fe_answer_lost(&a));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_client_has_each_octet_once_wherever_it_is_cut),
		cmocka_unit_test(a_message_that_has_changed_its_flags_goes_on),
		cmocka_unit_test(what_is_not_there_any_more_cannot_go_on),
		cmocka_unit_test(a_line_that_is_cut_cannot_go_on),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
