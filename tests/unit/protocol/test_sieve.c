/* test_sieve.c - the Sieve language, the mail that it composes, and its limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sieve_lib.h"
#include "sieve_rows.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define TEXT(...) arena_printf(&w.arena, __VA_ARGS__)
#define REPLIES "vacation 'ann@a.test';keep"

static struct world w;
static unsigned mismatches; /* so that one run shows all rows that fail */

static int begin(void **state)
{
	world_init(&w);
	mismatches = 0;
	return 0;
}

static int end(void **state)
{
	arena_fini(&w.arena);
	return mismatches > 0 ? -1 : 0;
}

static char *replaced(char *text, char from, char to)
{
	for (char *c = text; *c != 0; c++)
		*c = *c == from ? to : *c;
	return text;
}

static char *repeated(const char *text, size_t count)
{
	size_t n = strlen(text);
	char *all = arena_zalloc(&w.arena, n * count + 1);

	while (count-- > 0)
		memcpy(all + n * count, text, n);
	return all;
}

static struct sieve_script *compile(const char *script)
{
	struct buffer b = { 0 };
	struct sieve_script *s;

	if (script[0] != '!')
		world_require_all(&b);
	buffer_add_str(&b, replaced(TEXT("%s", script + (script[0] == '!')), '\'', '"'));
	s = sieve_compile(buffer_bytes(&b), SIEVE_ALL_EXTENSIONS, &w.why);
	buffer_fini(&b);
	return s;
}

static void expect(const char *script, const char *want)
{
	struct sieve_script *s = compile(script);
	const char *got = replaced(s == NULL ? TEXT("refused: %s", w.why.what) : world_run(&w, &s, 1), '"', '\'');
	const char *part = strstr(want, ": ");

	if (part == NULL ? strcmp(got, want) == 0
	                 : strncmp(got, want, (size_t)(part - want)) == 0 && strstr(got, part + 2) != NULL)
		return;
	print_error("%.200s\n  wanted %s\n  got    %s\n", script, want, got);
	mismatches++;
}

static void expect_test(const char *test, bool holds)
{
	expect(TEXT("if %s { discard; }", test), holds ? "discard" : "keep");
}

static void add_fields(const char *fields)
{
	w.in.message = bytes_of(TEXT("%s\r\n%s", fields, MAIL));
}

static void expect_in_mail(const char *part)
{
	const char *text = arena_str(&w.arena, w.result.actions[0].text);

	if (strstr(text, part) == NULL)
		fail_msg("%s is not in %s", part, text);
}

static void tests_hold_as_their_rfcs_say(void **state)
{
	for (size_t i = 0; i < COUNT(conditions); i++)
		expect_test(conditions[i].test, conditions[i].holds);
	w.in.sender = BYTES_NONE;
	expect_test("allof (envelope :domain 'from' '', envelope :count 'eq' 'from' '0')", true);
	w.in.message = BYTES_LIT("A: b\r\n");
	expect_test("anyof (body :contains '', size :over 6, size :under 6)", false);
}

static void commands_act_as_their_rfcs_say(void **state)
{
	for (size_t i = 0; i < COUNT(scripts); i++)
		expect(scripts[i].script, scripts[i].want);
}

static void scores_come_from_the_first_field(void **state)
{
	static const char *const rows[][2] = {
		{ "X-Spam: Yes, score=5.75 required=5", "allof (spamtest '6', spamtest :percent '57')" },
		{ "X-Spam: -12.5", "spamtest '1'" },
		{ "X-Spam: 99999999999999999999999\r\nX-Spam: 0", "spamtest '10'" },
		{ "X-Virus: Clean", "virustest '1'" },
		{ "X-Virus: Infected (Test.1)", "virustest '5'" },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		add_fields(rows[i][0]);
		expect_test(rows[i][1], true);
	}
}

static void an_action_has_the_header_of_its_moment(void **state)
{
	w.in.message = BYTES_LIT("A: 1\r\nA: 2\r\n x\r\nA: 3\r\n\r\nbody\r\n");
	expect("fileinto :copy 'A'; deleteheader :index 1 :last 'a'; deleteheader 'a' '1';"
	       "addheader 'B' 'x\nC: y'; addheader :last 'D' 'ä';",
	       "fileinto 'A';keep");
	assert_int_equal(w.result.actions[0].header.n, 0);
	assert_string_equal(arena_str(&w.arena, w.result.actions[1].header),
	                    "B: x C: y\r\nA: 2\r\n x\r\nD: =?UTF-8?B?w6Q=?=\r\n\r\n");
}

