/* test_repository.c - each point that a repository calls complete restores its state, after failed runs, damage and
 * pruning. */
#include "repository_lib.h"

#include <glob.h>

#include "archive.h"
#include "archive_format.h"
#include "restored_mail.h"

static void pruning_keeps_all_that_the_remaining_points_need(void **state)
{
	const char *first = chunk_of(back_up(run_after(DAY)), ".ckp");

	for (uint64_t serial = 2; serial <= 7; serial++) {
		struct repository_run *r = run_after(DAY);

		r->is_full = serial == 3;
		if (serial == 5)
			pack_everything(live);
		assert_int_equal(prune(back_up(r)), serial > 3 ? serial - 3 : 1);
		assert_int_equal(access(first, F_OK) == 0, serial < 6);
		if (serial >= 5)
			check_points("++++");
	}
}

static void only_a_trusted_point_replaces_earlier_ones(void **state)
{
	struct repository_run *r = NULL;

	for (int serial = 1; serial <= 7; serial++) {
		assert_true(repository_upload(r = run_after(serial == 7 ? 100 * DAY : DAY), &failure));
		point_set_number(r->point.record, "restored", serial == 4);
		commit(r);
	}
	fail_requests(OBJECT_GET, r->points.at[3].name);
	assert_int_equal(prune(r), 1);
	failing.prefix = NULL;
	r->cutoff = r->points.at[1].time;
	assert_int_equal(prune(r), 2);
	r->cutoff = UINT64_MAX;
	assert_int_equal(prune(r), 3);
}

static void an_unreadable_point_keeps_its_chunks(void **state)
{
	struct repository_run *r = NULL;

	for (int serial = 1; serial <= 5; serial++) {
		r = run_after(DAY);
		r->is_full = serial == 3;
		(void)back_up(r);
	}
	flip_bit(path_of(r->points.at[1].name), 60);
	assert_int_equal(prune(r), 2);
	flip_bit(path_of(r->points.at[1].name), 60);
	check_points("++++");
}

static void making_room_spares_the_last_two_complete_points(void **state)
{
	struct repository_run *r = NULL;

	for (int serial = 1; serial <= 7; serial++) {
		r = run_after(DAY);
		r->damage.kind = serial > 3 ? FAULT_OPERATOR : FAULT_NONE;
		(void)back_up(r);
	}
	assert_false(repository_make_room(r)); /* its chunks are in use */
	assert_true(repository_upload(r = run_after(DAY), &failure));
	repo.may_delete = false;
	assert_false(repository_make_room(r));
	repo.may_delete = true;
	assert_true(repository_make_room(r));
	assert_int_equal(points().at[0].serial, 2);
	assert_true(restore(&points().at[0], "copy") && restore(&points().at[5], "copy"));
}

static void a_run_fails_unless_everything_is_stored(void **state)
{
	struct repository_run *r;

	fail_requests(OBJECT_PUT, "data/");
	assert_false(repository_upload(run_after(HOUR), &failure));
	fail_requests(OBJECT_PUT, "points/");
	assert_true(repository_upload(r = run_after(HOUR), &failure));
	assert_false(repository_commit(r, &failure));
	failing.prefix = NULL;
	flip_bit(mail_chunk_of(r), 60);
	r = run_after(HOUR);
	r->is_full = true;
	(void)back_up(r);
	fail_requests(OBJECT_PUT, "data/");
	assert_false(repository_upload(run_after(HOUR), &failure));
	fail_requests(OBJECT_LIST, "points/");
	assert_false(repository_upload(run_after(HOUR), &failure));
	fail_requests(OBJECT_GET, "data/");
	assert_int_not_equal(back_up(run_after(HOUR))->unreadable.kind, FAULT_NONE);
	failing.prefix = NULL;
	check_points("++");
}

static void a_run_that_was_overtaken_or_has_lost_its_disk_stores_no_point(void **state)
{
	struct repository_run *r = run_after(HOUR);

	assert_true(repository_upload(r, &failure));
	(void)back_up(run_after(HOUR));
	assert_false(repository_commit(r, &failure));
	assert_true(repository_upload(r = run_after(HOUR), &failure));
	assert_int_equal(unlink(path_of("repository")), 0);
	assert_false(repository_commit(r, &failure));
	check_points("+");
}

