/* test_acl_letters.c - the obsolete letters c and d under each `deleteright`, and rights that change servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "acl.h"
#include "acl_match.h"

enum { UNSET, WITH_C, WITH_D, WITH_X, LIKE_CYRUS, SITES };

static struct config *sites[SITES];

static int read_sites(void **state)
{
	static const char *const texts[SITES] = { "", "deleteright: c", "deleteright: d", "deleteright: x",
		                                  "cyrus_behaviour: yes" };
	struct fault why;

	(void)state;
	for (size_t i = 0; i < SITES; i++) {
		if ((sites[i] = config_parse(bytes_of(texts[i]), "test", &why)) == NULL)
			return 1;
	}
	return 0;
}

static int free_sites(void **state)
{
	(void)state;
	for (size_t i = 0; i < SITES; i++)
		config_free(&sites[i]);
	return 0;
}

static acl_rights_t rights_named(const char *letters)
{
	acl_rights_t rights = 0;

	assert_true(acl_rights_parse(NULL, bytes_of(letters), &rights));
	return rights;
}

static void old_letters_mean_what_the_key_says(void **state)
{
	static const struct {
		size_t site;
		const char *letters, *in_command, *stored, *shown;
	} rows[] = {
		{ UNSET, "lrswitedn", "lrswixten", "lrswiten", "lrswixtend" },
		{ UNSET, "cd", "kxte", "kxte", "kxtecd" },
		{ UNSET, "c", "k", "k", "kc" },
		{ WITH_C, "lrswitedn", "lrswiten", "lrswiten", "lrswitedn" },
		{ WITH_C, "d", "te", "te", "ted" },
		{ WITH_C, "c", "kx", "kx", "kxc" },
		{ WITH_C, "kc", "k", "k", "kc" },
		{ WITH_C, "kd", "kte", "kte", "ktecd" },
		{ WITH_C, "lrswipcdan", "lrswipkxtean", "lrswipkxtean", "lrswipkxtecdan" },
		{ WITH_D, "d", "xte", "xte", "xted" },
		{ WITH_D, "td", "t", "t", "td" },
		{ WITH_D, "c", "k", "k", "kc" },
		{ WITH_X, "cd", "kte", "kte", "ktecd" },
		{ WITH_X, "x", "x", "x", "x" },
		{ LIKE_CYRUS, "d", "te", "te", "ted" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const struct config *site = sites[rows[i].site];
		struct buffer shown = { 0 };
		acl_rights_t rights = 0;

		assert_true(acl_rights_parse(site, bytes_of(rows[i].letters), &rights));
		acl_rights_show(&shown, site, rights);
		if (rights != rights_named(rows[i].in_command) ||
		    !bytes_equal_str(buffer_bytes(&shown), rows[i].shown) ||
		    acl_rights_stored(site, bytes_of(rows[i].letters)) != rights_named(rows[i].stored))
			fail_msg("row %zu is shown as %.*s", i, BYTES_FMT(buffer_bytes(&shown)));
		buffer_fini(&shown);
	}
}

/* The letters whose bits are in CHOICE. */
static void add_some_letters(struct buffer *to, unsigned choice)
{
	static const char letters[] = "lkxtecd";

	for (size_t i = 0; letters[i] != '\0'; i++) {
		if ((choice >> i & 1) != 0)
			buffer_add_u8(to, (uint8_t)letters[i]);
	}
}

static void shown_rights_can_be_set_again(void **state)
{
	(void)state;
	for (size_t site = WITH_C; site < SITES; site++) {
		for (acl_rights_t rights = 0; rights <= ACL_ALL; rights++) {
			struct buffer shown = { 0 };
			acl_rights_t again = 0;

			acl_rights_show(&shown, sites[site], rights);
			assert_true(acl_rights_parse(sites[site], buffer_bytes(&shown), &again));
			assert_int_equal(again, rights);
			buffer_fini(&shown);
		}
	}
}

static acl_rights_t rights_of_fred(size_t site, const struct buffer *acl)
{
	const struct acl_user fred = { BYTES_LIT("fred"), sites[site], NULL };

	return acl_granted(buffer_bytes(acl), &fred);
}

static void check_moves(const struct buffer *acl, size_t roost, size_t cyrus)
{
	struct buffer there = { 0 }, here = { 0 };

	acl_write_unambiguous(&there, sites[roost], buffer_bytes(acl), ACL_STORED_HERE);
	assert_int_equal(rights_of_fred(cyrus, &there), rights_of_fred(roost, acl));
	acl_write_unambiguous(&here, sites[roost], buffer_bytes(acl), ACL_FROM_CYRUS);
	if (roost == cyrus)
		assert_int_equal(rights_of_fred(roost, &here), rights_of_fred(cyrus, acl));
	else if (roost == UNSET && cyrus != WITH_X)
		assert_int_equal(rights_of_fred(roost, &here) & ~rights_of_fred(cyrus, acl), 0);
	buffer_fini(&there);
	buffer_fini(&here);
}

static void no_right_widens_in_a_move(void **state)
{
	static const char *const beginnings[] = { "fred\t", "anyone\tlrswipkxtean\t-fred\t" };

	(void)state;
	for (unsigned choice = 0; choice < 2 * 128; choice++) {
		struct buffer acl = { 0 };

		buffer_add_str(&acl, beginnings[choice / 128]);
		add_some_letters(&acl, choice);
		buffer_add_u8(&acl, '\t');
		for (size_t roost = UNSET; roost <= WITH_X; roost++) {
			for (size_t cyrus = WITH_C; cyrus <= WITH_X; cyrus++)
				check_moves(&acl, roost, cyrus);
		}
		buffer_fini(&acl);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(old_letters_mean_what_the_key_says),
		cmocka_unit_test(shown_rights_can_be_set_again),
		cmocka_unit_test(no_right_widens_in_a_move),
	};

	return cmocka_run_group_tests(tests, read_sites, free_sites);
}