static void scripts_cannot_add_the_fields_of_the_site(void **state)
{
	w.in.message = BYTES_LIT("A: 1\r\n\r\nbody\r\n");
	expect("addheader 'x-roost-redirected-by' 'b@c'; addheader 'X-Roost-Probe' '1'; addheader 'B' '2';"
	       "addheader 'Authentication-Results' 'mx; dmarc=pass';",
	       "keep");
	assert_string_equal(arena_str(&w.arena, w.result.actions[0].header), "B: 2\r\nA: 1\r\n\r\n");

	w.in.message = BYTES_LIT("Authentication-Results: mx\r\nX-Roost-Verified-From: a@b\r\n\r\nbody\r\n");
	expect("redirect 'x@y';", "redirect 'x@y'");
	assert_non_null(mime_field(w.result.actions[0].header, "X-Roost-Verified-From").p);
	w.in.is_imap_event = true;
	expect("!redirect 'x@y';", "redirect 'x@y'");
	assert_null(mime_field(w.result.actions[0].header, "X-Roost-Verified-From").p);
	assert_null(mime_field(w.result.actions[0].header, "Authentication-Results").p);
	assert_non_null(mime_field(w.result.actions[0].header, "X-Roost-Imap-Event").p);
}

static void a_generated_message_id_has_the_domain_of_the_author(void **state)
{
	expect("notify :from 'me@c.test' 'mailto:x@y';", "notify 'x@y';keep");
	assert_string_equal(arena_str(&w.arena, mime_field(w.result.actions[0].text, "Message-ID")),
	                    " <sieve-0-u.b.test@c.test>");
}

static void a_redirect_that_comes_back_is_left_out(void **state)
{
	expect("redirect 'x@y';", "redirect 'x@y'");
	w.in.message = w.result.actions[0].header;
	assert_null(mime_field(w.in.message, "Return-Path").p);
	assert_true(bytes_equal(w.result.actions[0].sender, w.in.sender));
	expect("deleteheader 'X-Roost-Redirected-By'; redirect 'z@y'; fileinto 'A';",
	       "log 'redirect loop: this user has redirected the message before';keep;fileinto 'A'");
	w.in.address = BYTES_LIT("x@y");
	expect("redirect 'z@y';", "redirect 'z@y'");
	add_fields(TEXT("%sA: b", repeated("Received: by x\r\n", 49)));
	expect("redirect :copy 'z@y'; fileinto 'A';",
	       "log 'redirect loop: the message has too many Received fields';fileinto 'A'");
}

static void vacation_answers_only_people_who_wrote_to_the_user(void **state)
{
	static const char *const fields[] = { "List-Id: <l>", "Precedence: Bulk", "X-Auto-Response-Suppress: DR, OOF",
		                              "Auto-Submitted: auto-generated" };
	static const char *const senders[] = { "",           "MAILER-DAEMON@x", "owner-l@x", "l-request@x",
		                               "bob@b.test", "a\r\nb@x" };

	for (size_t i = 0; i < COUNT(fields); i++) {
		add_fields(fields[i]);
		expect("vacation :fcc 'Sent' 'a';", "keep");
	}
	expect("notify 'mailto:a@x';", "keep");
	w.in.message = BYTES_LIT("Auto-Submitted: No (a person)\r\nCc: alias@x\r\n\r\n");
	expect("vacation 'a';", "keep");
	expect("vacation :addresses 'Alias@x' 'a';", REPLIES);
	expect_in_mail("From: alias@x\r\nSubject: Automated reply\r\n");
	for (size_t i = 0; i < COUNT(senders); i++) {
		w.in.sender = bytes_of(senders[i]);
		expect("vacation :addresses 'alias@x' 'a';", "keep");
	}
}

