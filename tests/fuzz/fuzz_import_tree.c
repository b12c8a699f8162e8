/* fuzz_import_tree.c - a user's files (fuzz_files.h), read as Maildirs and as mbox files. Each message that is listed
 * has its own UID and its own part of an mbox, and can be found again. */
#include "fuzz_files.h"
#include "import_files.h"

#define MAX_MESSAGE 4096

static void read_folder(struct import_user *u, struct import_folder *folder)
{
	const struct file_format *format = u->job->is_mbox ? &import_mbox : &import_maildir;
	struct import_pass p = { .user = u, .folder = folder };
	const bool ok = import_from_files.examine(&p) && import_from_files.scan(&p);
	uint64_t end = 0;

	FUZZ_CHECK(!ok || p.messages.n == p.files->count);
	for (size_t i = 0; ok && i < p.files->count; i++) {
		const struct file_message *m = p.files->messages[i];
		struct file_content content = { 0 };

		FUZZ_CHECK(m->offset >= end && format->read(&p, m, &content) != TREE_MISSING);
		end = m->offset + m->size;
		buffer_fini(&content.text);
	}
	map_fini(&p.messages);
	map_fini(&p.flag_sets);
	map_fini(&p.keywords);
	arena_fini(&p.arena);
}

static void read_tree(const char *dir, bool is_mbox)
{
	struct import_user u = { .job = &(struct import_job){ .is_mbox = is_mbox },
		                 .account = &(struct import_account){ .shown = "ann", .path = dir },
		                 .source.literal_max = MAX_MESSAGE };
	const bool ok = import_from_files.open(&u) && import_from_files.list(&u);

	for (size_t i = 0; ok && i < u.folder_count; i++)
		read_folder(&u, &u.folders[i]);
	arena_fini(&u.arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct arena a = { 0 };
	const char *dir = fuzz_make_directory(&a);

	FUZZ_CHECK(freopen("/dev/null", "w", stdout) != NULL); /* the import's notes */
	for (struct bytes in = bytes_make(data, size), name, content; fuzz_take_file(&in, &name, &content);)
		fuzz_write_file(&a, dir, name, content);
	read_tree(dir, false);
	read_tree(dir, true);
	arena_fini(&a);
	return 0;
}
