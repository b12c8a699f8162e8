/* The process dies, or the disk fills, at every call that changes a file during a conversion, packing and erasure. */
#include "pack_lib.h"

#include "crash_lib.h"
#include "log.h"

int fdatasync(int fd)
{
	return crash_here() ? -1 : (int)syscall(SYS_fdatasync, fd);
}

int fallocate(int fd, int mode, off_t offset, off_t length)
{
	return crash_here() ? -1 : (int)syscall(SYS_fallocate, fd, mode, offset, length);
}

static int copy_file(const char *path, const struct stat *st, int type, struct FTW *where)
{
	char *to = must_printf("%s/copy%s", base, path + strlen(base) + strlen("/original"));
	struct buffer content = { 0 };

	if (type == FTW_D)
		assert_int_equal(mkdir(to, 0700), 0);
	else
		assert_true(file_read_all(path, SIZE_MAX / 2, &content, NULL, NULL) &&
		            file_replace(to, buffer_bytes(&content), 0600, NULL));
	buffer_fini(&content);
	free(to);
	return 0;
}

static void copy_original(void)
{
	assert_true(store_remove_tree(options("copy").dir, 5, NULL));
	assert_int_equal(nftw(options("original").dir, copy_file, 16, FTW_PHYS), 0);
}

static void compact_copy(void *arg)
{
	const int left = crash_left;
	struct store_compact_options o;
	struct store *s;

	crash_left = -1;
	s = must_open("copy");
	o = thorough(s);
	crash_left = left;
	fault_errno_set = *(int *)arg;
	if (compact_until_done(s, &o, &(struct fault){ 0 }) && crash_left > 0)
		_exit(0);
	/* After errors the same process has to be able to finish. */
	crash_left = -1;
	_exit(check_messages(s, false).damaged == 0 && compact_until_done(s, &o, &(struct fault){ 0 }) ? CRASHED : 1);
}

static void check_copy(size_t messages, int step)
{
	struct store *s;

	/* As after a power failure, and with a lost catalog. */
	if (step % 3 == 1)
		assert_true(store_remove_tree(options("copy/index").dir, 1, NULL) &&
		            unlink(options("copy/index.boot").dir) == 0);
	if (step % 5 == 2)
		remove_catalog("copy");
	s = must_open("copy");
	assert_int_equal(must_be_intact(s), messages);
	must_compact(s, thorough(s));
	assert_int_equal(must_be_intact(s), messages);
	assert_false(packs_contain("copy", BYTES_LIT("secret-5.")));
	store_close(&s);
}

static void try_every_step(struct store *s)
{
	const size_t messages = must_be_intact(s);

	store_close(&s);
	for (int error = 0; error <= ENOSPC; error += ENOSPC) {
		int step = 1;

		for (; copy_original(), crashes_at(step, compact_copy, &error); step++)
			check_copy(messages, step);
		assert_true(step > 15);
	}
	assert_true(store_remove_tree(options("original").dir, 5, NULL));
}

static void deliver_batch(struct store *s, unsigned first)
{
	for (unsigned n = first; n < first + 12; n++)
		deliver_number(s, n % 2, 1, n % 6 == 0 ? WITH_ATTACHMENT + n / 6 : n);
}

static void conversion_can_be_interrupted_anywhere(void **state)
{
	struct store *s = open_with_boxes("original", STORE_LEVEL_PACKS - 1);

	deliver_batch(s, 1);
	expunge_uids(s, 1, 3, 3);
	raise_level(s, STORE_LEVEL_PACKS);
	age_journal(s);
	try_every_step(s);
}

static void packing_merging_and_erasure_can_be_interrupted_anywhere(void **state)
{
	struct store *s = open_with_boxes("original", STORE_LEVEL_PACKS);

	deliver_batch(s, 1);
	pack_everything(s);
	deliver_batch(s, 13);
	expunge_uids(s, 1, 3, 3);
	age_journal(s);
	try_every_step(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(conversion_can_be_interrupted_anywhere),
		cmocka_unit_test(packing_merging_and_erasure_can_be_interrupted_anywhere),
	};

	return cmocka_run_group_tests(tests, make_base, drop_base);
}