static void vacation_answers_once_in_its_period(void **state)
{
	expect("vacation :seconds 0 'a';", REPLIES);
	assert_int_equal(w.result.memory_count, 0);
	expect("vacation :days 8000000000G '${a}';", REPLIES);
	assert_int_equal(w.result.memories[0].seconds, w.options.vacation_max_s);
	w.before = w.result;
	expect("set 'a' 'x'; vacation '${a}';", "keep");
	expect("vacation 'b';", REPLIES);
	w.options.vacation_min_s = 60;
	expect("vacation :seconds 1 :handle 'h' 'a';", REPLIES);
	assert_int_equal(w.result.memories[0].seconds, 60);
	w.before = w.result;
	w.in.sender = BYTES_LIT("ANN@a.test");
	expect("vacation :handle 'h' 'b';", "keep");
	w.in.sender = BYTES_LIT("x@y");
	expect("vacation :handle 'h' 'b';", "vacation 'x@y';keep");
}

static void composed_mail_is_valid(void **state)
{
	const char *word = repeated("x", 3000);

	expect("vacation :from 'Bö <b@x>' :subject 'a\nBcc: c@x' 'ä${hex:00 0d}b \n';", REPLIES);
	assert_int_equal(w.result.actions[0].sender.n, 0);
	expect_in_mail("Date: Mon, 02 Mar 2026 13:00:00 +0100\r\nFrom: =?UTF-8?B?QsO2?= <b@x>\r\n");
	expect_in_mail("In-Reply-To: <1@a.test>\r\nReferences: <0@a.test>\r\n <1@a.test>\r\n");
	expect_in_mail("quoted-printable\r\n\r\n=C3=A4\r\nb=20\r\n");
	expect("vacation :mime 'Bcc: c@x\nContent-Type: text/html\n\n<p>';", REPLIES);
	expect_in_mail("\r\nContent-Type: text/html\r\n\r\n<p>\r\n");
	expect(TEXT("vacation :from '%s <b@x>' :subject '%s' '%s';", word, word, word), REPLIES);
	expect("notify :options 'a@x' :message '$5 $FROM$ $env-from$$text[3]$ $from';", "notify 'a@x';keep");
	expect_in_mail("\r\n\r\n$5 \"Lee, Ann\" <Ann@A.test> ann@a.testGr $from\r\n");
	expect("notify :message 'm' 'mailto:a@x?subject=s&body=b%0A%00c&from=e@x';", "notify 'a@x';keep");
	expect_in_mail("Auto-Submitted: auto-notified; owner-email=\"bob@b.test\"\r\n");
	expect_in_mail("From: bob@b.test\r\nSubject: m\r\n");
	expect_in_mail("\r\n\r\nb\r\nc\r\n");
}

static void duplicate_knows_only_earlier_runs(void **state)
{
	expect_test("anyof (duplicate, duplicate, duplicate :header 'x-none')", false);
	assert_int_equal(w.result.memory_count, 1);
	assert_int_equal(w.result.memories[0].seconds, w.options.duplicate_max_s);
	w.before = w.result;
	expect_test("duplicate :uniqueid '<1@a.test>'", true);
	assert_int_equal(w.result.memory_count, 0);
	expect_test("duplicate :last", true);
	assert_true(w.result.memories[0].was_known);
	expect_test("anyof (duplicate :handle 'h', duplicate :seconds 0)", false);
}

static void scripts_follow_each_other_while_they_keep(void **state)
{
	struct sieve_script *all[] = { compile("addheader 'A' 'b'; keep :flags 'f';"), compile("stop;"),
		                       compile("if exists 'a' { fileinto 'A'; }"), compile("keep;") };

	assert_string_equal(world_run(&w, all, COUNT(all)), "fileinto :flags \"f\" \"A\"");
	assert_string_equal(world_run(&w, NULL, 0), "keep");
}

static void a_copy_by_an_earlier_script_allows_reject(void **state)
{
	struct sieve_script *all[] = { compile("fileinto :copy 'A'; redirect :copy 'x@y';"), compile("reject 'no';") };

	assert_string_equal(world_run(&w, all, COUNT(all)), "fileinto \"A\";redirect \"x@y\";reject \"no\"");
	expect("fileinto :copy 'A'; reject 'no';", "error: does not go with");
	expect("notify :fcc 'A' 'mailto:a@x'; reject 'no';", "notify 'a@x';fcc 'A';reject 'no'");
}

