/* trace_files.c - no file stays open, and the directory is locked for each write: a frontend and its successor share
 * the record, and an operator may remove it at any time. */
#include "trace_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "trace_line.h"

#define TRACE_FILES 8
#define TRACE_LEAVES_FREE (1ull << 30) /* or a tenth of the disk, if that is less */
#define TRACE_READ_BYTES (256u << 10)  /* more than any line */

char *trace_files_directory(const char *dir, enum trace_record record)
{
	static const char *const suffixes[TRACE_RECORDS] = {
		[TRACE_OF_MAIL] = "", [TRACE_OF_REFUSALS] = "/refused", [TRACE_OF_RECORDINGS] = "/recorded"
	};

	return must_printf("%s%s", dir, suffixes[record]);
}

static int open_numbered(const char *dir, size_t number, int flags)
{
	char *path = must_printf("%s/%zu", dir, number);
	const int fd = open(path, flags | O_CLOEXEC, 0600);

	free(path);
	return fd;
}

static bool record_fault(const char *dir, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: %s", dir, strerror(errno));
}

static int lock_record(const char *dir, int how)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd >= 0)
		(void)flock(fd, how); /* without locks, a search may miss a file that is being renamed */
	return fd;
}

/* A child process may have the descriptor, too. */
static void unlock_record(int *dir)
{
	(void)flock(*dir, LOCK_UN);
	file_close(dir);
}

static bool is_nearly_full(int dir)
{
	struct statvfs disk;

	return fstatvfs(dir, &disk) == 0 && disk.f_bavail < disk.f_blocks / 10 &&
	       (uint64_t)disk.f_bavail * disk.f_frsize < TRACE_LEAVES_FREE;
}

static bool rotate_files(const char *dir)
{
	bool ok = true;

	for (size_t i = TRACE_FILES - 1; ok && i > 0; i--) {
		char *from = must_printf("%s/%zu", dir, i - 1), *to = must_printf("%s/%zu", dir, i);

		ok = rename(from, to) == 0 || errno == ENOENT;
		free(from);
		free(to);
	}
	return ok;
}

static bool write_text(int fd, struct bytes text)
{
	while (text.n > 0) {
		const ssize_t n = write(fd, text.p, text.n);

		if (n <= 0)
			return false;
		text = bytes_from(text, (size_t)n);
	}
	return true;
}

/* Take from LINES until the file has FILE_SIZE bytes. */
static bool fill_file(int fd, uint64_t file_size, struct bytes *lines)
{
	const off_t size = lseek(fd, 0, SEEK_END);
	struct bytes part;
	size_t room;
	char last;

	if (size < 0 || (uint64_t)size > file_size)
		return size >= 0;
	/* A torn line must not spoil the next. */
	if (size > 0 && pread(fd, &last, 1, size - 1) == 1 && last != '\n' && !write_text(fd, BYTES_LIT("\n")))
		return false;
	room = (size_t)(file_size - (uint64_t)size);
	part = bytes_sub(*lines, 0, room + bytes_find(bytes_from(*lines, room), '\n') + 1);
	*lines = bytes_from(*lines, part.n);
	return write_text(fd, part);
}

bool trace_files_append(const char *dir, uint64_t size, struct bytes lines, struct fault *why)
{
	int at;
	bool ok;

	if (lines.n == 0)
		return true;
	if (access(dir, F_OK) != 0 && !file_make_dirs(dir, 0700, why))
		return false;
	if ((at = lock_record(dir, LOCK_EX)) < 0)
		return record_fault(dir, why);
	ok = !is_nearly_full(at) ||
	     fault_set(why, FAULT_OPERATOR, "%s: the disk is nearly full, and the rest is left for mail", dir);
	while (ok && lines.n > 0) {
		int fd = open_numbered(dir, 0, O_RDWR | O_APPEND | O_CREAT);

		ok = (fd >= 0 && fill_file(fd, size / TRACE_FILES, &lines) && (lines.n == 0 || rotate_files(dir))) ||
		     record_fault(dir, why);
		file_close(&fd);
	}
	unlock_record(&at);
	return ok;
}

static bool read_lines(int fd, void (*take)(void *arg, struct bytes line), void *arg)
{
	struct buffer in = { 0 };
	ssize_t n;

	while ((n = read(fd, buffer_reserve(&in, TRACE_READ_BYTES), TRACE_READ_BYTES)) > 0) {
		struct bytes rest;
		size_t end;

		in.n += (size_t)n;
		for (rest = buffer_bytes(&in); (end = bytes_find(rest, '\n')) < rest.n;
		     rest = bytes_from(rest, end + 1))
			take(arg, bytes_make(rest.p, end));
		buffer_drop_front(&in, rest.n > TRACE_READ_BYTES ? in.n : in.n - rest.n);
	}
	buffer_fini(&in);
	return n == 0;
}

bool trace_files_read(const char *dir, void (*take)(void *arg, struct bytes line), void *arg, struct fault *why)
{
	int fds[TRACE_FILES], at = lock_record(dir, LOCK_SH);
	bool ok = true;

	if (at < 0)
		return errno == ENOENT || record_fault(dir, why);
	for (size_t i = 0; i < TRACE_FILES; i++) {
		fds[i] = open_numbered(dir, i, O_RDONLY);
		if (fds[i] < 0 && errno != ENOENT)
			ok = record_fault(dir, why);
	}
	unlock_record(&at);
	for (size_t i = TRACE_FILES; i-- > 0;) {
		ok = ok && (fds[i] < 0 || read_lines(fds[i], take, arg) || record_fault(dir, why));
		file_close(&fds[i]);
	}
	return ok;
}
