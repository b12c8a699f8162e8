/* test_trace_search.c - the author and subject of a message, and the searches for them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "alloc.h"
#include "trace_header.h"
#include "trace_search.h"
#include "trace_sender.h"

static void headers_are_described(void **)
{
	static const struct {
		const char *message, *author, *subject;
	} cases[] = {
		{ "From: The Shop <News@shop.example>\r\nSubject: An\r\n\toffer \r\n\r\n", "News@shop.example",
		  "An offer" },
		{ "From: \"boss@bank.example\" <a@b.example>, c@d.example\r\n\r\n", "a@b.example", "" },
		{ "From: Team: a@b.example;\r\nSubject: =?iso-8859-1?Q?Gr=FC=DFe=0D=0Aaus?=\r\n\r\n", "a@b.example",
		  "Grüße aus" },
		{ "From: nobody:;\r\nSubject: caf\xe9\r\n\r\n", "", "café" },
		{ "To: a@b.example\r\n\r\nFrom: a@b.example\r\nSubject: in the body\r\n", "", "" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct arena a = { 0 };
		const struct trace_header header = trace_header_describe(bytes_of(cases[i].message), true, &a);

		assert_string_equal(arena_str(&a, header.author), cases[i].author);
		assert_string_equal(arena_str(&a, header.subject), cases[i].subject);
		arena_fini(&a);
	}
}

static void a_sender_includes_its_spellings_and_subdomains(void **)
{
	static const struct {
		const char *sender, *address;
		bool is_included;
	} cases[] = {
		{ "news@shop.example", "NEWS@Shop.Example", true },
		{ "news@shop.example", "news@mail.shop.example", false },
		{ "news@shop.example", "old.news@shop.example", false },
		{ "shop.example", "a@mail.SHOP.example", true },
		{ "@shop.example", "a@shop.example", true },
		{ "shop.example", "a@workshop.example", false },
		{ "shop.example", "shop.example@other.example", false },
		{ "shop.example", "\"a@shop.example\"@other.example", false },
		{ "BÜCHER.example", "a@xn--bcher-kva.example", true },
		{ "jörg@xn--bcher-kva.example", "JÖRG@bücher.example", true },
		{ "<>", "<>", true },
		{ "shop.example", "", false },
		{ "\xff.example", "a@\xff.example", true },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct buffer folded = { 0 };

		trace_sender_fold(bytes_of(cases[i].sender), &folded);
		if (trace_sender_includes(buffer_bytes(&folded), bytes_of(cases[i].address)) != cases[i].is_included)
			fail_msg("%s and %s", cases[i].sender, cases[i].address);
		buffer_fini(&folded);
	}
}

/* The first digit of each line that TERMS find in DIR. */
static void assert_found(const char *dir, const char *terms, const char *expected)
{
	struct trace_search s = { 0 };
	char times[16] = "";
	struct fault why;

	for (struct bytes rest = bytes_of(terms); rest.n > 0;)
		assert_true(trace_search_add(&s, bytes_cut(&rest, '\n')));
	assert_true(trace_search_run(&s, dir, &why));
	for (struct bytes rest = buffer_bytes(&s.found); rest.n > 0;)
		times[strlen(times)] = (char)bytes_cut(&rest, '\n').p[0];
	assert_string_equal(times, expected);
	assert_int_equal(s.oldest_us, 1);
	trace_search_fini(&s);
}

static void terms_find_their_lines(void **)
{
	static const char record[] =
		"1 mail.message.delivered id=A from=bounce@mail.shop.example author=News@shop.example .\n"
		"2 mail.message.judged from=<> author=news@shop.example subject=Gr%c3%bc%c3%9fe%20AUS%20K%c3%b6ln .\n"
		"3 mail.message.refused to=news@shop.example why=x%20author=news@shop.example%20subject=aus .\n"
		"4 mail.message.judged from=a@shop.example author=a@b%c3%bccher.example .\n"
		"5 mail.message.delivered author=news@shop.example subject=aus torn\n";
	char dir[] = "/tmp/roost-trace-XXXXXX", *path;
	struct trace_search s = { 0 };
	FILE *file;

	assert_non_null(mkdtemp(dir));
	path = must_printf("%s/0", dir);
	assert_non_null(file = fopen(path, "w"));
	assert_true(fputs(record, file) >= 0);
	assert_int_equal(fclose(file), 0);

	assert_found(dir, "sender NEWS@shop.example", "12");
	assert_found(dir, "sender @shop.example", "124");
	assert_found(dir, "sender xn--bcher-kva.example\nname A", "14");
	assert_found(dir, "from news@shop.example", "");
	assert_found(dir, "judged shop.example", "2");
	assert_found(dir, "subject aus%20k%c3%96ln", "2");
	assert_found(dir, "subject shop", "");

	assert_false(trace_search_add(&s, BYTES_LIT("sender")));
	assert_false(trace_search_add(&s, BYTES_LIT("sender a b")));
	assert_true(trace_search_add(&s, BYTES_LIT("subject a")));
	assert_false(trace_search_add(&s, BYTES_LIT("subject b")));
	trace_search_fini(&s);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(rmdir(dir), 0);
	free(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(headers_are_described),
		cmocka_unit_test(a_sender_includes_its_spellings_and_subdomains),
		cmocka_unit_test(terms_find_their_lines),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