static bool opens(const char *site, const char *id)
{
	struct repository other;
	const bool ok = repository_open_known(&other, config, site, id, &failure);

	repository_close(&other);
	return ok;
}

static void a_foreign_or_emptied_repository_is_refused(void **state)
{
	assert_true(opens("site", repo.id));
	assert_false(opens("other", ""));
	assert_false(opens("site", "other"));
	assert_int_equal(unlink(path_of("repository")), 0);
	assert_false(opens("site", repo.id));
}

static void damage_is_marked_and_not_built_upon(void **state)
{
	const char *pack = mail_chunk_of(back_up(run_after(HOUR)));
	const char *segment = chunk_of(back_up(run_after(HOUR)), ".seg");
	struct repository_run *r;

	(void)back_up(run_after(HOUR));
	flip_bit(segment, 60);
	repository_repair(back_up(run_after(HOUR)));
	check_points("+--+");
	flip_bit(segment, 60);
	flip_bit(pack, 60);
	r = back_up(run_after(HOUR));
	check_points("----+");
	repository_repair(r);
	assert_int_equal(unlink(chunk_of(r, ".ckp")), 0);
	flip_bit(segment, 60); /* which only older points need now */
	(void)back_up(run_after(HOUR));
	check_points("+--+-+");
}

static void a_truncated_chunk_is_noticed_without_reading_it(void **state)
{
	struct repository_run *r = run_after(HOUR);

	assert_true(repository_upload(r, &failure));
	(void)json_object_set_new(r->point.record, "verified", json_pack("{s:i}", "credit", -1));
	commit(r);
	assert_int_equal(truncate(mail_chunk_of(r), 60), 0);
	r = back_up(run_after(0));
	assert_null(r->findings);
	assert_true(restore(&r->point, "copy"));
	flip_bit(mail_chunk_of(r), 60);
	r = run_after(0);
	r->verifies_all = true;
	assert_true(restore(&back_up(r)->point, "copy"));
}

static void the_copy_of_a_damaged_pack_is_not_reused(void **state)
{
	struct stat st;
	char **packs;

	assert_true(list_packs("live", ".pack", &repo.arena, &packs) > 0);
	assert_int_equal(stat(packs[0], &st), 0);
	flip_bit(packs[0], st.st_size / 3);
	assert_true(back_up(run_after(HOUR))->point.is_incomplete);
	flip_bit(packs[0], st.st_size / 3);
	(void)back_up(run_after(HOUR));
	assert_true(repository_delete(&repo, points().at[0].name, &failure));
	check_points("+");
}

static void another_history_is_not_appended_to_the_stored_one(void **state)
{
	(void)back_up(run_after(HOUR));
	(void)back_up(run_after(HOUR));
	assert_true(restore(&points().at[0], "rewound"));
	unlock_as_daemon(&live_locks);
	store_close(&live);
	live = must_open("rewound");
	live_locks = lock_as_daemon("rewound");
	member = partition("rewound");
	add_mail();
	(void)back_up(run_after(HOUR));
	check_points("+++");
}

static void a_time_chooses_the_last_point_up_to_it(void **state)
{
	struct backup_points chosen;

	for (int i = 0; i < 3; i++)
		(void)back_up(run_after(HOUR));
	for (uint64_t earlier = 0; earlier < 2; earlier++) {
		assert_true(
			repository_choose(&repo, "a", (uint64_t)now_s - HOUR - earlier, true, NULL, &chosen, &failure));
		assert_int_equal(chosen.at[0].serial, 2 - earlier);
	}
}

