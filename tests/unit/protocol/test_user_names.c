/* Users' names whatever their capitals are, and what that and groups mean for rights. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "names.h"
#include "user_name.h"

/* Mailboxes that were stored, in byte order. */
static const char *const stored[] = {
	"example.com!user.Zoe.Work",
	"user.BOTH",
	"user.Greta.Work",
	"user.bob",
	"user.both",
	"user.fred",
	"user.fred-x",
	"user.j&APY-rg",
	"user.jörg.Far",
	"user.mC^D",
};

static bool first(void *arg, struct bytes prefix, struct buffer *name)
{
	(void)arg;
	for (size_t i = 0; i < sizeof(stored) / sizeof(stored[0]); i++) {
		if (bytes_starts(bytes_of(stored[i]), prefix)) {
			buffer_add_str(name, stored[i]);
			return true;
		}
	}
	return false;
}

static const struct names_source source = { .first = first };

static void a_user_has_one_name(void **state)
{
	static const struct {
		const char *config, *written, *name;
	} rows[] = {
		{ "", "fred", "fred" },
		{ "", "FRED", "fred" },
		{ "", "Nobody", "nobody" },
		{ "", "Fred-X", "fred-x" },
		{ "", "Fre", "fre" },
		{ "", "greta", "Greta" },
		{ "", "GRETA", "Greta" },
		{ "", "mc.d", "mC.D" },
		{ "", "both", "both" },
		{ "", "BOTH", "BOTH" },
		{ "", "Both", "both" },
		{ "", "\xc3\x84NNE", "\xc3\x84nne" }, /* ASCII only */
		{ "virtdomains: yes", "ZOE@Example.COM", "Zoe@example.com" },
		{ "virtdomains: yes", "Ann@Example.COM", "ann@example.com" },
		{ "virtdomains: yes\ndefaultdomain: x.org", "greta@X.org", "Greta@x.org" },
		{ "username_tolower: no", "FRED", "FRED" },
		{ "", "", "" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct fault why;
		struct config *c = config_parse(bytes_of(rows[i].config), "test", &why);
		struct names n = names_of(c, BYTES_NONE, true);
		struct buffer name = { 0 };

		n.source = &source;
		names_spell_user(&n, bytes_of(rows[i].written), &name);
		if (!bytes_equal_str(buffer_bytes(&name), rows[i].name))
			fail_msg("row %zu: \"%.*s\"", i, BYTES_FMT(buffer_bytes(&name)));
		buffer_fini(&name);
		config_free(&c);
	}
}

static void mailboxes_of_users_are_found(void **state)
{
	static const struct {
		const char *external, *internal;
	} rows[] = {
		{ "user/Fred/Work", "user.fred.Work" },
		{ "user/greta/New", "user.Greta.New" },
		{ "News/Fred", "News.Fred" },
		{ "user/M&APw-ller/B&APw-ro", "user.müller.B&APw-ro" },
		{ "user/r&-d", "user.r&d" },
		{ "user/r&--d", "user.r&--d" }, /* "r&-d" is no login */
		{ "user/J&APY-rg/New", "user.j&APY-rg.New" },
		{ "user/j&APY-rg/Far", "user.jörg.Far" },
		{ "user/j&ApY-rg", "user.jʖrg" }, /* another letter */
		{ "DELETED/user/r&-d/67A1B2C3", "DELETED.user.r&d.67A1B2C3" },
	};
	struct fault why;
	struct config *c = config_parse(BYTES_NONE, "test", &why);
	struct names n = names_of(c, BYTES_LIT("admin"), true);

	(void)state;
	n.source = &source;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct buffer internal = { 0 };

		assert_true(names_to_internal(&n, bytes_of(rows[i].external), &internal, &why));
		if (!bytes_equal_str(buffer_bytes(&internal), rows[i].internal))
			fail_msg("row %zu: \"%.*s\"", i, BYTES_FMT(buffer_bytes(&internal)));
		buffer_fini(&internal);
	}
	config_free(&c);
}