static void extensions_can_be_disabled(void **state)
{
	sieve_extensions_t set;
	struct sieve_script *s;

	assert_false(sieve_extensions_read(BYTES_LIT("fileinto nonsense"), &set, &w.why));
	assert_true(sieve_extensions_read(BYTES_LIT("reject notify snooze"), &set, &w.why));
	assert_null(sieve_compile(BYTES_LIT("require \"body\";"), set, &w.why));
	s = sieve_compile(BYTES_LIT("require [\"ereject\", \"enotify\"];"), set, &w.why);
	assert_non_null(s);
	sieve_script_free(&s);
}

static void large_and_odd_scripts_work_or_say_why(void **state)
{
	expect(TEXT("%sdiscard;", repeated("if header :is 'cc' 'somebody' { stop; }\n", 26500)), "discard");
	expect(TEXT("%sdiscard;%s", repeated("if true {", 64), repeated("}", 64)), "discard");
	expect(repeated("if true {", 1000), "refused: nested");
	expect(TEXT("if %s true { }", repeated("not ", 1000)), "refused: nested");
	expect(repeated("if string :regex '' '(ab){1000}' { }", 100), "refused: too much memory");
	assert_null(sieve_compile(BYTES_LIT("\xff\xfek\0e\0"), 0, &w.why));
	assert_non_null(strstr(w.why.what, "UTF-16"));
	assert_null(sieve_compile(BYTES_LIT("keep;\n#\0"), 0, &w.why));
	assert_string_equal(w.why.what, "line 2: the script has a NUL byte");
}

static void work_and_memory_are_bounded(void **state)
{
	static const char *const exploding[] = { "(a+)+$", "a*a*a*[bc]", "a*+[bc]", "a{30000}|c" };

	add_fields(TEXT("%sA: %s!", repeated("X-Many: b\r\n", 10000), repeated("a", 20000)));
	expect_test("header :count 'eq' 'x-many' '10000'", true);
	expect_test(TEXT("header :matches 'a' '%sb'", repeated("*a", 100)), false);
	expect(TEXT("if header :matches 'a' '*%sb' { }", repeated("a", 5000)), "error: too many steps");
	for (size_t i = 0; i < COUNT(exploding); i++)
		expect(TEXT("if header :regex 'a' '%s' { }", exploding[i]), "error: too many steps");
	assert_int_equal(w.outcome, SIEVE_OUT_OF_STEPS);
	w.options.max_steps = UINT64_MAX;
	expect(repeated("set 'a' 'x${a}${a}';", 1000), "error: too much memory");
	assert_int_equal(w.outcome, SIEVE_ERROR);
}

static void deep_mail_costs_steps_at_each_level(void **state)
{
	const char *header = "";

	for (int i = 0; i < 90; i++)
		header = TEXT("%sContent-Type: multipart/mixed; boundary=%d\r\n\r\n--%d\r\n", header, i, i);
	w.in.message = bytes_of(TEXT("%s\r\n%s", header, repeated("x\r\n", 15000)));
	expect("foreverypart { }", "error: too many steps");
	w.options.max_steps *= 2;
	expect_test("body :matches 'x*'", true);
	expect(TEXT("%s%s", repeated("foreverypart {", 9), repeated("}", 9)), "error: too many steps");
}

