/* backup_marks.c - a mark is an empty file beside the segments, so that it needs neither space nor a sync. Its name has
 * the LSN, and a hash of the backup's path or the word "url". */
#include "backup_marks.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "partition_files.h"

#define MARK_SUFFIX ".backup"
#define REPOSITORY_MARK_SUFFIX ".url" MARK_SUFFIX
#define MARK_LSN_DIGITS 16

static char *mark_suffix_of(const char *backup)
{
	char *real, *suffix;

	if (backup == NULL)
		return must_strdup(REPOSITORY_MARK_SUFFIX);
	real = realpath(backup, NULL);
	suffix = must_printf(".%016" PRIx64 MARK_SUFFIX, entry_hash(bytes_of(real != NULL ? real : backup)));
	free(real);
	return suffix;
}

void backup_mark_set(const char *dir, const char *backup, lsn_t last)
{
	char *journal = must_printf("%s/journal", dir), *suffix = mark_suffix_of(backup);
	char *path = must_printf("%s/%016" PRIx64 "%s", journal, last, suffix);
	int fd = file_open(path, O_WRONLY | O_CREAT | O_EXCL, 0600, NULL);
	lsn_t *marks = NULL;
	size_t count = 0;

	if (fd >= 0)
		(void)store_list_lsns(journal, suffix, &marks, &count, NULL);
	for (size_t i = 0; i < count; i++) {
		char *name = must_printf("%016" PRIx64 "%s", marks[i], suffix);

		if (marks[i] != last)
			(void)file_remove_in(journal, name, NULL);
		free(name);
	}
	file_close(&fd);
	free(marks);
	free(path);
	free(suffix);
	free(journal);
}

struct backup_marks backup_marks_read(const char *dir, lsn_t first)
{
	char *journal = must_printf("%s/journal", dir);
	DIR *d = opendir(journal);
	struct backup_marks marks = { 0 };

	free(journal);
	if (d == NULL)
		return marks;
	for (const struct dirent *e; (e = readdir(d)) != NULL;) {
		char *suffix;
		const lsn_t last = strtoull(e->d_name, &suffix, 16);
		lsn_t *oldest = strcmp(suffix, REPOSITORY_MARK_SUFFIX) == 0 ? &marks.repository : &marks.directory;

		if (suffix != e->d_name + MARK_LSN_DIGITS || !bytes_ends(bytes_of(suffix), BYTES_LIT(MARK_SUFFIX)))
			continue;
		if (last + 1 < first)
			(void)unlinkat(dirfd(d), e->d_name, 0);
		else if (*oldest == 0 || last < *oldest)
			*oldest = last;
	}
	(void)closedir(d);
	return marks;
}
