/* restore_test.c - the restore test of one backup, for `roost backup --test` and for the schedule. */
#include "restore_test.h"

#include <stdlib.h>

#include "backup_reader.h"
#include "backup_settings.h"
#include "file.h"
#include "restored_mail.h"

static void plan_scratch_partitions(const struct restore_test *t, const struct config *c, const struct backup_cut *cut,
                                    struct arena *arena, struct partition_options *all_r)
{
	all_r->count = cut->count;
	for (size_t i = 0; i < cut->count; i++) {
		all_r->names[i] = cut->at[i].name;
		all_r->at[i] = (struct store_options){ .dir = arena_printf(arena, "%s/%zu", t->scratch, i),
			                               .map_size = config_number(c, "index_map_size"),
			                               .segment_size = config_number(c, "journal_segment_size") };
	}
}

bool restore_test_point(const struct restore_test *t, struct repository *r, const struct backup_point *p,
                        struct fault *why)
{
	const struct restore_request request = {
		.dir = t->download, .server = p->server, .is_exact = true, .out = t->out
	};
	struct archive *archive = NULL;
	struct partition_options all;
	struct arena arena = { 0 };
	struct backup_cut cut;
	bool ok;

	repository_cut(p, &cut);
	plan_scratch_partitions(t, r->config, &cut, &arena, &all);
	ok = backup_settings_open_archive_of(r, p, &arena, &archive, why) &&
	     repository_restore(r, p, &all, NULL, &request, why);
	for (size_t i = 0; ok && i < cut.count; i++)
		ok = restored_mail_compare(&all.at[i], &cut.at[i], archive, t->reads_archive, t->out, why);
	arena_fini(&arena);
	return ok;
}

/* Only the index is rebuilt. */
static bool check_archive_at(const struct restore_test *t, const char *dir, lsn_t lsn, struct archive *archive,
                             struct arena *arena, struct fault *why)
{
	const char *scratch = arena_printf(arena, "%s/earlier", t->scratch);
	struct store *s = file_make_dirs(scratch, 0700, why) ? backup_reader_open(dir, scratch, lsn, why) : NULL;
	const bool ok = s == NULL || restored_mail_probe(s, archive, t->out, why); /* other damage is for --verify */

	backup_reader_close(&s);
	return ok || fault_context(why, "%s can be restored, but not to entry %llu", dir, (unsigned long long)lsn);
}

/* Earlier states need objects that the members no longer use, and therefore do not repair. */
static bool check_archive_of_earlier_states(const struct restore_test *t, const char *dir, struct archive *archive,
                                            struct arena *arena, struct fault *why)
{
	struct backup_manifest m = { 0 };
	bool ok = backup_manifest_read(dir, &m, why);

	for (size_t i = 0; ok && i < m.base_count; i++) {
		const struct backup_extent *e = &m.bases[i];

		ok = check_archive_at(t, dir, e->base, archive, arena, why) &&
		     (i == 0 || e->last <= e->base || check_archive_at(t, dir, e->last, archive, arena, why));
	}
	backup_manifest_fini(&m);
	return ok;
}

bool restore_test_directory(const struct restore_test *t, const struct config *c, const char *dir, uint64_t until,
                            struct fault *why)
{
	struct backup_manifest m = { 0 };
	const struct restore_request request = {
		.dir = dir, .server = m.run.server, .until = until, .is_exact = true, .out = t->out
	};
	struct archive *archive = NULL;
	struct partition_options all;
	struct arena arena = { 0 };
	struct backup_cut cut = { 0 };
	bool ok = backup_manifest_read(dir, &m, why) && backup_set_read(dir, 0, &cut, why) &&
	          backup_settings_open_archive(c, NULL, &arena, &archive, why);

	plan_scratch_partitions(t, c, &cut, &arena, &all);
	ok = ok && backup_set_restore(&all, &request, why);
	for (size_t i = 0; ok && i < cut.count; i++)
		ok = restored_mail_compare(&all.at[i], NULL, archive, t->reads_archive, t->out, why);
	for (size_t i = 0; ok && archive != NULL && until == 0 && i < cut.count; i++) {
		char *path = backup_set_path(dir, i, cut.at[i].name);

		ok = check_archive_of_earlier_states(t, path, archive, &arena, why);
		free(path);
	}
	backup_manifest_fini(&m);
	arena_fini(&arena);
	return ok;
}
