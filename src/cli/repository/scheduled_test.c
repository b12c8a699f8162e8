/* scheduled_test.c - gives a restore test its directory, and protects the disk that it may share with a member.
 *
 * The size of a restored server is not known in advance. The test therefore runs in a child process, while its parent
 * watches the free space. The directory has a fixed name and is locked during the test, so that a later job can remove
 * the mail that a crash has left there. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "directory_link.h"
#include "file.h"
#include "partition_files.h"
#include "restore_test.h"
#include "thread.h"

#define TEST_TREE_DEPTH 8
#define TEST_POLL_US 50000
#define MAX_TEST_RESERVE (10ull << 30)
#define RESERVED_SEGMENTS 4

/* NULL if C is not a member's configuration. */
static const char *test_directory_of(const struct config *c, struct arena *a)
{
	const char *parent = config_string(c, "backup_test_directory"), *name, *partition;

	if (!config_is_set(c, "member") || !config_is_set(c, "servername") ||
	    !config_family(c, "partition-", 0, &name, &partition))
		return NULL;
	if (parent == NULL)
		return arena_printf(a, "%s/restore-test", partition);
	return arena_printf(a, "%s/restore-test.%s.%s", parent, repository_name(config_string(c, "servername"), a),
	                    repository_name(config_string(c, "member"), a));
}

/* Returns 0 or an errno. ENOENT also means that DIR was removed while this process waited for the lock. */
static int lock_test_directory(const char *dir, int mode, int *fd_r)
{
	struct stat st;
	int error = 0;

	*fd_r = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (*fd_r < 0 || flock(*fd_r, mode) != 0 || fstat(*fd_r, &st) != 0)
		error = errno;
	else if (st.st_nlink == 0)
		error = ENOENT;
	if (error != 0)
		file_close(fd_r);
	return error;
}

uint64_t disk_lacking_bytes(const char *dir, uint64_t size)
{
	const uint64_t available = file_space(dir).available;

	return size > available ? size - available : 0;
}

uint64_t disk_reserve_for_mail(const struct config *c, const char *dir)
{
	const uint64_t least = RESERVED_SEGMENTS * config_number(c, "journal_segment_size");
	const uint64_t size = file_space(dir).size;
	uint64_t reserve = size != UINT64_MAX ? size / 10 : 0;

	reserve = reserve < MAX_TEST_RESERVE ? reserve : MAX_TEST_RESERVE;
	return reserve > least ? reserve : least;
}

bool scheduled_test_check_room(const struct config *c, const char *scratch, uint64_t size, struct fault *why)
{
	return disk_lacking_bytes(scratch, size + disk_reserve_for_mail(c, scratch)) == 0 ||
	       fault_set(why, FAULT_TRANSIENT,
	                 "%s has too little space for the test; set backup_test_directory to a larger disk", scratch);
}

static bool supervise_test(const struct config *c, const char *scratch, pid_t child, const struct fault *result,
                           struct fault *why)
{
	int status = 0;
	pid_t ended;

	while ((ended = waitpid(child, &status, WNOHANG)) == 0) {
		if (!scheduled_test_check_room(c, scratch, 0, why)) {
			(void)kill(child, SIGKILL);
			(void)waitpid(child, &status, 0);
			return false;
		}
		thread_sleep_us(TEST_POLL_US);
	}
	if (ended == child && WIFEXITED(status) && WEXITSTATUS(status) == 0)
		return true;
	if (!scheduled_test_check_room(c, scratch, 0, why))
		return false;
	*why = *result;
	return false;
}

static bool fork_test(const struct config *c, struct restore_test *t, scheduled_test_fn *fn, const void *arg,
                      struct fault *why)
{
	struct fault *result = mmap(NULL, sizeof(*result), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	const pid_t parent = getpid();
	pid_t child;
	bool ok;

	if (result == MAP_FAILED)
		return fault_errno(why, FAULT_TRANSIENT, errno, "the test cannot be started");
	(void)fault_set(result, FAULT_TRANSIENT, "the test's process has ended unexpectedly");
	(void)fflush(NULL);
	directory_link_disconnect(directory_link_shared()); /* the child would lack its thread */
	if ((child = fork()) == 0) {
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (getppid() != parent || (t->out = fopen("/dev/null", "we")) == NULL)
			_exit(1);
		if (!(ok = fn(t, arg, why)))
			*result = *why;
		_exit(ok ? 0 : 1);
	}
	ok = child > 0 ? supervise_test(c, t->scratch, child, result, why)
	               : fault_errno(why, FAULT_TRANSIENT, errno, "the test cannot be started");
	(void)munmap(result, sizeof(*result));
	return ok;
}

/* Another test or a cleanup may remove the directory at any time before this process has its lock. */
static bool claim_test_directory(const char *dir, int *lock_r, struct fault *why)
{
	int error;

	do {
		if (mkdir(dir, 0700) != 0 && errno != EEXIST)
			return fault_errno(why, FAULT_OPERATOR, errno, "%s cannot be created", dir);
		error = lock_test_directory(dir, LOCK_EX, lock_r);
	} while (error == ENOENT);
	return error == 0 || fault_errno(why, FAULT_OPERATOR, error, "%s cannot be locked", dir);
}

bool scheduled_test_run(const struct config *c, bool reads_archive, scheduled_test_fn *fn, const void *arg,
                        struct fault *why)
{
	struct arena arena = { 0 };
	const char *dir = test_directory_of(c, &arena);
	struct restore_test t = { .reads_archive = reads_archive };
	int lock = -1;
	bool ok;

	if (dir == NULL)
		return fault_set(why, FAULT_TRANSIENT, "only a member of a server can test its backup");
	t.scratch = arena_printf(&arena, "%s/mail", dir);
	ok = claim_test_directory(dir, &lock, why) && store_remove_tree(t.scratch, TEST_TREE_DEPTH, why) &&
	     file_make_dirs(t.scratch, 0700, why);
	if (!ok)
		why->kind = FAULT_TRANSIENT;
	ok = ok && scheduled_test_check_room(c, t.scratch, 0, why) && fork_test(c, &t, fn, arg, why);
	if (lock >= 0)
		(void)store_remove_tree(dir, TEST_TREE_DEPTH + 1, NULL);
	file_close(&lock);
	arena_fini(&arena);
	return ok;
}

void scheduled_test_clean(const struct config *c)
{
	struct arena arena = { 0 };
	const char *dir = test_directory_of(c, &arena);
	int lock = -1;

	if (dir != NULL && lock_test_directory(dir, LOCK_EX | LOCK_NB, &lock) == 0)
		(void)store_remove_tree(dir, TEST_TREE_DEPTH + 1, NULL);
	file_close(&lock);
	arena_fini(&arena);
}
