/* bulk_io.c - see bulk_io.h. The buffer is one huge page if possible, because a disk handles a request for contiguous
 * memory faster. */
#include "bulk_io.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "file.h"

#define BULK_CAPACITY ((size_t)2 << 20)
#define BULK_READ_SIZE (1u << 20)
#define BULK_ALIGNMENT (256u << 10) /* it also gives cached writes large pages */
#define BULK_MAX_UNWRITTEN (2u << 20)

static void set_direct_io(struct bulk_buffer *b, int fd, bool is_direct)
{
	if (is_direct != b->is_direct)
		b->is_direct = fcntl(fd, F_SETFL, is_direct ? O_DIRECT : 0) == 0 && is_direct;
}

bool bulk_begin(struct bulk_buffer *b, int fd, bool is_direct, struct fault *why)
{
	if (b->mapping == NULL) {
		uint8_t *p = mmap(NULL, 2 * BULK_CAPACITY, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

		if (p == MAP_FAILED)
			return fault_errno(why, FAULT_TRANSIENT, errno, "cannot allocate a buffer for copying");
		b->mapping = p;
		b->p = p + BULK_CAPACITY - (uintptr_t)p % BULK_CAPACITY;
		(void)madvise(b->p, BULK_CAPACITY, MADV_HUGEPAGE);
	}
	*b = (struct bulk_buffer){ .mapping = b->mapping, .p = b->p };
	set_direct_io(b, fd, is_direct);
	return true;
}

void bulk_fini(struct bulk_buffer *b)
{
	if (b->mapping != NULL)
		(void)munmap(b->mapping, 2 * BULK_CAPACITY);
	*b = (struct bulk_buffer){ 0 };
}

/* Returns whether B has the byte at OFFSET afterwards. */
static bool load_bulk(struct bulk_buffer *b, int fd, uint64_t offset)
{
	ssize_t got;

	if (offset >= b->offset && offset < b->offset + b->n)
		return true;
	b->offset = offset - offset % BULK_ALIGNMENT;
	got = pread(fd, b->p, BULK_READ_SIZE, (off_t)b->offset);
	b->n = got > 0 ? (size_t)got : 0;
	return offset < b->offset + b->n;
}

bool bulk_read(struct bulk_buffer *b, int fd, uint8_t *to, size_t n, uint64_t offset, const char *path,
               struct fault *why)
{
	size_t done = 0;

	while (done < n && b->is_direct && load_bulk(b, fd, offset + done)) {
		const struct bytes part = bytes_sub(bytes_make(b->p, b->n), offset + done - b->offset, n - done);

		memcpy(to + done, part.p, part.n);
		done += part.n;
	}
	if (done == n)
		return true;
	set_direct_io(b, fd, false);
	return file_pread(fd, to, n, (off_t)offset, path, why);
}

/* Keep the disk busy, and its queue short, because the journal's syncs wait in it too. An error that the wait returns
 * is not reported again by the final sync. */
static bool write_behind(int fd, uint64_t from, size_t n, const char *path, struct fault *why)
{
	(void)sync_file_range(fd, (off_t)from, (off_t)n, SYNC_FILE_RANGE_WRITE);
	return from <= BULK_MAX_UNWRITTEN ||
	       sync_file_range(fd, 0, (off_t)(from - BULK_MAX_UNWRITTEN), SYNC_FILE_RANGE_WAIT_BEFORE) == 0 ||
	       errno == ENOSYS || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot write", path);
}

/* Write the first N bytes of B. A direct write that is refused or short is repeated through the page cache. */
static bool write_bulk(struct bulk_buffer *b, int fd, size_t n, const char *path, struct fault *why)
{
	struct iovec v = { b->p, n };
	const ssize_t put = b->is_direct && n % BULK_ALIGNMENT == 0 ? pwritev(fd, &v, 1, (off_t)b->offset) : 0;
	size_t written;

	if (put < 0 && errno != EINVAL && errno != EINTR)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot write", path);
	if (put != (ssize_t)n) {
		set_direct_io(b, fd, false);
		if (!file_pwritev(fd, &v, 1, (off_t)b->offset, path, &written, why) ||
		    !write_behind(fd, b->offset, n, path, why))
			return false;
	}
	b->offset += n;
	b->n -= n;
	memmove(b->p, b->p + n, b->n);
	return true;
}

bool bulk_append(struct bulk_buffer *b, int fd, struct bytes data, bool is_last, const char *path, struct fault *why)
{
	while (data.n > 0) {
		const struct bytes part = bytes_sub(data, 0, BULK_CAPACITY - b->n);

		memcpy(b->p + b->n, part.p, part.n);
		b->n += part.n;
		data = bytes_from(data, part.n);
		if (b->n >= BULK_ALIGNMENT && !write_bulk(b, fd, b->n - b->n % BULK_ALIGNMENT, path, why))
			return false;
	}
	return !is_last || b->n == 0 || write_bulk(b, fd, b->n, path, why);
}
