/* The directory's list is compared with the mailboxes here in steps of bounded work. */
#include "store_lib.h"

#include "comparison.h"

/* "+NAME " for each that is missing in the directory, "-NAME " for each that is too many. */
struct found {
	struct buffer text;
	size_t count;
};

static void on_missing(void *arg, const struct mailbox *mailbox)
{
	struct found *f = arg;

	buffer_addf(&f->text, "+%.*s ", BYTES_FMT(mailbox->name));
	f->count++;
}

static void on_surplus(void *arg, struct bytes name)
{
	struct found *f = arg;

	buffer_addf(&f->text, "-%.*s ", BYTES_FMT(bytes_sub(name, 0, 40)));
	f->count++;
}

static enum comparison_state step(struct comparison *c, struct store *s, struct found *f)
{
	static const struct comparison_events events = { on_missing, on_surplus };
	struct fault why;
	struct store_view *v = store_view_open(s, &why);
	enum comparison_state state;

	buffer_clear(&f->text);
	f->count = 0;
	state = comparison_step(c, v, &events, f);
	buffer_add_u8(&f->text, '\0');
	store_view_close(&v);
	return state;
}

static void change(struct store *s, struct intent in)
{
	struct arena a = { 0 };

	assert_int_equal(run(s, in, &a).result, STORE_OK);
	arena_fini(&a);
}

static struct listed same_row(const char *name)
{
	return (struct listed){ .name = bytes_of(name), .acl = create(name).create.acl, .is_active = true };
}

static void each_kind_of_difference_is_found(void **state)
{
	static const char *const here[] = { "DELETED.a.67A1B2C3", "acl", "moved", "new", "reserved", "same" };
	struct listed acl = same_row("acl"), moved = same_row("moved"), reserved = same_row("reserved");
	struct store *s = must_open("kinds");
	struct comparison c = { 0 };
	struct found f = { 0 };

	(void)state;
	for (size_t i = 0; i < sizeof(here) / sizeof(here[0]); i++)
		change(s, create(here[i]));
	acl.acl = BYTES_LIT("bob\tl\t");
	moved.partition = 1;
	reserved.is_active = false;
	listed_add(&c.listed, same_row(here[0]));
	listed_add(&c.listed, acl);
	listed_add(&c.listed, moved);
	listed_add(&c.listed, reserved);
	listed_add(&c.listed, same_row("same"));
	listed_add(&c.listed, same_row("zero"));
	assert_int_equal(step(&c, s, &f), COMPARISON_DONE);
	assert_string_equal((const char *)f.text.p, "-DELETED.a.67A1B2C3 +acl +moved +new +reserved -zero ");
	comparison_fini(&c);
	buffer_fini(&f.text);
	store_close(&s);
}

static void a_step_is_bounded_and_judges_by_what_is_here_now(void **state)
{
	struct store *s = must_open("steps");
	char *longest = must_printf("n%0600d", 0);
	struct comparison c = { 0 };
	struct found f = { 0 };
	char name[16];

	(void)state;
	for (int i = 0; i < 2 * COMPARISON_STEP; i++) {
		(void)snprintf(name, sizeof(name), "m%04d", i);
		listed_add(&c.listed, same_row(name));
	}
	listed_add(&c.listed, same_row(longest));
	listed_add(&c.listed, same_row("x"));
	change(s, create("x"));
	assert_int_equal(step(&c, s, &f), COMPARISON_MORE);
	assert_int_equal(f.count, COMPARISON_STEP);
	(void)snprintf(name, sizeof(name), "m%04d", COMPARISON_STEP);
	change(s, create(name));
	change(s, (struct intent){ .op = INTENT_DELETE, .delete.name = BYTES_LIT("x") });
	assert_int_equal(step(&c, s, &f), COMPARISON_MORE);
	assert_int_equal(f.count, COMPARISON_STEP - 1);
	assert_null(strstr((const char *)f.text.p, name));
	assert_int_equal(step(&c, s, &f), COMPARISON_DONE);
	assert_string_equal((const char *)f.text.p, "-n000000000000000000000000000000000000000 -x ");
	comparison_fini(&c);
	buffer_fini(&f.text);
	store_close(&s);
	free(longest);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_kind_of_difference_is_found),
		cmocka_unit_test(a_step_is_bounded_and_judges_by_what_is_here_now),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
