/* test_sieve_language.c - Sieve as users and their editors write it: characters beyond ASCII, long texts and lists,
 * addresses with comments, and what Cyrus accepts. In scripts, a backtick stands for a quote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mime_syntax.h"
#include "sieve_lib.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define TEXT(...) arena_printf(&w.arena, __VA_ARGS__)
#define REQUIRE \
	"require [`body`, `regex`, `fileinto`, `vacation`, `editheader`, `notify`, `enotify`, `relational`, `copy`," \
	"`imap4flags`, `vnd.cyrus.log`, `comparator-i;unicode-casemap`];"
#define VARIABLES "require `variables`;"
#define UNICODE ":comparator `i;unicode-casemap`"
#define OCTET ":comparator `i;octet`"

static struct world w;

static int begin(void **state)
{
	world_init(&w);
	return 0;
}

static int end(void **state)
{
	arena_fini(&w.arena);
	return 0;
}

static char *replaced(char *text, char from, char to)
{
	for (char *c = text; (c = strchr(c, from)) != NULL;)
		*c = to;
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

static const char *run(const char *script)
{
	struct sieve_script *s = sieve_compile(bytes_of(replaced(TEXT(REQUIRE "%s", script), '`', '"')),
	                                       SIEVE_ALL_EXTENSIONS, &w.why);

	return replaced(s == NULL ? TEXT("refused: %s", w.why.what) : world_run(&w, &s, 1), '"', '`');
}

static void expect_part(const char *text, const char *part)
{
	if (strstr(text, part) == NULL)
		fail_msg("%s is not in %.2000s", part, text);
}

static void expect_test(const char *test, bool holds)
{
	const char *got = run(TEXT("if %s { discard; }", test));

	if (strcmp(got, holds ? "discard" : "keep") != 0)
		fail_msg("%.200s: %s", test, got);
}

static void set_body(const char *body)
{
	w.in.message = bytes_of(TEXT("To: bob@b.test\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n%s", body));
}

static void tests_match_characters(void **state)
{
	static const struct {
		const char *text, *match, *key;
		bool holds;
	} rows[] = {
		{ "café", ":regex", "[äöü]|[а-я]", false },
		{ "café", ":regex", "^caf.$", true },
		{ "café", ":regex " OCTET, "^.{4}$", true },
		{ "CAFÉ", ":regex " OCTET, "CAFé", false },
		{ "СКИДКА", ":regex", "^[а-я]+$", true },
		{ "café", ":regex", "^\\\\w+$", false },
		{ "café", ":regex " UNICODE, "^\\\\w+$", true },
		{ "🎁!", ":regex", "^[\\\\x{1F300}-\\\\x{1FAFF}]!", true },
		{ "a\xff\xc3 caf\xe9 z", ":regex", "^a...caf[é] z$", true },
		{ "é", ":regex", "^\xe9$", true },
		{ "a-b.c", ":regex", "^[\\\\w-.]+$", true },
		{ "a-b_c", ":regex", "^[[:alpha:]-_]+$", true },
		{ "my", ":regex", "\\\\m\\\\y", true },
		{ "ab", ":regex", "a+(?i)", true },
		{ "nooooo", ":regex", "(.)\\\\1{4}", true },
		{ "é", ":matches", "?", false },
		{ "é", ":matches " UNICODE, "?", true },
		{ "xe\xcc\x81y", ":matches " UNICODE, "X?Y", true },
		{ "é", ":matches " UNICODE, "*?\?", false },
		{ "ab", ":matches " UNICODE, "a＊", false },
		{ "a＊", ":matches " UNICODE, "A＊", true },
		{ "Ελλάδα", ":is " UNICODE, "ΕΛΛΆΔΑ", true },
		{ "Mu\xcc\x88ller", ":contains " UNICODE, "MÜLL", true },
		{ "M\xfcller", ":is " UNICODE, "MÜLLER", true },
		{ "Muller", ":is " UNICODE, "Müller", false },
		{ "б", ":value `lt` " UNICODE, "В", true },
		{ "", ":matches " UNICODE, "*", true },
	};

	for (size_t i = 0; i < COUNT(rows); i++) {
		set_body(rows[i].text);
		expect_test(TEXT("body :raw %s `%s`", rows[i].match, rows[i].key), rows[i].holds);
	}
}

static void mapped_text_counts_as_memory(void **state)
{
	w.options.max_steps = 50000000;
	set_body(repeated("\xef\xb7\xba", 900000));
	expect_part(run("if body :raw :contains " UNICODE " `a` { }"), "too much memory");
}

static void match_variables_hold_the_original_characters(void **state)
{
	assert_string_equal(run(VARIABLES "if string :regex `Øre für 5€` `(x)?f(.)r (.*)` { log `${1}|${2}|${3}`; }"),
	                    "log `|ü|5€`;keep");
	assert_string_equal(run(VARIABLES "if string :regex `\xe4\xe4 ö!` ` (.)` { log `${1}`; }"), "log `ö`;keep");
	assert_string_equal(run(VARIABLES "if string :matches " UNICODE " `[Übung] ﬁne été` `[ü*] * ?t*`"
	                                  "{ log `${1}|${2}|${3}|${4}`; }"),
	                    "log `bung|ﬁne|é|é`;keep");
}

static void everyday_expressions_take_linear_time(void **state)
{
	static const char *const patterns[] = {
		"invoice.*due [0-9]+",    "(?ms)invoice(?-i:.*)void",
		"invoice.+sent.+overdue", "(invoice|bill).*?(paid|void)",
		"(.|\\\\n)*unsubscribe",  "we[^#]*sent[\\\\s\\\\S]*#",
		"(\\\\w+\\\\s*)+!",       "([0-9]{1,3}[.]){3}x|the.*zoo",
	};
	const char *text = repeated("We have sent the invoice to Zürich.\r\n", 1000);

	w.options.max_steps = 40 * strlen(text);
	for (size_t i = 0; i < COUNT(patterns); i++) {
		set_body(text);
		expect_test(TEXT("body :regex `%s`", patterns[i]), false);
		set_body(TEXT("%s due 7, overdue, void, unsubscribe # zoo!", text));
		expect_test(TEXT("body :regex `%s`", patterns[i]), true);
	}
}

static const char *random_item(uint32_t *seed, const char *const *items, size_t count)
{
	*seed = *seed * 1103515245 + 12345;
	return items[(*seed >> 16) % count];
}

static const char *random_pattern(uint32_t *seed, int depth)
{
	static const char *const atoms[] = { "a", "b", "c", ".", "[ab]", "[^a]", "(", "(", "|", "^", "$" };
	static const char *const repeats[] = { "", "", "", "*", "*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{2,}" };
	const char *pattern = "";

	for (int i = 0; i < 4 - depth; i++) {
		const char *atom = random_item(seed, atoms, COUNT(atoms));

		if (atom[0] == '(')
			atom = TEXT("(%s)", depth < 2 ? random_pattern(seed, depth + 1) : "a|");
		pattern = TEXT("%s%s%s", pattern, atom,
		               strchr("|^$", atom[0]) != NULL ? "" : random_item(seed, repeats, COUNT(repeats)));
	}
	return pattern;
}

/* With match variables, an expression is matched by plain backtracking. */
static void remembering_positions_changes_no_result(void **state)
{
	static const char *const letters[] = { "a", "a", "b", "c" };
	uint32_t seed = 1;

	for (int i = 0; i < 2000; i++) {
		const char *script = TEXT("if header :regex `a` `^(%s)$` { discard; }", random_pattern(&seed, 0));
		const char *text = "", *plain;

		if (i % 2 == 0)
			script = TEXT("if header :regex `a` `%sc` { discard; }", random_pattern(&seed, 0));
		for (int k = 0; k < i % 9; k++)
			text = TEXT("%s%s", text, random_item(&seed, letters, COUNT(letters)));
		w.in.message = bytes_of(TEXT("A: %s\r\n\r\n", text));
		plain = run(TEXT(VARIABLES "%s", script));
		if (w.outcome == SIEVE_DONE && strcmp(run(script), plain) != 0)
			fail_msg("%s on \"%s\": not %s", script, text, plain);
		arena_fini(&w.arena);
	}
}

