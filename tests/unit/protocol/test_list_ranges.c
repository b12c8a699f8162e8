/* An administrator's LIST has the same rows from its ranges as from all names, for random names and patterns. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "config.h"
#include "list_ranges.h"

#define PICK(array) (array)[below(sizeof(array) / sizeof((array)[0]))]
#define NAMES 40

static unsigned seed = 1;
static struct arena arena;
static struct bytes names[NAMES];
static size_t names_read;

static size_t below(size_t limit)
{
	return (size_t)rand_r(&seed) % limit;
}

static int compare_names(const void *a, const void *b)
{
	return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static void choose_names(void)
{
	static const char *const domains[] = { "", "", "d.org!", "d.org.uk!", "user.al.org!" };
	static const char *const tops[] = { "user.al",  "user.al^x", "user.al-b", "user.alice", "user.a\xc3\xa4",
		                            "user.r&d", "news",      "Inbox",     "in" };
	static const char *const folders[] = { "", "", ".a", ".a b", ".a.b", ".a%b", ".a@b", ".&AOQ-", ".a&,dA-" };

	for (size_t i = 0; i < NAMES; i++) {
		const char *domain = PICK(domains), *top = PICK(tops), *folder = PICK(folders);

		names[i] = bytes_of(arena_printf(&arena, below(4) == 0 ? "DELETED.%s%s%s.60000000" : "%s%s%s", domain,
		                                 top, folder));
	}
	qsort(names, NAMES, sizeof(names[0]), compare_names);
}

/* A name whose middle or end is replaced. */
static struct bytes choose_pattern(const struct names *n)
{
	static const char *const wildcards[] = { "", "*", "%" };
	struct buffer external = { 0 };
	struct bytes name, head, tail;

	if (below(20) == 0)
		return BYTES_LIT("INBOX*");
	names_to_external(n, PICK(names), &external);
	name = arena_adopt(&arena, &external);
	head = bytes_sub(name, 0, below(name.n + 5));
	tail = bytes_from(name, head.n + below(name.n));
	return bytes_of(arena_printf(&arena, "%.*s%s%.*s", BYTES_FMT(head), PICK(wildcards), BYTES_FMT(tail)));
}

static bool exists(void *arg, struct bytes name)
{
	return bsearch(&name, names, NAMES, sizeof(names[0]), compare_names) != NULL;
}

static bool has_children(void *arg, struct bytes name)
{
	bool has = false;

	for (size_t i = 0; i < NAMES; i++)
		has = has || names_is_below(names[i], name);
	return has;
}

static void add_row(void *to, struct bytes row, struct bytes external, struct bytes internal)
{
	buffer_add(to, row);
}

static bool add_domains(void *arg, struct buffer *to)
{
	for (size_t i = 0; i < NAMES; i++) {
		if (bytes_find(names[i], '!') < names[i].n)
			buffer_add(to, bytes_sub(names[i], 0, bytes_find(names[i], '!') + 1));
	}
	return true;
}

static const char *list(const struct names *n, const struct imap_command *c, bool uses_ranges)
{
	static const struct special_uses uses;
	struct list_range all = { 0 };
	struct buffer rows = { 0 };
	const struct list_source source = { &rows, exists, has_children, exists, add_row, &uses, false };
	struct list_ranges r = { &all, 1 };
	struct lister l;

	lister_init(&l, n, c, &source);
	if (uses_ranges)
		r = list_ranges_of(&l, add_domains, NULL, &arena);
	for (; r.count > 0; list_ranges_drop_first(&r)) {
		for (size_t i = 0; i < NAMES && !list_ranges_is_beyond(&r, names[i]); i++) {
			if (bytes_compare(names[i], list_ranges_start(&r, BYTES_NONE)) >= 0) {
				lister_name(&l, names[i]);
				names_read += uses_ranges;
			}
		}
	}
	assert_true(lister_finish_step(&l));
	lister_fini(&l);
	return arena_adopt_str(&arena, &rows);
}

static void ranges_yield_the_rows_of_all_names(void **state)
{
	const size_t rounds = 3000;
	struct fault why;
	struct config *config = config_parse(BYTES_NONE, "test", &why);

	for (size_t i = 0; i < rounds; i++) {
		const struct names n = { .config = config,
			                 .is_admin = true,
			                 .user = BYTES_LIT("admin"),
			                 .unix_sep = i & 1,
			                 .sep = i & 1 ? '/' : '.',
			                 .virt = i & 2,
			                 .is_utf8 = i & 4,
			                 .default_domain = i & 8 ? "home.org" : NULL };
		struct bytes patterns[2];
		const struct imap_command c = { .patterns = patterns, .pattern_count = 1 + below(2) };

		choose_names();
		patterns[0] = choose_pattern(&n);
		patterns[1] = choose_pattern(&n);
		assert_string_equal(list(&n, &c, true), list(&n, &c, false));
		arena_fini(&arena);
	}
	assert_true(names_read < rounds * NAMES / 3);
	config_free(&config);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(ranges_yield_the_rows_of_all_names) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
