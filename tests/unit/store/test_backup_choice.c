/* test_backup_choice.c - a restore of a cluster chooses the newest backups that lose no user who has moved. */
#include "store_lib.h"

#include "keyring.h"
#include "repository.h"

#define SERVERS 3

static const char *const servers[SERVERS] = { "a", "b", "c" };

/* The point has all users who had arrived by TIME, and lacks one who left for TARGET (NULL: none) at that time. */
static void add_point(struct repository *r, const char *server, int time, const char *target)
{
	json_t *arrivals = target != NULL ? json_pack("{s:i}", target, time) : json_object();
	json_t *record = repository_keep(r, json_pack("{s:i, s:o}", "settled", time, "arrivals", arrivals));
	const char *name = arena_printf(&r->arena, "points/%s/%d-%d-0", server, time, time);
	struct fault why;

	assert_true(repository_write_json(r, name, record, &why));
}

static uint64_t chosen_time(struct repository *r, const char *server)
{
	struct backup_points chosen;
	const struct backup_point *p;
	struct fault why;

	assert_true(repository_choose(r, NULL, 0, true, NULL, &chosen, &why));
	p = repository_point_of(&chosen, server, &why);
	assert_non_null(p);
	return p->time;
}

/* A user moves from FIRST to SECOND at time 3, and another from SECOND to THIRD at time 4. */
static void check_two_moves(const char *first, const char *second, const char *third)
{
	struct repository r = { 0 };
	struct fault why;

	r.url = arena_printf(&r.arena, "%s/%s%s%s", base, first, second, third);
	r.objects = object_store_open(r.url, NULL, "", &why);
	r.keys = keyring_open(NULL, true, &why);
	for (size_t i = 0; i < SERVERS; i++) {
		add_point(&r, servers[i], 1, NULL);
		add_point(&r, servers[i], 2, NULL);
	}
	add_point(&r, first, 3, second);
	add_point(&r, second, 4, third);
	/* THIRD lacks the later user, so SECOND goes back. It then lacks the earlier one, so FIRST goes back too. */
	for (size_t i = 0; i < SERVERS; i++)
		assert_int_equal(chosen_time(&r, servers[i]), 2);

	add_point(&r, third, 5, NULL);
	assert_int_equal(chosen_time(&r, first), first == third ? 5 : 3);
	assert_int_equal(chosen_time(&r, second), 4);
	assert_int_equal(chosen_time(&r, third), 5);
	repository_close(&r);
}

static void chained_and_opposite_moves_lose_nobody(void **state)
{
	(void)state;
	for (size_t i = 0; i < SERVERS; i++) {
		for (size_t from = 1; from < SERVERS; from++) {
			for (size_t to = 1; to < SERVERS; to++)
				check_two_moves(servers[(i + from) % SERVERS], servers[i], servers[(i + to) % SERVERS]);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(chained_and_opposite_moves_lose_nobody),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