static void expressions_cannot_hold_a_thread(void **state)
{
	expect_part(run("if header :regex `a` `((a{999}b){999}c){999}` { }"), "too large");
	expect_part(run(TEXT("if header :regex `a` `%s(?1)` { }", repeated("(a)", 3000))), "too large");
	expect_part(run(TEXT("if header :regex `a` `%s` { }", repeated("[ -\\\\x{10ffff}]", 15))),
	            "too many characters");
	expect_part(run(TEXT("if header :regex `a` `%s` { }", repeated("[^]\\\\Qa]\\\\E!-\\\\x{10ffff}]", 15))),
	            "too many characters");
	expect_part(run(TEXT(VARIABLES "if header :regex `a` `${a}%s` { }", repeated("[!-\xf4\x8f\xbf\xbd]", 9))),
	            "too many steps");
	expect_part(run("if header :regex `a` `(?#\\\\Q)\\\\X+` { }"), "may not have");
	set_body(repeated("я", 20000));
	expect_part(run(TEXT("if body :regex `[%sя]*+!` { }", repeated("αβγδ", 2000))), "too many steps");
	expect_part(run("if body :regex `^(*sr:.*)\\\\d` { }"), "too many steps");
	expect_part(run("if body :regex `(.*)\\\\1\\\\d` { }"), "too many steps");
	expect_part(run("if body :regex `(?=(я+)+\\\\d)` { }"), "too many steps");
}