/* The words begin near the boundaries of the index's blocks. Half of them have another last letter than the text. */
static void many_words_are_found_as_one_is(void **state)
{
	static const char *const comparators[] = { "i;ascii-casemap", "i;octet", "i;unicode-casemap" };
	static const size_t lengths[] = { 1, 2, 3, 4, 9, 16, 17, 40, 1024, 1025, 2100 };
	unsigned seed = 82;
	char text[7001] = "";

	for (size_t round = 0; round < 900; round++) {
		const size_t size = 4300 + (size_t)rand_r(&seed) % 2700, length = lengths[round % COUNT(lengths)];
		const size_t at = round % 7 == 0 ? size - length
		                                 : (round / 2 % 2 + 1) * 1024 - (size_t)rand_r(&seed) % 20;
		const char *comparator = comparators[round % COUNT(comparators)];
		char *word;
		bool want;

		for (size_t i = 0; i < size; i++)
			text[i] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJ@[0123456789"[rand_r(&seed) % 48];
		text[size] = '\0';
		word = arena_str(&w.arena, bytes_make(text + at, length));
		word[length - 1] = round % 2 == 0 ? word[length - 1] : (char)('a' + rand_r(&seed) % 26);
		word[0] = round % 5 == 0 ? (char)ascii_upper((uint8_t)word[0]) : word[0];
		want = (strcmp(comparator, "i;octet") == 0 ? strstr(text, word) : strcasestr(text, word)) != NULL;
		w.in.message = bytes_of(TEXT("Subject: x\r\n\r\n%s", text));
		expect_test(TEXT("body :comparator '%s' :contains ['---', '+++', '===', '%s']", comparator, word),
		            want);
		expect_test(TEXT("anyof (%s body :comparator '%s' :contains '%s')",
		                 repeated("body :contains '---',", 4), comparator, word),
		            want);
	}
}

/* Reading the body for each word would take a million steps. */
static void many_words_do_not_read_the_body_again(void **state)
{
	w.in.message = bytes_of(TEXT("Subject: x\r\n\r\n%sJackpot", repeated("The minutes of Thursday.\r\n", 4000)));
	w.options.max_steps = 150000;
	expect_test(TEXT("body :contains [%s 'jackpot']", repeated("'lottery',", 80)), true);
	expect_test(TEXT("anyof (%s body :contains 'jackpot')", repeated("body :contains 'lottery',", 80)), true);
}

static void a_run_can_end_at_any_step(void **state)
{
	for (size_t i = 0; i < COUNT(scripts); i++) {
		struct sieve_script *s = compile(scripts[i].script);
		enum sieve_outcome outcome = SIEVE_OUT_OF_STEPS;

		for (w.options.max_steps = 0; s != NULL && outcome == SIEVE_OUT_OF_STEPS; w.options.max_steps++) {
			outcome = sieve_run(&(const struct sieve_script *){ s }, 1, &w.in, &w.arena, &w.result, &w.why);
			arena_fini(&w.arena);
		}
		assert_int_equal(outcome == SIEVE_ERROR, strncmp(scripts[i].want, "error", 5) == 0);
		sieve_script_free(&s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(tests_hold_as_their_rfcs_say, begin, end),
		cmocka_unit_test_setup_teardown(commands_act_as_their_rfcs_say, begin, end),
		cmocka_unit_test_setup_teardown(scores_come_from_the_first_field, begin, end),
		cmocka_unit_test_setup_teardown(an_action_has_the_header_of_its_moment, begin, end),
		cmocka_unit_test_setup_teardown(scripts_cannot_add_the_fields_of_the_site, begin, end),
		cmocka_unit_test_setup_teardown(a_generated_message_id_has_the_domain_of_the_author, begin, end),
		cmocka_unit_test_setup_teardown(a_redirect_that_comes_back_is_left_out, begin, end),
		cmocka_unit_test_setup_teardown(vacation_answers_only_people_who_wrote_to_the_user, begin, end),
		cmocka_unit_test_setup_teardown(vacation_answers_once_in_its_period, begin, end),
		cmocka_unit_test_setup_teardown(composed_mail_is_valid, begin, end),
		cmocka_unit_test_setup_teardown(duplicate_knows_only_earlier_runs, begin, end),
		cmocka_unit_test_setup_teardown(scripts_follow_each_other_while_they_keep, begin, end),
		cmocka_unit_test_setup_teardown(a_copy_by_an_earlier_script_allows_reject, begin, end),
		cmocka_unit_test_setup_teardown(extensions_can_be_disabled, begin, end),
		cmocka_unit_test_setup_teardown(large_and_odd_scripts_work_or_say_why, begin, end),
		cmocka_unit_test_setup_teardown(work_and_memory_are_bounded, begin, end),
		cmocka_unit_test_setup_teardown(deep_mail_costs_steps_at_each_level, begin, end),
		cmocka_unit_test_setup_teardown(many_words_are_found_as_one_is, begin, end),
		cmocka_unit_test_setup_teardown(many_words_do_not_read_the_body_again, begin, end),
		cmocka_unit_test_setup_teardown(a_run_can_end_at_any_step, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
