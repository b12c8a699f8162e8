/* flags.c - linked into every program of the builds that measure coverage.
 *
 * With -fsanitize-coverage=inline-bool-flag,pc-table, clang gives each basic block a flag that the block sets, and an
 * entry in a table of addresses. This file maps the flags to one file in $TEST_COVERAGE_DIR that all processes of the
 * program share. Nothing has to be written at exit, so a killed daemon counts too. */
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

struct block {
	uintptr_t address, is_entry;
};

/* The linker defines these. */
extern const struct block __start___sancov_pcs[] __attribute__((weak)), __stop___sancov_pcs[] __attribute__((weak));

/* libFuzzer defines these. */
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size) __attribute__((weak));
void __sanitizer_cov_8bit_counters_init(uint8_t *start, uint8_t *stop) __attribute__((weak));

void __sanitizer_cov_bool_flag_init(uint8_t *start, uint8_t *stop);
void __sanitizer_cov_pcs_init(const struct block *start, const struct block *stop) __attribute__((weak));

void __sanitizer_cov_pcs_init(const struct block *start, const struct block *stop) {}

/* A process that cannot open the file, as in a sandbox, runs without being counted. None of these calls is a step of
 * the scheduler, so a run with coverage can be replayed without it. */
static void share_flags(const char *path, uint8_t *flags, size_t size)
{
	struct stat st;
	int fd;

	(void)mknod(path, S_IFREG | 0666, 0);
	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)fchmod(fd, 0666); /* some daemons run as other users */
	if (fstat(fd, &st) == 0 && ((size_t)st.st_size == size || truncate(path, (off_t)size) == 0) &&
	    mmap(flags, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) == MAP_FAILED) {
		perror(path);
		abort();
	}
	(void)close(fd);
}

/* Called before main(). flags.ld pads the flags to complete pages. */
void __sanitizer_cov_bool_flag_init(uint8_t *start, uint8_t *stop)
{
	const size_t count = (size_t)(__stop___sancov_pcs - __start___sancov_pcs);
	const char *dir = getenv("TEST_COVERAGE_DIR");
	char path[PATH_MAX];

	if (LLVMFuzzerMutate != NULL) {
		/* To libFuzzer, the flags are counters that stop at 1. */
		__sanitizer_cov_8bit_counters_init(start, start + count);
	} else if (dir != NULL) {
		/* Copies of a program have other names, so the file is named after the table. */
		(void)snprintf(path, sizeof(path), "%s/%zu-%lu", dir, count, __start___sancov_pcs[count - 1].address);
		share_flags(path, start, (size_t)(stop - start));
	}
}
