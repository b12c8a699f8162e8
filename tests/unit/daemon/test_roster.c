/* test_roster.c - for how long a frontend that is away still counts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "roster_query.h"

#define LONG_MS (3600 * 1000)

static void note_frontend(struct roster *r, const char *name, bool is_up)
{
	roster_note_node(r, &(struct node_line){ .name = bytes_of(name), .is_up = is_up });
}

static void a_frontend_counts_until_it_is_long_down_or_removed(void **state)
{
	struct config *config = config_parse(BYTES_LIT("member: own\n"), "test", NULL);
	struct roster *r = roster_new(ROSTER_FRONTEND, config);
	const struct bytes other = BYTES_LIT("other");

	roster_connected(r, BYTES_LIT("127.0.0.1:3905"));
	assert_true(roster_frontend_may_return(r, other, 0)); /* the list is still incomplete */
	note_frontend(r, "own", true);
	note_frontend(r, "other", true);
	roster_note_answer(r);
	assert_true(roster_frontend_may_return(r, other, 0));

	note_frontend(r, "other", false);
	assert_true(roster_frontend_may_return(r, other, LONG_MS));
	assert_false(roster_frontend_may_return(r, other, 0));

	roster_forget_frontend(r, other);
	assert_false(roster_frontend_may_return(r, other, LONG_MS));
	roster_free(&r);
	config_free(&config);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_frontend_counts_until_it_is_long_down_or_removed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