static void expressions_of_released_versions_still_run(void **state)
{
	set_body("Привет e\xcc\x81");
	expect_test("allof (body :regex `^[а-Я]`, body :regex `^.{6} `, not body :regex `^[а-Я]x`)", true);
	expect_test("body :regex `^\\\\X{8}$`", true);
	expect_test("body :regex `\\\\Q\\\\X\\\\E|^\\\\X{9}$`", false);
	expect_test("body :regex `(*positive_lookahead:П)(*script_run:.+) `", true);
	expect_test(TEXT("body :regex `%sx`", repeated("[0-9]-\\\\Q.\\\\E|[a]-🎁|", 200)), false);
	expect_part(run("if body :regex `ä[z-a]` { }"), "out of order");
}

static void limits_leave_room_for_a_large_script(void **state)
{
	struct buffer list = { 0 };

	for (int i = 0; i < 5000; i++)
		buffer_addf(&list, "(news|info)@shop%d\\\\.test|", i);
	expect_test(TEXT("address :regex `from` `^(%.*sann@a[.]test)$`", BYTES_FMT(buffer_bytes(&list))), true);
	assert_string_equal(run(TEXT(VARIABLES "set `all` `%.*slast`; if string :matches `${all}` `*last` { discard; }",
	                             BYTES_FMT(buffer_bytes(&list)))),
	                    "discard");
	buffer_clear(&list);
	for (int i = 0; i < 40; i++)
		buffer_addf(&list, "u%d@x,", i);
	expect_part(run(TEXT("notify `mailto:%.*s`;", BYTES_FMT(buffer_bytes(&list)))), "`u39@x`");
	buffer_fini(&list);
	assert_string_equal(run(TEXT("%sdiscard;%s", repeated("if false { } else {", 300), repeated("}", 300))),
	                    "discard");
}

static const char *first_mail(void)
{
	return arena_str(&w.arena, w.result.actions[0].text);
}

