/* repository_restore.c - a point is downloaded in the form of a backup directory, and is restored like one. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

		(void)snprintf(at->name, sizeof(at->name), "%s", json_get_text(part, "name"));
		at->lsn = point_number(part, "last");
		at->digest = point_number(part, "digest");
	}
}

/* Find the configured partition for each of the CUT. The first may have another name. */
static bool plan_restore(struct repository *r, const struct backup_cut *cut, const struct partition_options *all,
                         const char *downloaded, struct restore_part *parts, struct fault *why)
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
		if (downloaded != NULL) {
			char *path = backup_set_path(downloaded, i, cut->at[i].name);

			parts[i].from = arena_str(&r->arena, bytes_of(path));
			free(path);
		}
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

	if (store_read_lsn(dir, "restored", &lsn, &ignored) && lsn == part->lsn)
		s = store_open_reader(part->options, NULL, &ignored);
	is = s != NULL && store_applied_lsn(s) == lsn;
	store_close_reader(s);
	return is;
}

/* Each partition is downloaded to its own disk, where its packs are deleted as they are restored. After a
 * failure, the rest stays for the next attempt. */
static bool restore_parts(struct repository *r, const struct backup_point *p, const struct restore_part *parts,
                          size_t first, size_t end, struct restore_request request, struct fault *why)
{
	const enum repository_download what = request.is_forced ? DOWNLOAD_INTACT : DOWNLOAD_ALL;
	bool ok = true;

	request.consumes = true;
	if (request.dir != NULL)
		return store_restore(parts + first, end - first, end - first > 1, &request, why);
	for (size_t i = first; ok && i < end; i++)
		ok = store_restore_check_empty(parts[i].options, why);
	for (size_t i = first; ok && i < end; i++)
		ok = repository_download_partition(r, p, i, what, UINT64_MAX, parts[i].from, why);
	ok = ok && store_restore(parts + first, end - first, end - first > 1, &request, why);
	for (size_t i = first; i < end; i++) {
		if (ok)
			(void)store_remove_tree(parts[i].from, JOURNAL_TREE_DEPTH, NULL);
		else if (access(parts[i].from, F_OK) == 0)
			repository_note_kept(parts[i].from, request.out);
	}
	return ok;
}

bool repository_restore(struct repository *r, const struct backup_point *p, const struct partition_options *all,
                        const char *partition, const struct restore_request *request, struct fault *why)
{
	struct restore_part parts[PARTITIONS_MAX];
	struct backup_cut cut;
	size_t first = 0, end;

	repository_cut(p, &cut);
	if (!plan_restore(r, &cut, all, request->dir, parts, why))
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
	for (size_t i = first; i < end; i++)
		(void)store_remove_tree(parts[i].from, JOURNAL_TREE_DEPTH, &(struct fault){ 0 }); /* left by a crash */
	(void)fputs("this backup has been restored already\n", request->out);
	return true;
}
