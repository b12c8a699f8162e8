/* test_sieve_check.c - errors in includes are found without a message. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "map.h"
#include "sieve_check.h"

static struct arena arena;
static struct map texts; /* name, with '/' before a global one -> text */
static unsigned lookups;

static void free_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

static const struct sieve_script *find(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	const char *text = map_get(&texts,
	                           bytes_of(arena_printf(&arena, "%s%.*s", is_global ? "/" : "", BYTES_FMT(name))));
	struct sieve_script *script = text == NULL ? NULL : sieve_compile(bytes_of(text), SIEVE_ALL_EXTENSIONS, why);

	lookups++;
	arena_on_free(&arena, free_script, script);
	return script;
}

static void put(const char *name, const char *text)
{
	(void)map_put(&texts, bytes_of(name), arena_printf(&arena, "require \"include\";\n%s", text));
}

/* The error; "": there is none. */
static const char *check(const char *name)
{
	static struct fault why;

	return sieve_check(bytes_of(name), false, find, NULL, &why) ? "" : why.what;
}

static int end(void **state)
{
	map_fini(&texts);
	arena_fini(&arena);
	lookups = 0;
	return 0;
}

static void errors_name_each_script_and_line(void **state)
{
	assert_string_equal(check("a"), "script \"a\" does not exist");
	put("a", "if true { keep; } else {\ninclude :global \"b\"; }");
	put("b", "keep;");
	assert_string_equal(check("a"), "script \"a\": line 3: global script \"b\" does not exist");
	put("/b", "\n\nsnooze;");
	assert_non_null(strstr(check("a"), "script \"a\": line 3: global script \"b\": line 4: "));
	put("/b", "include :optional \"c\";");
	assert_string_equal(check("a"), "");
	put("c", "snooze;");
	assert_non_null(strstr(check("a"), "script \"c\": line 2: "));
}

static void a_cycle_needs_once(void **state)
{
	put("a", "include \"b\"; include \"b\";");
	put("b", "include :once \"a\";");
	assert_string_equal(check("a"), "");
	put("b", "include \"a\";");
	assert_non_null(strstr(check("a"), "line 2: script \"a\" includes itself"));
}

static void each_script_is_read_once_and_limits_apply(void **state)
{
	struct buffer all = { 0 };

	for (int i = 0; i <= SIEVE_INCLUDE_DEPTH_MAX; i++)
		put(arena_printf(&arena, "%d", i + 1), arena_printf(&arena, "include \"%d\"; include \"%d\";", i, i));
	put("0", "keep;");
	assert_string_equal(check("10"), "");
	assert_int_equal(lookups, 11);
	assert_non_null(strstr(check("11"), "nested more than 10 deep"));
	for (int i = 0; i <= SIEVE_INCLUDED_MAX; i++) {
		put("most", arena_str(&arena, buffer_bytes(&all)));
		put(arena_printf(&arena, "part%d", i), "keep;");
		buffer_addf(&all, "include \"part%d\";", i);
	}
	put("more", arena_str(&arena, buffer_bytes(&all)));
	buffer_fini(&all);
	assert_string_equal(check("most"), "");
	assert_non_null(strstr(check("more"), "more than 255 scripts"));
}

static const char *check_for_events(const char *text)
{
	static struct fault why;

	put("a", text);
	return sieve_check_for_events(BYTES_LIT("a"), false, find, NULL, &why) ? "" : why.what;
}

static void events_forbid_what_needs_a_delivery(void **state)
{
	assert_string_equal(check_for_events("require \"envelope\"; keep;"), "");
	assert_string_equal(
		check_for_events("require \"envelope\"; if true {\nif anyof (false, not envelope \"to\" \"x\") { } }"),
		"script \"a\": line 3: \"envelope\" cannot be used at an IMAP event");
	assert_string_equal(check("a"), "");
	put("b", "require \"vacation\";");
	assert_non_null(strstr(check_for_events("include \"b\";"), "script \"b\": \"vacation\" cannot"));
	assert_string_equal(check_for_events(
				    "require \"environment\"; if environment \"location\" \"MDA\" { include \"b\"; }"),
	                    "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(errors_name_each_script_and_line, end),
		cmocka_unit_test_teardown(events_forbid_what_needs_a_delivery, end),
		cmocka_unit_test_teardown(a_cycle_needs_once, end),
		cmocka_unit_test_teardown(each_script_is_read_once_and_limits_apply, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
