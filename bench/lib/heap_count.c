/* heap_count.c - a preloaded library that counts the bytes which a process has allocated and not freed. The count is a
 * 64-bit integer in the file $HEAP_COUNT_DIR/PID. The C library still makes all allocations. */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t n);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *p, size_t n);
void *__libc_memalign(size_t alignment, size_t n);
void __libc_free(void *p);

static _Atomic int64_t early_bytes, *heap_bytes = &early_bytes;

/* A child of a sandboxed daemon cannot open its file, and is not counted. */
__attribute__((constructor)) static void map_count(void)
{
	char path[4096];
	void *map;
	int fd;

	(void)snprintf(path, sizeof(path), "%s/%d", getenv("HEAP_COUNT_DIR"), (int)getpid());
	if ((fd = open(path, O_RDWR | O_CREAT, 0600)) < 0)
		return;
	if (ftruncate(fd, sizeof(*heap_bytes)) == 0 &&
	    (map = mmap(NULL, sizeof(*heap_bytes), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) != MAP_FAILED) {
		heap_bytes = map;
		*heap_bytes = early_bytes;
	}
	(void)close(fd);
}

static void *count_block(void *p)
{
	*heap_bytes += (int64_t)malloc_usable_size(p);
	return p;
}

void *malloc(size_t n)
{
	return count_block(__libc_malloc(n));
}

void *calloc(size_t count, size_t size)
{
	return count_block(__libc_calloc(count, size));
}

void *realloc(void *p, size_t n)
{
	const size_t before = malloc_usable_size(p);
	void *moved = __libc_realloc(p, n);

	if (moved != NULL || n == 0)
		*heap_bytes -= (int64_t)before;
	return count_block(moved);
}

void *aligned_alloc(size_t alignment, size_t n)
{
	return count_block(__libc_memalign(alignment, n));
}

int posix_memalign(void **p_r, size_t alignment, size_t n)
{
	*p_r = aligned_alloc(alignment, n);
	return *p_r != NULL ? 0 : ENOMEM;
}

void free(void *p)
{
	*heap_bytes -= (int64_t)malloc_usable_size(p);
	__libc_free(p);
}