static void addresses_may_have_comments_and_spaces(void **state)
{
	static const char *const valid[] = {
		"x.y@z (home)",       "(a (nested) one) x.y@z", "x . y @ z",         "X < x.y@z >",
		"X <x.y@z> (or <q>)", "\\`a (b\\` <x.y(c)@z>",  "Smile :-( <x.y@z>",
	};
	static const char *const invalid[] = { "x y@z", "x@z (a), y@z", "(x@z)", "x@z y", "<x@z> y" };

	for (size_t i = 0; i < COUNT(valid); i++)
		assert_string_equal(run(TEXT("redirect `%s`;", valid[i])), "redirect `x.y@z`");
	for (size_t i = 0; i < COUNT(invalid); i++)
		expect_part(run(TEXT("redirect `%s`;", invalid[i])), "not a valid address");
	w.in.message = BYTES_LIT("To: sales@b.test\r\n\r\n");
	assert_string_equal(run("vacation :addresses `sales@b.test (Sales)` :from `bob@b.test (Bob Ng)` `a`;"),
	                    "vacation `ann@a.test`;keep");
	expect_part(first_mail(), "From: \"Bob Ng\" <bob@b.test>\r\n");
}

static void added_fields_keep_their_structure(void **state)
{
	static const char *const rows[][3] = {
		{ "Cc", "a@x, \\`Ö, P\\` <o@x>,Ü <u@x>", "a@x, =?UTF-8?B?w5YsIFA=?= <o@x>, =?UTF-8?B?w5w=?= <u@x>" },
		{ "X-Original-From", "P, Ö <o@x>", "=?UTF-8?B?UCwgw5Y=?= <o@x>" },
		{ "To", "Ä: o@x (Ö), ü@x;", "=?UTF-8?B?w4Q=?= : o@x ( =?UTF-8?B?w5Y=?=), ü@x;" },
		{ "List-Id", "Ö <l.x>", "=?UTF-8?B?w5Y=?= <l.x>" },
		{ "Content-Disposition", "inline; filename=\\`ö;.txt\\`; size=1",
		  "inline; filename*=utf-8''%C3%B6%3B.txt; size=1" },
		{ "Comments", "Ö <o@x>", "=?UTF-8?B?w5YgPG9AeD4=?=" },
	};

	w.in.message = BYTES_LIT("\r\n");
	for (size_t i = 0; i < COUNT(rows); i++) {
		assert_string_equal(run(TEXT("addheader `%s` `%s`;", rows[i][0], rows[i][1])), "keep");
		assert_string_equal(arena_str(&w.arena, w.result.actions[0].header),
		                    TEXT("%s: %s\r\n\r\n", rows[i][0], rows[i][2]));
	}
	assert_string_equal(run(TEXT("addheader `To` `%sz@x`; if address `to` `z@x` { discard; }",
	                             repeated("somebody@x,", 200))),
	                    "discard");
}

static void mime_replies_are_encoded_part_by_part(void **state)
{
	const char *html = repeated("<b>Até já</b>", 100), *image = repeated("QUJD", 400), *reply;

	assert_string_equal(
		run(TEXT("vacation :mime `Content-Type: multipart/mixed; boundary=q\n"
	                 "Content-Description: Férias\n\n"
	                 "--q\n\nplain\n--q\nContent-Type: text/html\nContent-Transfer-Encoding: 8bit\n\n%s\n"
	                 "--q\nContent-Type: image/png; name=praia-ação-de-verão.png\n"
	                 "Content-Transfer-Encoding: base64\n\n%s\n--q--`;",
	                 html, image)),
		"vacation `ann@a.test`;keep");
	reply = first_mail();
	assert_true(bytes_is_ascii(bytes_of(reply)));
	expect_part(reply, "Content-Type: text/html; charset=utf-8\r\n");
	w.in.message = bytes_of(reply);
	expect_test(TEXT("allof (body :content `text/html` :is `%s`, body :content `text/plain` :is `plain`,"
	                 "body :content `image` :matches `%s`, header `content-description` `Férias`)",
	                 html, repeated("ABC", 400)),
	            true);
	assert_string_equal(run("require `mime`; if header :mime :anychild :param `name` `content-type`"
	                        "`praia-ação-de-verão.png` { discard; }"),
	                    "discard");
}

