/* queue_scan.c - walks the directories of Postfix's queue. It only reads, so it also works while Postfix is stopped. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "clock.h"
#include "file.h"
#include "queue_service.h"

#define MAX_READ_FILE 32768

const char *const queued_states[] = { "waiting", "deferred", "held" };

struct queue_walk {
	queue_scan_fn *fn;
	void *arg;
	enum queued_state state;
	bool is_stopped;
};

/* Subdirectories have names of one character. Returns 0, or an error number. */
static int walk_queue_directory(struct queue_walk *w, int parent, const char *name, const char *path)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC), error = 0;
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;

	if (dir == NULL) {
		error = errno == ENOENT || errno == ENOTDIR ? 0 : errno;
		file_close(&fd);
		return error;
	}
	while (error == 0 && !w->is_stopped) {
		const struct dirent *entry;
		char below[QUEUE_MAX_DIRECTORY];

		errno = 0;
		if ((entry = readdir(dir)) == NULL) {
			error = errno;
			break;
		}
		if (entry->d_name[1] == '\0' && ascii_is_alnum((uint8_t)entry->d_name[0]))
			error = snprintf(below, sizeof(below), "%s/%c", path, entry->d_name[0]) < (int)sizeof(below)
			                ? walk_queue_directory(w, fd, entry->d_name, below)
			                : ENAMETOOLONG;
		else if (queue_id_is_valid(bytes_of(entry->d_name)))
			w->is_stopped = !w->fn(w->arg, &(struct queued_file){ entry->d_name, w->state, fd, path });
	}
	(void)closedir(dir);
	return error;
}

bool queue_scan(const struct postfix_queue *q, queue_scan_fn *fn, void *arg, struct fault *why)
{
	static const struct {
		const char *name;
		enum queued_state state;
	} parts[] = { { "maildrop", QUEUED_WAITING },
		      { "incoming", QUEUED_WAITING },
		      { "active", QUEUED_WAITING },
		      { "deferred", QUEUED_DEFERRED },
		      { "hold", QUEUED_HELD } };
	struct queue_walk w = { .fn = fn, .arg = arg };
	int top = file_open(q->directory, O_RDONLY | O_DIRECTORY, 0, why);
	bool ok = top >= 0;

	for (size_t i = 0; ok && !w.is_stopped && i < sizeof(parts) / sizeof(parts[0]); i++) {
		int error;

		w.state = parts[i].state;
		error = walk_queue_directory(&w, top, parts[i].name, parts[i].name);
		ok = error == 0 || fault_errno(why, FAULT_OPERATOR, error, "%s/%s", q->directory, parts[i].name);
	}
	file_close(&top);
	return ok;
}

static void unmap_queue_file(void *arg)
{
	const struct bytes *content = arg;

	(void)munmap((void *)(uintptr_t)content->p, content->n);
}

/* Mapping a file costs more than reading a small one, but lets the text of a large one be skipped. */
static struct bytes load_open_file(int fd, size_t size, struct arena *a)
{
	struct bytes *content;
	void *p;

	if (size <= MAX_READ_FILE) {
		p = arena_alloc(a, size + 1);
		return file_pread(fd, p, size, 0, "", NULL) ? bytes_make(p, size) : BYTES_NONE;
	}
	if ((p = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0)) == MAP_FAILED)
		return BYTES_NONE;
	(void)madvise(p, size, MADV_RANDOM);
	content = arena_alloc(a, sizeof(*content));
	*content = bytes_make(p, size);
	arena_on_free(a, unmap_queue_file, content);
	return *content;
}

/* The content of a regular file that has all bits of MODE, until A is freed. Empty: there is no such file. */
static struct bytes load_queue_file(int directory, const char *name, mode_t mode, struct arena *a)
{
	int fd = openat(directory, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
	struct bytes content = BYTES_NONE;
	struct stat st;

	if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & mode) == mode)
		content = load_open_file(fd, (size_t)st.st_size, a);
	file_close(&fd);
	return content;
}

bool queued_file_read(const struct queued_file *file, struct arena *a, struct postfix_envelope *envelope_r)
{
	/* Postfix marks a complete file as executable. */
	const struct bytes content = load_queue_file(file->directory, file->id, S_IXUSR, a);

	(void)postfix_file_read(content, a, envelope_r); /* a damaged message can still be listed and deleted */
	return content.n > 0;
}

struct bytes queue_load_message(const char *path, struct arena *a)
{
	return load_queue_file(AT_FDCWD, path, S_IXUSR, a);
}

struct bytes queue_read_deferrals(const struct postfix_queue *q, const char *id, struct arena *a)
{
	struct bytes log = BYTES_NONE;

	for (const char *part = ".0123456789ABCDEF"; *part != '\0' && log.n == 0; part++)
		log = load_queue_file(AT_FDCWD, arena_printf(a, "%s/defer/%c/%s", q->directory, *part, id), 0, a);
	return log;
}

uint64_t queued_age_s(const struct postfix_envelope *e)
{
	const uint64_t now = (uint64_t)clock_wall_s();

	return e->arrival_s > 0 && e->arrival_s < now ? now - e->arrival_s : 0;
}