static void a_resumed_download_replaces_wrong_bytes_and_is_compared(void **state)
{
	const struct restore_request request = { .server = "a", .is_exact = true, .out = stdout };
	const struct backup_point *p = &back_up(run_after(HOUR))->point;
	const struct partition_options to = partition("copy");
	const char *dir = partition("copy/download").at[0].dir;
	struct backup_cut cut;
	glob_t found;

	assert_true(repository_download_partition(&repo, p, 0, DOWNLOAD_ALL, UINT64_MAX, dir, &failure));
	assert_int_equal(glob(arena_printf(&repo.arena, "%s/*/*.ckp", dir), 0, NULL, &found), 0);
	flip_bit(found.gl_pathv[0], 60);
	globfree(&found);
	assert_true(repository_restore(&repo, p, &to, NULL, &request, &failure));
	repository_cut(p, &cut);
	assert_true(restored_mail_compare(&to.at[0], &cut.at[0], NULL, false, stdout, &failure));
	cut.at[0].digest++;
	assert_false(restored_mail_compare(&to.at[0], &cut.at[0], NULL, false, stdout, &failure));
}

static const char *archived_name(char letter)
{
	const uint8_t id[ARCHIVE_ID_SIZE] = { (uint8_t)letter };

	return arena_printf(&repo.arena, REPOSITORY_ARCHIVE "/%s", archive_object_name(id).text);
}

/* Store a point that needs an archived object for each of the LETTERS, and return its path. */
static const char *add_archived(const char *server, uint64_t serial, const char *letters)
{
	struct repository_run r = { .repository = &repo,
		                    .server = server,
		                    .point = { .serial = serial, .has_archive = true } };
	json_t *chunks = json_array();

	for (; *letters != '\0'; letters++) {
		const uint8_t id[sizeof(uint64_t)] = { (uint8_t)*letters };

		assert_true(repository_write(&repo, archived_name(*letters), BYTES_LIT("mail"), &failure));
		assert_true(chunks_add(&r, chunks, bytes_make(id, sizeof(id)), &failure));
	}
	r.point.record = repository_keep(&repo, json_pack("{s:o}", "archived", chunks));
	assert_true(chunks_flush(&r, &failure) && repository_commit(&r, &failure));
	return path_of(r.point.name);
}

static void archived_mail_stays_while_any_server_may_need_it(void **state)
{
	const char *other = add_archived("b", 1, "y");

	(void)add_archived("a", 1, "xyz");
	(void)add_archived("a", 2, "z");
	for (int is_readable = 0; is_readable < 2; is_readable++) {
		flip_bit(other, 60);
		assert_true(repository_prune_archive(run_after(0), 2, &failure));
		for (const char *letter = "xyz"; *letter != '\0'; letter++)
			assert_int_equal(access(path_of(archived_name(*letter)), F_OK) != 0,
			                 is_readable && *letter == 'x');
	}
}

static int set_up_with_maps(void **state)
{
	uses_maps = true;
	return set_up(state);
}

/* As in a cluster with a released daemon. */
static int set_up_without_maps(void **state)
{
	uses_maps = false;
	return set_up(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up_with_maps, tear_down)
#define TEST_WITHOUT_MAPS(name) cmocka_unit_test_setup_teardown(name, set_up_without_maps, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(pruning_keeps_all_that_the_remaining_points_need),
		TEST(only_a_trusted_point_replaces_earlier_ones),
		TEST(an_unreadable_point_keeps_its_chunks),
		TEST(making_room_spares_the_last_two_complete_points),
		TEST(a_run_fails_unless_everything_is_stored),
		TEST(a_run_that_was_overtaken_or_has_lost_its_disk_stores_no_point),
		TEST(a_foreign_or_emptied_repository_is_refused),
		TEST(damage_is_marked_and_not_built_upon),
		TEST_WITHOUT_MAPS(damage_is_marked_and_not_built_upon),
		TEST(a_truncated_chunk_is_noticed_without_reading_it),
		TEST(the_copy_of_a_damaged_pack_is_not_reused),
		TEST_WITHOUT_MAPS(the_copy_of_a_damaged_pack_is_not_reused),
		TEST(another_history_is_not_appended_to_the_stored_one),
		TEST(a_time_chooses_the_last_point_up_to_it),
		TEST(a_resumed_download_replaces_wrong_bytes_and_is_compared),
		TEST(archived_mail_stays_while_any_server_may_need_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
