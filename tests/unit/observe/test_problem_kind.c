/* test_problem_kind.c - the rows of the table of problems, their titles, and the sentence about their effects. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "problem_kind.h"

#define LONG_SUBJECT "frontend1, frontend2, frontend3, frontend4, frontend5, frontend6, frontend7, frontend8"

static void check_title(const char *kind, struct problem_text (*make)(const char *, const char *))
{
	const struct problem_text usual = make(kind, "backenda1"), longest = make(kind, LONG_SUBJECT);
	const char *cut = strstr(longest.text, "frontend1");

	if (strlen(usual.text) > 60 || strpbrk(usual.text, "{}`") != NULL || strstr(usual.text, "...") != NULL)
		fail_msg("%s: %s", kind, usual.text);
	if (cut != NULL && strstr(cut, "frontend2") == NULL)
		fail_msg("%s leaves no room for its subject: %s", kind, longest.text);
}

static void each_row_has_short_titles(void **state)
{
	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++) {
		const struct problem_kind *row = problem_kind(id);

		assert_ptr_equal(problem_kind_named(row->name), row);
		assert_string_not_equal(row->title, row->end_title);
		check_title(row->name, problem_title);
		check_title(row->name, problem_end_title);
	}
}

static void a_critical_problem_has_an_effect(void **state)
{
	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++) {
		const struct problem_kind *row = problem_kind(id);

		if ((row->severities & AS_CRITICAL) != 0 && (row->effects | row->if_critical) == NO_EFFECT)
			fail_msg("%s", row->name);
	}
}

static void titles_name_their_subject(void **state)
{
	assert_string_equal(problem_title("host_down", "mx2").text, "Host mx2 is down");
	assert_string_equal(problem_end_title("host_down", "mx2").text, "Host mx2 is back");
	assert_string_equal(problem_page("host_down").text, "reference/problems.md#host_down");
	assert_string_equal(problem_title("mail_program_down", "front1/rspamd").text, "rspamd does not work on front1");
	assert_string_equal(problem_title("host_down", "{}%s\r\n").text, "Host {}%s?? is down");
	assert_string_equal(problem_title("host_down", LONG_SUBJECT).text,
	                    "Host frontend1, frontend2, frontend3, frontend4, ... is down");
}

static void a_cut_splits_no_character(void **state)
{
	char subject[101] = "x";

	for (size_t i = 1; i < 99; i += 2)
		memcpy(subject + i, "\xc3\xa4", 3);
	assert_non_null(strstr(problem_title("host_down", subject).text, "\xc3\xa4... is down"));
	assert_non_null(strstr(problem_title("host_down", subject + 1).text, "\xc3\xa4... is down"));
}

static void an_unknown_kind_promises_nothing(void **state)
{
	assert_string_equal(problem_title("tape_jammed", "a1").text, "Problem tape_jammed of a1");
	assert_string_equal(problem_end_title("tape_jammed", "").text, "Problem tape_jammed has ended");
	assert_string_equal(problem_page("tape_jammed").text, "reference/problems.md");
	assert_string_equal(problem_effect_sentence(problem_kind_named("tape_jammed")->effects).text,
	                    "It is not known whether all users are served. It is not known whether all mail is safe.");
}

static void the_worst_effects_make_the_sentence(void **state)
{
	assert_string_equal(problem_effect_sentence(NO_EFFECT).text, "Users are served, and no mail is lost.");
	assert_string_equal(problem_effect_sentence(USERS_UNKNOWN | USERS_SOME | USERS_SLOW).text,
	                    "Some users are affected. No mail is lost.");
	assert_string_equal(problem_effect_sentence(USERS_UNKNOWN | MAIL_DELAYED | MAIL_UNKNOWN).text,
	                    "It is not known whether all users are served. Mail may be delayed, and it is not known "
	                    "whether all of it is safe.");
	assert_string_equal(problem_effect_sentence(~0u).text,
	                    "Users are not served. Some mail may be lost or returned.");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_row_has_short_titles),
		cmocka_unit_test(a_critical_problem_has_an_effect),
		cmocka_unit_test(titles_name_their_subject),
		cmocka_unit_test(a_cut_splits_no_character),
		cmocka_unit_test(an_unknown_kind_promises_nothing),
		cmocka_unit_test(the_worst_effects_make_the_sentence),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