static void denotify_cancels_by_id_and_priority(void **state)
{
	static const char *const rows[][2] = {
		{ "denotify;", "keep" },
		{ "denotify :is `ONE`;", "notify `b@x`;notify `c@x`;keep" },
		{ "denotify :normal;", "notify `a@x`;keep" },
		{ "denotify :matches `*` :normal;", "notify `a@x`;notify `c@x`;keep" },
		{ "denotify :low :regex `o`;", "notify `a@x`;notify `b@x`;notify `c@x`;keep" },
		{ "denotify; notify :options `a@x`; stop;", "notify `a@x`;keep" },
		{ "denotify; notify :options `$env-from$`;", "notify `ann@a.test`;keep" },
	};

	w.options.max_notifications = 3;
	for (size_t i = 0; i < COUNT(rows); i++)
		assert_string_equal(run(TEXT("notify :id `one` :high :options `a@x`; notify :id `two` :options `b@x`;"
		                             "notify :options `c@x`; %s",
		                             rows[i][0])),
		                    rows[i][1]);
}

static void what_cyrus_accepts_works(void **state)
{
	sieve_extensions_t set;

	assert_string_equal(run("notify :options [`sms`, ``] `mailto:a@x?subject=New mail`;"), "notify `a@x`;keep");
	expect_part(first_mail(), "Subject: New mail\r\n");
	assert_string_equal(run("notify `https://cyrusimap.org/notifiers/log`; discard;"), "discard");
	assert_string_equal(run("require `date`; if currentdate :zone `-03-30` `time` `08:30:00` { discard; }"),
	                    "discard");
	assert_true(sieve_extensions_read(BYTES_LIT("processcalendar vnd.cyrus.implicit_keep_target"), &set, &w.why));
}

static void a_script_counts_the_unused_room_of_its_arena(void **state)
{
	struct sieve_script *s = sieve_compile(BYTES_LIT("keep;"), SIEVE_ALL_EXTENSIONS, &w.why);
	struct arena smallest = { 0 };

	(void)state;
	(void)arena_alloc(&smallest, 1);
	assert_true(sieve_script_size(s) > arena_size(&smallest));
	arena_fini(&smallest);
	sieve_script_free(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(tests_match_characters, begin, end),
		cmocka_unit_test_setup_teardown(mapped_text_counts_as_memory, begin, end),
		cmocka_unit_test_setup_teardown(match_variables_hold_the_original_characters, begin, end),
		cmocka_unit_test_setup_teardown(everyday_expressions_take_linear_time, begin, end),
		cmocka_unit_test_setup_teardown(remembering_positions_changes_no_result, begin, end),
		cmocka_unit_test_setup_teardown(expressions_cannot_hold_a_thread, begin, end),
		cmocka_unit_test_setup_teardown(expressions_of_released_versions_still_run, begin, end),
		cmocka_unit_test_setup_teardown(limits_leave_room_for_a_large_script, begin, end),
		cmocka_unit_test_setup_teardown(addresses_may_have_comments_and_spaces, begin, end),
		cmocka_unit_test_setup_teardown(added_fields_keep_their_structure, begin, end),
		cmocka_unit_test_setup_teardown(mime_replies_are_encoded_part_by_part, begin, end),
		cmocka_unit_test_setup_teardown(denotify_cancels_by_id_and_priority, begin, end),
		cmocka_unit_test_setup_teardown(what_cyrus_accepts_works, begin, end),
		cmocka_unit_test_setup_teardown(a_script_counts_the_unused_room_of_its_arena, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