static void two_people_stay_apart(void **state)
{
	struct map apart = { 0 };
	struct fault why;
	struct config *c = config_parse(BYTES_LIT("admins: carl"), "test", &why);

	(void)state;
	assert_true(user_name_same(c, BYTES_LIT("Carl"), BYTES_LIT("carl")));
	assert_true(user_name_is_listed(c, "admins", BYTES_LIT("Carl")));
	(void)map_put(&apart, BYTES_LIT("carl"), c);
	user_names_keep_apart(&apart);
	assert_false(user_name_same(c, BYTES_LIT("Carl"), BYTES_LIT("carl")));
	assert_false(user_name_is_listed(c, "admins", BYTES_LIT("Carl")));
	assert_true(user_name_same(c, BYTES_LIT("Fred"), BYTES_LIT("fred")));
	user_names_keep_apart(&apart);
	assert_true(user_name_same(c, BYTES_LIT("Carl"), BYTES_LIT("carl")));
	config_free(&c);
}

/* Fred is in "staff" and "sales team". */
static bool has(void *arg, struct bytes group, struct bytes user)
{
	(void)arg;
	return bytes_equal_str(user, "fred") &&
	       (bytes_equal_str(group, "staff") || bytes_equal_str(group, "sales team"));
}

static void rights_of_groups_and_capitals(void **state)
{
	static const struct {
		const char *acl;
		acl_rights_t rights;
	} rows[] = {
		{ "group:staff\tlr\t", ACL_LOOKUP | ACL_READ },
		{ "group:sales team\tl\tgroup:staff\tr\t", ACL_LOOKUP | ACL_READ },
		{ "group:gone\tlr\t", 0 },
		{ "anyone\tlrs\t-group:staff\trs\t", ACL_LOOKUP },
		{ "fred\tlr\t-group:staff\tr\t", ACL_LOOKUP },
		{ "group:staff\tlr\t-fred\tr\t", ACL_LOOKUP },
		{ "anyone\tlr\t-group:gone\tr\t", ACL_LOOKUP | ACL_READ },
		{ "Fred\tlr\t", ACL_LOOKUP | ACL_READ },
		{ "anyone\tlr\t-FRED\tr\t", ACL_LOOKUP },
	};
	const struct acl_groups groups = { .has = has };
	struct fault why;
	struct config *c = config_parse(BYTES_NONE, "test", &why);
	const struct acl_user fred = { BYTES_LIT("fred"), c, &groups }, alone = { .name = BYTES_LIT("fred") };
	struct buffer acl = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (acl_rights_of(bytes_of(rows[i].acl), &fred, false) != rows[i].rights)
			fail_msg("row %zu", i);
	}
	assert_int_equal(acl_rights_of(bytes_of(rows[0].acl), &alone, false), 0);
	acl_set_for(&acl, BYTES_LIT("Fred\tlr\tbob\tl\tfred\ts\t"), c, BYTES_LIT("FRED"), ACL_READ);
	assert_true(bytes_equal_str(buffer_bytes(&acl), "Fred\tr\tbob\tl\t"));
	buffer_clear(&acl);
	acl_set_for(&acl, BYTES_LIT("Fred\tlr\tfred\ts\t"), c, BYTES_LIT("FRED"), 0);
	assert_int_equal(acl.n, 0);
	acl_set_for(&acl, BYTES_NONE, c, BYTES_LIT("FRED"), ACL_READ);
	assert_true(bytes_equal_str(buffer_bytes(&acl), "FRED\tr\t"));
	buffer_fini(&acl);
	config_free(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_user_has_one_name),
		cmocka_unit_test(mailboxes_of_users_are_found),
		cmocka_unit_test(two_people_stay_apart),
		cmocka_unit_test(rights_of_groups_and_capitals),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
