/* test_backup_upkeep.c - a member's backup directory is synced, its damage is noticed, and pruning keeps enough. */
#include "pack_lib.h"

#include <glob.h>

#include "backup_damage.h"
#include "backup_lib.h"
#include "backup_retention.h"
#include "backup_set.h"
#include "checkpoint_file.h"
#include "log.h"
#include "sync_lib.h"

static struct arena arena;
static struct partition_options member;
static struct store *live;
static struct daemon_locks live_locks;
static const char *backup;
static struct fault failure;

static int set_up(void **state)
{
	log_set_level(LOG_ERROR);
	assert_int_equal(make_base(state), 0);
	backup = arena_printf(&arena, "%s/backup", base);
	member = (struct partition_options){ 1, { "default" }, { options("live") } };
	member.at[0].dir = arena_printf(&arena, "%s/live", base);
	live = open_with_boxes("live", STORE_LEVEL_PACKS);
	deliver_number(live, 0, 1, 1);
	pack_everything(live);
	live_locks = lock_as_daemon("live");
	deliver_number(live, 0, 1, 2);
	return 0;
}

static int tear_down(void **state)
{
	(void)stop_recording_syncs(state);
	unlock_as_daemon(&live_locks);
	store_close(&live);
	arena_fini(&arena);
	return drop_base(state);
}

static bool back_up(void)
{
	return backup_partition(&member.at[0], backup, stdout, &failure);
}

static glob_t files_of(const char *pattern)
{
	glob_t found;

	assert_int_equal(glob(arena_printf(&arena, "%s/%s", backup, pattern), GLOB_BRACE, NULL, &found), 0);
	return found;
}

/* A checkpoint gets the time of its snapshot after it is written, so only its size can be compared. */
static bool is_content_synced(const char *path)
{
	struct stat st;

	assert_int_equal(stat(path, &st), 0);
	for (size_t i = 0; i < syncs.count && bytes_ends(bytes_of(path), BYTES_LIT(".ckp")); i++) {
		if (syncs.files[i].st_ino == st.st_ino && syncs.files[i].st_size == st.st_size)
			return true;
	}
	return is_synced(path);
}

static void a_backup_succeeds_only_when_it_is_synced(void **state)
{
	record_syncs(false);
	for (unsigned number = 3; number < 5; number++) {
		glob_t found;

		deliver_number(live, 0, 1, number);
		syncs.is_failing = true;
		assert_false(back_up());
		syncs.is_failing = false;
		assert_true(back_up());
		found = files_of("{.,manifest*,0*,0*/*,0*/*/*}");
		for (size_t i = 0; i < found.gl_pathc; i++) {
			if (!is_content_synced(found.gl_pathv[i]))
				fail_msg("%s is not synced", found.gl_pathv[i]);
		}
		globfree(&found);
	}
}

static void a_flipped_bit_fails_the_check_and_the_restore(void **state)
{
	const struct backup_retention r = { &member, backup, 1, INT64_MAX };
	glob_t found;

	assert_true(back_up());
	deliver_number(live, 0, 1, 3);
	assert_true(back_up());
	found = files_of("0*/{*.ckp,*.seg,packs/*.pack}");
	assert_true(found.gl_pathc >= 4);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const struct store_options to = options(arena_printf(&arena, "copy%zu", i));
		struct buffer content = { 0 };
		const uint8_t *mail;
		uint64_t problems;
		off_t at;

		assert_true(file_read_all(found.gl_pathv[i], 1u << 20, &content, NULL, &failure));
		mail = memmem(content.p, content.n, "secret-", 7);
		at = mail != NULL ? mail - content.p : (off_t)content.n / 3;
		buffer_fini(&content);
		flip_bit(found.gl_pathv[i], at);
		assert_true(backup_set_verify(backup, stdout, &problems, &failure) && problems > 0);
		assert_false(backup_retention_verify(&r, &failure));
		assert_false(restore_partition(&to, backup, 0, true, stdout, &failure));
		flip_bit(found.gl_pathv[i], at);
		assert_true(backup_retention_verify(&r, &failure));
	}
	globfree(&found);
}

static const char *folder_of(const char *dir, lsn_t lsn)
{
	return arena_printf(&arena, "%s/%016llx", dir, (unsigned long long)lsn);
}

static void set_time(const char *dir, lsn_t lsn, time_t seconds)
{
	const struct timespec times[2] = { { .tv_sec = seconds }, { .tv_sec = seconds } };
	char *path = checkpoint_path(folder_of(dir, lsn), lsn);
	int fd = file_open(path, O_WRONLY | O_CREAT, 0600, &failure);

	assert_int_equal(futimens(fd, times), 0);
	file_close(&fd);
	free(path);
}

static void pruning_keeps_enough_full_backups(void **state)
{
	static const struct {
		const char *times; /* of the full backups 1, 2 and so on; x is a damaged one */
		size_t keep;
		int64_t cutoff;
		lsn_t cut, oldest_kept;
	} rows[] = {
		{ "1234", 2, INT64_MAX, 4, 3 }, { "12x4", 2, INT64_MAX, 4, 2 }, { "12xx", 1, INT64_MAX, 4, 2 },
		{ "1357", 1, 4, 4, 2 },         { "1357", 1, 5, 4, 3 },         { "1357", 3, 9, 4, 2 },
		{ "1357", 1, 0, 4, 1 },         { "13x7", 1, 6, 4, 2 },         { "1627", 1, 5, 4, 1 },
		{ "1234", 1, INT64_MAX, 2, 2 },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *dir = arena_printf(&arena, "%s/%zu", backup, i);
		const struct backup_retention r = { &member, dir, rows[i].keep, rows[i].cutoff };
		const struct backup_cut cut = { 2, { { "default", rows[i].cut, 0 }, { "second", 9, 0 } } };

		for (lsn_t lsn = 1; lsn <= 4; lsn++) {
			const char digit = rows[i].times[lsn - 1];

			assert_true(file_make_dirs(folder_of(dir, lsn), 0700, &failure));
			set_time(dir, lsn, digit == 'x' ? 1 : digit - '0');
			if (digit == 'x')
				assert_true(
					backup_damage_write(folder_of(dir, lsn), &(struct number_set){ 0 }, &failure));
		}
		assert_true(backup_cut_write(dir, &cut, &failure) && backup_retention_prune(&r, stdout, &failure));
		for (lsn_t lsn = 1; lsn <= 4; lsn++) {
			if ((access(folder_of(dir, lsn), F_OK) == 0) != (lsn >= rows[i].oldest_kept))
				fail_msg("row %zu: full backup %llu", i, (unsigned long long)lsn);
		}
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_backup_succeeds_only_when_it_is_synced),
		TEST(a_flipped_bit_fails_the_check_and_the_restore),
		TEST(pruning_keeps_enough_full_backups),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
