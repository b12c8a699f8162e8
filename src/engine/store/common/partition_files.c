/* partition_files.c - the small files of a partition that hold one LSN, and files that are named by theirs. */
#include "partition_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "order.h"

bool store_read_file(const char *dir, const char *name, size_t limit, bool (*parse)(struct bytes text, void *to),
                     void *to, struct fault *why)
{
	char *path = must_printf("%s/%s", dir, name);
	struct buffer text = { 0 };
	int no = 0;
	bool ok = file_read_all(path, limit, &text, &no, why) &&
	          (parse(buffer_bytes(&text), to) ||
	           fault_set(why, FAULT_OPERATOR, "%s: damaged, or of a newer version", path));

	buffer_fini(&text);
	free(path);
	return ok || no == ENOENT;
}

bool store_write_file(const char *dir, const char *name, struct buffer *content, struct fault *why)
{
	char *path = must_printf("%s/%s", dir, name);
	bool ok = file_replace(path, buffer_bytes(content), 0600, why);

	buffer_fini(content);
	free(path);
	return ok;
}

/* The text for UINT64_MAX, which marks a partition without its old mail (store_fill.h). Earlier releases refuse to open
 * it. With a number, they would enter the in-sync set as a complete copy. */
#define FILLING_LSN_TEXT "filling\n"

bool store_read_lsn(const char *dir, const char *name, lsn_t *lsn_r, struct fault *why)
{
	char *path = must_printf("%s/%s", dir, name);
	struct buffer is = { 0 };
	struct bytes text;
	int no = 0;
	bool ok = true;

	*lsn_r = 0;
	if (file_read_all(path, 64, &is, &no, why)) {
		text = buffer_bytes(&is);
		*lsn_r = bytes_equal_str(text, FILLING_LSN_TEXT) ? UINT64_MAX : 0;
		ok = *lsn_r != 0 ||
		     (text.n > 0 && text.p[text.n - 1] == '\n' &&
		      bytes_to_u64(bytes_sub(text, 0, text.n - 1), UINT64_MAX, lsn_r)) ||
		     fault_set(why, FAULT_OPERATOR,
		               "%s: damaged; remove this partition's directory, so that it is copied again", path);
	} else {
		ok = no == ENOENT;
	}
	buffer_fini(&is);
	free(path);
	return ok;
}

bool store_write_lsn(const char *dir, const char *name, lsn_t lsn, struct fault *why)
{
	struct buffer text = { 0 };

	if (lsn == UINT64_MAX)
		buffer_add(&text, BYTES_LIT(FILLING_LSN_TEXT));
	else
		buffer_addf(&text, "%llu\n", (unsigned long long)lsn);
	return store_write_file(dir, name, &text, why);
}

/* NAME is relative to the directory PARENT, and DIR is its path for messages. */
static bool remove_tree_at(int parent, const char *name, const char *dir, int depth, struct fault *why)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *e;
	bool ok = true;

	if (d == NULL) {
		ok = errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot list", dir);
		file_close(&fd);
		return ok;
	}
	while (ok && (e = readdir(d)) != NULL) {
		char *path;

		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
			continue;
		path = must_printf("%s/%s", dir, e->d_name);
		if (unlinkat(fd, e->d_name, 0) != 0 && errno != ENOENT)
			ok = (errno == EISDIR || errno == EPERM) && depth > 0
			             ? remove_tree_at(fd, e->d_name, path, depth - 1, why)
			             : fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be removed", path);
		free(path);
	}
	(void)closedir(d);
	return ok && (unlinkat(parent, name, AT_REMOVEDIR) == 0 ||
	              fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be removed", dir));
}

bool store_remove_tree(const char *dir, int depth, struct fault *why)
{
	return remove_tree_at(AT_FDCWD, dir, dir, depth, why);
}

static int newest_first(const void *a, const void *b)
{
	lsn_t x = *(const lsn_t *)a, y = *(const lsn_t *)b;

	return x < y ? 1 : x > y ? -1 : 0;
}

bool store_list_lsns(const char *dir, const char *suffix, lsn_t **lsns_r, size_t *count_r, struct fault *why)
{
	DIR *d = opendir(dir);
	struct dirent *e;

	*lsns_r = NULL;
	*count_r = 0;
	if (d == NULL)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot list", dir);
	while ((e = readdir(d)) != NULL) {
		char *end;
		lsn_t lsn = strtoull(e->d_name, &end, 16);

		if (end != e->d_name + 16 || strcmp(end, suffix) != 0)
			continue;
		*lsns_r = must_realloc(*lsns_r, *count_r + 1, sizeof(**lsns_r));
		(*lsns_r)[(*count_r)++] = lsn;
	}
	(void)closedir(d);
	order_sort(*lsns_r, *count_r, sizeof(**lsns_r), newest_first);
	return true;
}

static int lock_with_advice(const char *dir, const char *advice, struct fault *why)
{
	char *path = must_printf("%s/lock", dir);
	int fd = file_open(path, O_RDWR | O_CREAT, 0600, why);

	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: in use by another process%s", dir, advice);
		file_close(&fd);
	}
	free(path);
	return fd;
}

int store_lock_dir(const char *dir, struct fault *why)
{
	return lock_with_advice(dir, "", why);
}

int store_lock_stopped(const char *dir, struct fault *why)
{
	return lock_with_advice(dir, ": stop the member first", why);
}
