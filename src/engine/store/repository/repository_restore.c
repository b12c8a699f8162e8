/* repository_restore.c - a point is downloaded in the form of a backup directory, and is restored like one. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "backup_packs.h"
#include "file.h"
#include "packs.h"
#include "partition_files.h"
#include "repository_private.h"
#include "store_reader.h"

void repository_cut(const struct backup_point *p, struct backup_cut *cut_r)
{
	const json_t *parts = json_object_get(p->record, "partitions");

	*cut_r = (struct backup_cut){ 0 };
	for (; cut_r->count < json_array_size(parts) && cut_r->count < PARTITIONS_MAX; cut_r->count++) {
		const json_t *part = json_array_get(parts, cut_r->count);
		struct cut_partition *at = &cut_r->at[cut_r->count];

		(void)snprintf(at->name, sizeof(at->name), "%s", point_text(part, "name"));
		at->lsn = point_number(part, "last");
		at->digest = point_number(part, "digest");
	}
}

static bool download_file(struct repository *r, const json_t *file, enum repository_download what, const char *base,
                          struct fault *why)
{
	const char *name = point_text(file, "name"), *path = arena_printf(&r->arena, "%s/%s", base, name);
	const bool is_pack = bytes_starts(bytes_of(name), BYTES_LIT(PACKS_DIR "/"));

	if (strstr(name, "..") != NULL)
		return fault_set(why, FAULT_OPERATOR, "%s: the name of a file is invalid", r->url);
	if ((is_pack && what == DOWNLOAD_INDEX) || chunks_read_file(r, json_object_get(file, "chunks"), path, why))
		return true;
	if (why->kind == FAULT_TRANSIENT)
		return false;
	if (!is_pack || what != DOWNLOAD_INTACT)
		return fault_context(why, "the backup is damaged (%s)",
		                     is_pack ? "`roost restore --force` restores the rest"
		                             : "--until chooses an earlier one");
	(void)fprintf(stderr, "warning: %s; its messages are lost\n", why->what);
	(void)unlink(path);
	return true;
}

static bool download_partition(struct repository *r, const struct backup_point *p, size_t number,
                               enum repository_download what, const char *dir, struct fault *why)
{
	const json_t *part = json_array_get(json_object_get(p->record, "partitions"), number),
		     *files = json_object_get(part, "files");
	const char *base = arena_printf(&r->arena, "%s/%016llx", dir, (unsigned long long)point_number(part, "base"));
	const char *packs = arena_printf(&r->arena, "%s/" PACKS_DIR, base);
	struct backup_manifest m = { .run = { .state = BACKUP_IN_SYNC, .time = p->time } };
	bool ok = file_make_dirs(packs, 0700, why);

	for (size_t i = 0; ok && i < json_array_size(files); i++)
		ok = download_file(r, json_array_get(files, i), what, base, why);
	(void)rmdir(packs); /* if it is empty */
	return ok && backup_packs_write_list(base, why) && backup_manifest_write(dir, &m, why);
}

bool repository_download(struct repository *r, const struct backup_point *p, enum repository_download what,
                         const char *dir, struct fault *why)
{
	struct backup_cut cut;
	bool ok;

	repository_cut(p, &cut);
	ok = backup_cut_write(dir, &cut, why) && backup_cut_read(dir, &cut, why); /* which checks the names */
	for (size_t i = 0; ok && i < cut.count; i++) {
		char *path = backup_set_path(dir, i, cut.at[i].name);

		ok = download_partition(r, p, i, what, path, why);
		free(path);
	}
	return ok;
}

/* Find the configured partition for each of the CUT. The first may have another name. */
static bool plan_restore(struct repository *r, const struct backup_cut *cut, const struct partition_options *all,
                         struct restore_part *parts, struct fault *why)
{
	for (size_t i = 0; i < cut->count; i++) {
		size_t k = i == 0 ? 0 : 1;

		while (i > 0 && k < all->count && strcmp(all->names[k], cut->at[i].name) != 0)
			k++;
		if (k == all->count)
			return fault_set(why, FAULT_OPERATOR,
			                 "the backup has a partition \"%s\", which is not configured", cut->at[i].name);
		parts[i] = (struct restore_part){ .options = &all->at[k],
			                          .name = all->names[k],
			                          .is_first = i == 0,
			                          .from = arena_printf(&r->arena, "%s/download", all->at[k].dir),
			                          .lsn = cut->at[i].lsn };
	}
	return true;
}

static bool is_unused_restore(struct repository *r, const struct restore_part *part)
{
	const char *dir = part->options->dir;
	struct fault ignored;
	struct store *s = NULL;
	lsn_t lsn = 0;
	bool is;

	if (store_read_lsn(arena_printf(&r->arena, "%s/restored", dir), &lsn, &ignored) && lsn == part->lsn)
		s = store_open_reader(part->options, NULL, &ignored);
	is = s != NULL && store_applied_lsn(s) == lsn;
	if (s != NULL)
		store_close_reader(s);
	return is;
}

/* Each partition is downloaded to its own disk, where its packs are deleted as they are restored. */
static bool restore_parts(struct repository *r, const struct backup_point *p, const struct restore_part *parts,
                          size_t first, size_t end, struct restore_request request, struct fault *why)
{
	const enum repository_download what = request.is_forced ? DOWNLOAD_INTACT : DOWNLOAD_ALL;
	struct fault ignored;
	bool ok = true;

	request.consumes = true;
	for (size_t i = first; ok && i < end; i++)
		ok = store_restore_check_empty(parts[i].options, why);
	for (size_t i = first; ok && i < end; i++)
		ok = store_remove_tree(parts[i].from, JOURNAL_TREE_DEPTH, why) &&
		     download_partition(r, p, i, what, parts[i].from, why);
	ok = ok && store_restore(parts + first, end - first, end - first > 1, &request, why);
	for (size_t i = first; i < end; i++)
		(void)store_remove_tree(parts[i].from, JOURNAL_TREE_DEPTH, &ignored);
	return ok;
}

bool repository_restore(struct repository *r, const struct backup_point *p, const struct partition_options *all,
                        const char *partition, const struct restore_request *request, struct fault *why)
{
	struct restore_part parts[PARTITIONS_MAX];
	struct backup_cut cut;
	size_t first = 0, end;

	repository_cut(p, &cut);
	if (!plan_restore(r, &cut, all, parts, why))
		return false;
	while (partition != NULL && first < cut.count && strcmp(parts[first].name, partition) != 0)
		first++;
	if (first == cut.count)
		return fault_set(why, FAULT_CLIENT, "the backup has no such partition");
	end = partition != NULL ? first + 1 : cut.count;
	if (partition == NULL && all->count > cut.count)
		(void)fputs(
			"some partitions are not in the backup: `roost replace --yes` lets the member start with them empty\n",
			request->out);
	for (size_t i = first; i < end; i++) {
		if (!is_unused_restore(r, &parts[i]))
			return restore_parts(r, p, parts, first, end, *request, why);
	}
	(void)fputs("this backup has been restored already\n", request->out);
	return true;
}
