/* test_resources.c - the limits of cgroups and the tables of mounts, read from imitated files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

#include "arena.h"
#include "file.h"
#include "mounts.h"
#include "resources.h"

#define NONE UINT64_MAX

static struct arena paths;
static char top[] = "/tmp/roost-resources.XXXXXX";

static const char *put(const char *dir, const char *name, const char *text)
{
	const char *path = arena_printf(&paths, "%s/%s", dir, name);
	struct fault why;
	FILE *f;

	assert_true(file_make_dirs(dirname(arena_printf(&paths, "%s", path)), 0700, &why));
	f = fopen(path, "w");
	assert_non_null(f);
	assert_true(fputs(text, f) >= 0 && fclose(f) == 0);
	return path;
}

static void the_lowest_limit_of_a_group_and_its_ancestors_counts(void **state)
{
	static const struct {
		const char *membership;
		uint64_t cores, memory;
		const char *files[5][2];
	} rows[] = {
		{ "", NONE, NONE, { { "memory.max", "5\n" } } },
		{ "0::/\n", NONE, NONE, { { "memory.max", "max\n" }, { "cpu.max", "max 100000\n" } } },
		{ "0::/\n", 1, 4096, { { "memory.max", "4096\n" }, { "cpu.max", "1000 100000\n" } } },
		{ "0::/a/b:c d\n",
		  3,
		  70,
		  { { "a/memory.high", "70\n" },
		    { "a/b:c d/memory.max", "90\n" },
		    { "a/b:c d/cpu.max", "250 100\n" },
		    { "a/other/memory.max", "1\n" } } },
		{ "4:memory:/m\n2:cpuacct,cpu:/docker/1\n0::/\n",
		  2,
		  80,
		  { { "memory/m/memory.limit_in_bytes", "80\n" },
		    { "cpu/cpu.cfs_quota_us", "200\n" },
		    { "cpu/cpu.cfs_period_us", "100\n" } } },
		{ "2:cpu:/\n",
		  NONE,
		  NONE,
		  { { "cpu/cpu.cfs_quota_us", "-1\n" }, { "cpu/cpu.cfs_period_us", "100\n" } } },
		{ "0::/\nnonsense", NONE, NONE, { { "memory.max", "" }, { "cpu.max", "5 0\n" } } },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *dir = arena_printf(&paths, "%s/%zu", top, i);
		struct cgroup_limits found;

		for (size_t k = 0; rows[i].files[k][0] != NULL; k++)
			(void)put(dir, rows[i].files[k][0], rows[i].files[k][1]);
		found = resources_of_cgroups(put(dir, "membership", rows[i].membership), dir);
		assert_int_equal(found.cores, rows[i].cores);
		assert_int_equal(found.memory, rows[i].memory);
	}
}

static void the_innermost_mount_point_is_found(void **state)
{
	static const char *const rows[][2] = { { "/srv/a b/c", "/srv/a b" },
		                               { "/srv/a bc", "/srv" },
		                               { "/srv", "/srv" },
		                               { "/srv2", "" },
		                               { "/old/x", "" } };
	const char *table = put(
		top, "fstab",
		"a / ext4 defaults\n#b /old ext4 ro\nc:/d /srv/a\\040b/ nfs nofail 0 0\ne /srv xfs rw\nf none swap sw\n");
	char point[PATH_MAX];

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(mount_point_of(table, rows[i][0], point), rows[i][1][0] != '\0');
		assert_string_equal(point, rows[i][1]);
	}
	assert_false(mount_point_of("/nonexistent", "/srv", point));
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	return remove(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lowest_limit_of_a_group_and_its_ancestors_counts),
		cmocka_unit_test(the_innermost_mount_point_is_found),
	};
	const int failures = mkdtemp(top) == NULL ? 1 : cmocka_run_group_tests(tests, NULL, NULL);

	(void)nftw(top, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
	arena_fini(&paths);
	return failures;
}
