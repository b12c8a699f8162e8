/* Names and details of addresses, with several delimiters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "buffer.h"
#include "subaddress.h"

static void assert_text(struct bytes found, const char *wanted)
{
	if (!bytes_equal_str(found, wanted))
		fail_msg("\"%.*s\" instead of \"%s\"", BYTES_FMT(found), wanted);
}

static void bad_delimiters_are_refused_with_the_cause(void **state)
{
	static const struct {
		const char *value, *cause;
	} rows[] = {
		{ "+", NULL },       { "-+", NULL },    { "+-_.~", NULL }, { "", "must include +" },
		{ "-", "write +-" }, { "+ -", "only" }, { "+=", "only" },  { "+a", "only" },
		{ "+@", "only" },    { "+$", "only" },  { "+ä", "only" },  { "+--", "- twice" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why;

		assert_int_equal(subaddress_check_delimiters(bytes_of(rows[i].value), &why), rows[i].cause == NULL);
		if (rows[i].cause != NULL)
			assert_non_null(strstr(why.what, rows[i].cause));
	}
}

static void the_names_of_the_forms_get_shorter(void **state)
{
	static const struct {
		const char *address, *delimiters, *further;
	} rows[] = {
		{ "anna-shop@a.org", "+", "" },
		{ "anna@a-b.org", "+-.", "" },
		{ "anna-shop", "+-", "anna+shop " },
		{ "anna-lena-shop@a.org", "+-", "anna-lena+shop@a.org anna+lena-shop@a.org " },
		{ "anna-lena+x-y@a.org", "+-", "anna+lena+x-y@a.org " },
		{ "a_b-c@a.org", "-+_", "a_b+c@a.org a+b-c@a.org " },
		{ "anna-@a.org", "+-", "anna+@a.org " },
		{ "-folder@a.org", "+-", "" },
		{ "+my-folder@a.org", "+-", "" },
		{ "", "+-", "" },
	};
	struct arena a = { 0 };
	struct subaddress_forms forms;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer further = { 0 };

		forms = subaddress_forms(bytes_of(rows[i].address), bytes_of(rows[i].delimiters), &a);
		assert_text(forms.at[0], rows[i].address);
		for (size_t f = 1; f < forms.count; f++)
			buffer_addf(&further, "%.*s ", BYTES_FMT(forms.at[f]));
		assert_text(arena_adopt(&a, &further), rows[i].further);
	}
	forms = subaddress_forms(BYTES_LIT("a-b-c-d-e-f-g-h-i-j-k"), BYTES_LIT("+-"), &a);
	assert_int_equal(forms.count, SUBADDRESS_MAX_FORMS);
	assert_text(forms.at[1], "a-b-c-d-e-f-g-h+i-j-k");
	assert_text(forms.at[forms.count - 1], "a+b-c-d-e-f-g-h-i-j-k");
	arena_fini(&a);
}

static void a_known_name_is_not_split(void **state)
{
	static const struct {
		const char *address, *delimiters, *known, *name;
	} rows[] = {
		{ "mary-jane+x@a.org", "", "", "mary-jane" },
		{ "mary-jane+x@a.org", "+-", "anna", "mary" },
		{ "Anna-Lena@a.org", "+-", "anna-lena", "Anna-Lena" },
		{ "anna-lena-shop@a.org", "+-", "anna-lena", "anna-lena" },
		{ "anna-lenas@a.org", "+-", "anna-lena", "anna" },
		{ "anna-lena@a.org", "+", "anna", "anna-lena" },
		{ "+folder@a.org", "+-", "anna", "" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_text(subaddress_guess_name(bytes_of(rows[i].address), bytes_of(rows[i].delimiters),
		                                  bytes_of(rows[i].known)),
		            rows[i].name);
}

static void a_target_shows_where_the_detail_begins(void **state)
{
	static const struct {
		const char *address, *target, *name;
	} rows[] = {
		{ "sales-eu@a.org", "fred@b.org", "sales-eu" },
		{ "sales-eu@a.org", "fred+eu@b.org", "sales" },
		{ "sales-eu-x+y@a.org", "anna-lena+x+y", "sales-eu" },
		{ "anna+x@a.org", "anna+x@a.org", "anna" },
		{ "anna-@a.org", "anna+@a.org", "anna" },
		{ "a-b+c@a.org", "fred+other@a.org", "a-b" },
		{ "a+b@a.org", "", "a" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_text(subaddress_name_before_detail_of(bytes_of(rows[i].address), bytes_of(rows[i].target)),
		            rows[i].name);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bad_delimiters_are_refused_with_the_cause),
		cmocka_unit_test(the_names_of_the_forms_get_shorter),
		cmocka_unit_test(a_known_name_is_not_split),
		cmocka_unit_test(a_target_shows_where_the_detail_begins),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
