/* backup_retention.c - each function begins with the same list of a partition's full backups. */
#include "backup_retention.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "arena.h"
#include "backup_base.h"
#include "backup_damage.h"
#include "backup_reader.h"
#include "backup_set.h"
#include "file.h"
#include "partition_files.h"

#define VERIFIED_BASES 2
#define STAT_BLOCK_SIZE 512
#define FULL_BACKUP_MARGIN (1u << 20)

/* The newest is first. Symbolic links are left out. */
struct retained_bases {
	const char *dir;
	struct retained_base {
		const char *path;
		lsn_t lsn;
		bool is_damaged, is_beyond_cut;
	} * at;
	size_t count;
	size_t undamaged;
	size_t kept; /* of the undamaged ones; it may be more than there are */
};

static uint64_t tree_size_at(int parent, const char *name, int depth)
{
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	uint64_t size = 0;
	struct dirent *e;

	if (d == NULL) {
		file_close(&fd);
		return 0;
	}
	while ((e = readdir(d)) != NULL) {
		struct stat st;

		if (e->d_name[0] == '.' || fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0)
			continue;
		if (S_ISDIR(st.st_mode) && depth > 0)
			size += tree_size_at(fd, e->d_name, depth - 1);
		else if (st.st_nlink == 1) /* deleting one of several links frees nothing */
			size += (uint64_t)st.st_blocks * STAT_BLOCK_SIZE;
	}
	(void)closedir(d);
	return size;
}

/* A cut that cannot be read may need any full backup. */
static lsn_t retained_cut(const struct backup_retention *r, size_t number)
{
	struct backup_cut cut;
	struct fault ignored;

	if (!backup_cut_read(r->dir, &cut, &ignored))
		return 0;
	for (size_t i = 0; cut.count > 1 && i < cut.count; i++) {
		if (i == 0 ? number == 0 : strcmp(cut.at[i].name, r->partitions->names[number]) == 0)
			return cut.at[i].lsn;
	}
	return UINT64_MAX;
}

/* A full backup counts as old only if all earlier ones do, because a clock may have been behind when it was made. */
static void count_retained_bases(const struct backup_retention *r, struct retained_bases *l)
{
	size_t needed = 0, least = r->keep;
	bool is_old = true;

	for (size_t i = l->count; i-- > 0;) {
		const struct retained_base *b = &l->at[i];

		if (b->is_damaged)
			continue;
		is_old = is_old && r->cutoff > 0 &&
		         (r->cutoff == INT64_MAX || backup_base_time(b->path, b->lsn) <= (uint64_t)r->cutoff);
		needed = is_old ? 1 : needed + 1;
		least += b->is_beyond_cut;
		l->undamaged++;
	}
	l->kept = needed > least ? needed : least;
}

/* The list is empty if the directory cannot be read, or if a failed run has not created it yet. */
static struct retained_bases list_retained_bases(const struct backup_retention *r, size_t number, struct arena *a)
{
	char *dir = backup_set_path(r->dir, number, r->partitions->names[number]);
	struct retained_bases l = { .dir = arena_printf(a, "%s", dir) };
	const lsn_t cut = retained_cut(r, number);
	struct fault ignored;
	lsn_t *bases = NULL;
	size_t count = 0;

	(void)backup_list_bases(dir, &bases, &count, &ignored);
	l.at = arena_array(a, count + 1, sizeof(*l.at));
	for (size_t i = 0; i < count; i++) {
		const char *path = arena_printf(a, "%s/%016llx", dir, (unsigned long long)bases[i]);
		struct stat st;

		if (lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
			l.at[l.count++] = (struct retained_base){ .path = path,
				                                  .lsn = bases[i],
				                                  .is_damaged = backup_damage_exists(path),
				                                  .is_beyond_cut = bases[i] > cut };
	}
	count_retained_bases(r, &l);
	free(bases);
	free(dir);
	return l;
}

bool backup_retention_prune(const struct backup_retention *r, FILE *out, struct fault *why)
{
	struct arena arena = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < r->partitions->count; i++) {
		const struct retained_bases l = list_retained_bases(r, i, &arena);

		ok = l.count == 0 || store_backup_prune(l.dir, l.kept, out, why);
	}
	arena_fini(&arena);
	return ok;
}

uint64_t backup_retention_surplus(const struct backup_retention *r)
{
	struct arena arena = { 0 };
	uint64_t size = 0;

	for (size_t i = 0; i < r->partitions->count; i++) {
		const struct retained_bases l = list_retained_bases(r, i, &arena);

		for (size_t k = 0, kept = 0; k < l.count; k++) {
			if (kept == l.kept)
				size += tree_size_at(AT_FDCWD, l.at[k].path, JOURNAL_TREE_DEPTH);
			else
				kept += !l.at[k].is_damaged;
		}
	}
	arena_fini(&arena);
	return size;
}

size_t backup_retention_count(const struct backup_retention *r)
{
	struct arena arena = { 0 };
	size_t largest = 0;

	for (size_t i = 0; i < r->partitions->count; i++) {
		const size_t count = list_retained_bases(r, i, &arena).undamaged;

		largest = count > largest ? count : largest;
	}
	arena_fini(&arena);
	return largest;
}

bool backup_retention_verify(const struct backup_retention *r, struct fault *why)
{
	struct arena arena = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < r->partitions->count; i++) {
		const struct retained_bases l = list_retained_bases(r, i, &arena);

		for (size_t k = 0, verified = 0; ok && k < l.count && verified < VERIFIED_BASES && verified < l.kept;
		     k++) {
			if (l.at[k].is_damaged || l.at[k].is_beyond_cut)
				continue;
			ok = backup_base_is_intact(l.dir, l.at[k].lsn) ||
			     fault_set(why, FAULT_OPERATOR, "%s is damaged; move it away", l.at[k].path);
			verified++;
		}
	}
	arena_fini(&arena);
	return ok;
}

uint64_t backup_retention_full_size(const struct backup_retention *r)
{
	uint64_t size = FULL_BACKUP_MARGIN;
	struct arena arena = { 0 };

	for (size_t i = 0; i < r->partitions->count; i++)
		size += tree_size_at(AT_FDCWD, arena_printf(&arena, "%s/journal", r->partitions->at[i].dir),
		                     JOURNAL_TREE_DEPTH);
	arena_fini(&arena);
	return size;
}
